import Commands
import Reactor
import Service
import Wire

// Commands of the server that need a few lines each.
extension CoreState {
    /// TIME
    mutating func time(_ slot: Int) {
        let micros = SystemClock.wallNanos / 1000
        connections[slot].reply.array(2)
        connections[slot].reply.bulk(integer: micros / 1_000_000)
        connections[slot].reply.bulk(integer: micros % 1_000_000)
    }

    /// LOLWUT [VERSION version] [columns [rows]]
    mutating func lolwut(_ slot: Int, _ call: borrowing Call) {
        let isVersioned = call.arguments.count > 2 && call.arguments[1].text.lowercased() == "version"
        var numbers: [Int64?] = []
        for index in 1..<call.arguments.count { numbers.append(Decimal.parse(call.arguments[index])) }
        if isVersioned { numbers.removeFirst() }
        // Two versions of Redis look at the sizes; the others draw nothing that has any.
        let areRead = isVersioned && (numbers[0] == 5 || numbers[0] == 6)
        guard !isVersioned || numbers[0] != nil, !areRead || !numbers.contains(nil) else {
            return connections[slot].reply.error(
                "ERR value is not an integer or out of range" as StaticString)
        }
        let sizes = numbers.dropFirst(isVersioned ? 1 : 0).compactMap { $0 }.map { Int(clamping: $0) }
        let drawing = Skyline(columns: sizes.first ?? 60, rows: sizes.dropFirst().first ?? 12)
        connections[slot].reply.verbatim(drawing.text + "Coronet \(coronetVersion)\n")
    }
}
