import Commands
import Reactor
import Wire

/// Scripts for another core in one message, which comes back with their replies. One core has it at a time.
package final class ScriptBatch: @unchecked Sendable {
    package struct Reply {
        package let caller: SocketID
        package let ticket: UInt32
        package let hasWritten: Bool
        fileprivate let bytes: Range<Int>
    }

    private struct Entry {
        let request: ScriptRequest
        let bytes: Range<Int>
        let ranges: Range<Int>
    }

    private var entries: [Entry] = []
    private var bytes: [UInt8] = []
    private var ranges: [ArgumentRange] = []
    package private(set) var replies: [Reply] = []
    private var replyBytes: [UInt8] = []

    package init() {}

    package var count: Int { entries.count }
    package var isFull: Bool { entries.count >= 64 || bytes.count >= 16 << 10 }

    package func append(_ request: ScriptRequest, _ arguments: Arguments) {
        let (firstByte, firstRange) = (bytes.count, ranges.count)
        arguments.bytes.append(to: &bytes)
        for index in 0..<arguments.count { ranges.append(arguments.ranges[index]) }
        entries.append(
            Entry(request: request, bytes: firstByte..<bytes.count, ranges: firstRange..<ranges.count))
    }

    package func forEachScript(_ body: (ScriptRequest, Arguments) -> Void) {
        let (bytes, ranges) = (bytes, ranges)
        for entry in entries {
            body(
                entry.request,
                Arguments(
                    bytes: bytes.span.raw.extracting(entry.bytes),
                    ranges: ranges.span.extracting(entry.ranges)))
        }
    }

    package func append(reply: RawSpan, to request: ScriptRequest, hasWritten: Bool) {
        let start = replyBytes.count
        if replies.isEmpty { replies.reserveCapacity(entries.count) }
        reply.append(to: &replyBytes)
        replies.append(
            Reply(
                caller: request.caller, ticket: request.ticket, hasWritten: hasWritten,
                bytes: start..<replyBytes.count))
    }

    package func forEachReply(_ body: (Reply, RawSpan) -> Void) {
        let bytes = replyBytes
        for reply in replies { body(reply, bytes.span.raw.extracting(reply.bytes)) }
    }
}
