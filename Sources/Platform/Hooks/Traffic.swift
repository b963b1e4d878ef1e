import CommandSpecs
import Wire

/// What one command has cost, for the features that account for it by size, key or slot.
package struct Traffic: Sendable {
    package let command: CommandID
    package let cycles: UInt64
    /// As RESP.
    package let requestBytes: Int
    package let replyBytes: Int
    /// One core's part of a read whose keys lie on several. The whole follows with the bytes, and without time.
    package let isPart: Bool

    package init(
        _ command: CommandID, _ arguments: Arguments, cycles: UInt64, replyBytes: Int, isPart: Bool = false
    ) {
        func header(_ number: Int) -> Int {
            var (bytes, rest) = (4, number)
            while rest >= 10 { (bytes, rest) = (bytes + 1, rest / 10) }
            return bytes
        }
        var bytes = header(arguments.count)
        for index in 0..<arguments.count {
            bytes += header(arguments[index].byteCount) + arguments[index].byteCount + 2
        }
        (self.command, self.cycles, self.isPart) = (command, cycles, isPart)
        (requestBytes, self.replyBytes) = isPart ? (0, 0) : (bytes, replyBytes)
    }
}
