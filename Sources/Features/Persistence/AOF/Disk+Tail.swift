import Durability
import Reactor

extension Disk {
    /// Where a file's content ends in front of what only fills its end: looks back from there, so that it reads little else.
    /// - Parameters:
    ///   - part: of the file.
    ///   - length: how many of a block's bytes lie before the filling at its end.
    func contentEnd(
        of path: String, in part: Range<Int>, _ length: ([UInt8]) -> Int
    ) throws(DiskError) -> Int {
        let blockBytes = 1 << 20
        var end = part.upperBound
        while end > part.lowerBound {
            // At multiples, so that no line of a log's room lies in two blocks.
            let start = max(part.lowerBound, (end - 1) / blockBytes * blockBytes)
            let count = length(try read(path, from: start, count: end - start))
            if count > 0 { return start + count }
            end = start
        }
        return end
    }

    /// Bytes of records behind `end` in a file of a log, without the room behind them.
    package func recordBytes(of path: String, behind end: Int, size: Int) throws(DiskError) -> Int {
        try contentEnd(of: path, in: end..<size) { LogRoom.start(in: $0.span.raw) } - end
    }
}
