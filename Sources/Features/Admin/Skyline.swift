/// A town at night, as wide and high as asked for: what LOLWUT draws.
struct Skyline {
    let text: String

    init(columns: Int, rows: Int) {
        let (columns, rows) = (min(max(columns, 8), 200), min(max(rows, 4), 60))
        var heights: [Int] = []
        while heights.count < columns {
            let width = Int.random(in: 3...8)
            let height = Int.random(in: 1...(rows - 2))
            heights += Array(repeating: height, count: width) + [0]
        }
        var lines: [String] = []
        for row in stride(from: rows, to: 0, by: -1) {
            var line = ""
            for column in 0..<columns { line += Skyline.cell(row, column, heights) }
            lines.append(line)
        }
        text = lines.map { $0 + "\n" }.joined()
    }

    private static func cell(_ row: Int, _ column: Int, _ heights: [Int]) -> String {
        if row > heights[column] {
            if row == heights[column] + 1, heights[column] > 0 { return "_" }
            return row > 3 && Int.random(in: 0..<40) == 0 ? "." : " "
        }
        let isEdge =
            column == 0 || heights[column - 1] == 0 || column + 1 >= heights.count || heights[column + 1] == 0
        if isEdge { return "|" }
        return Int.random(in: 0..<3) == 0 ? "o" : " "
    }
}
