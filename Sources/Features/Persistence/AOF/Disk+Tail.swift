import Durability
import Reactor

extension Disk {
    /// The offset at which a file's content ends and its trailing padding begins. Scans backwards, so it reads little but the padding.
    /// - Parameters:
    ///   - part: the byte range of the file to scan.
    ///   - length: returns how many bytes of a block precede the padding at its end.
    func contentEnd(
        of path: String, in part: Range<Int>, _ length: ([UInt8]) -> Int
    ) throws(DiskError) -> Int {
        let blockBytes = 1 << 20
        var end = part.upperBound
        while end > part.lowerBound {
            // Blocks are aligned, so that no line of an AOF's preallocation spans two of them.
            let start = max(part.lowerBound, (end - 1) / blockBytes * blockBytes)
            let count = length(try read(path, from: start, count: end - start))
            if count > 0 { return start + count }
            end = start
        }
        return end
    }

    /// The number of bytes after offset `end` in an AOF file, not counting the preallocation.
    package func recordBytes(of path: String, behind end: Int, size: Int) throws(DiskError) -> Int {
        try contentEnd(of: path, in: end..<size) { LogRoom.start(in: $0.span.raw) } - end
    }
}
