import Wire

/// Finds the RDB payload of a full sync in what the primary sends. There are two framings:
///
///     $<length> CR LF  payload  commands…
///     $EOF:<mark of 40 bytes> CR LF  payload  <mark>         commands follow the replica's first ACK
package struct SnapshotTransfer {
    private enum Framing {
        case unknown
        case length(Int)
        case mark([UInt8])
    }

    private var framing = Framing.unknown
    package private(set) var receivedBytes = 0
    package private(set) var isComplete = false

    package init() {}

    /// The payload's size, once it is known.
    package var totalBytes: Int? {
        if case .length(let length) = framing { return length }
        return isComplete ? receivedBytes : nil
    }

    /// Takes what belongs to the transfer off `input`, and hands the payload on.
    package mutating func take(from input: inout ByteBuffer, payload: (RawSpan) -> Void)
        throws(ReplicationError)
    {
        guard !isComplete else { return }
        var (count, trailer) = (0, 0)
        switch framing {
        case .unknown:
            guard let line = try input.takeLine() else { return }
            framing = try Self.framing(line)
            return try take(from: &input, payload: payload)
        case .length(let length):
            count = min(input.count, length - receivedBytes)
            isComplete = receivedBytes + count == length
        case .mark(let mark):
            guard input.count >= mark.count else { return }
            count = input.count - mark.count
            isComplete = input.bytes.from(count).isEqual(to: mark.span.raw)
            if isComplete { trailer = mark.count }
        }
        if count > 0 { payload(input.bytes.extracting(0..<count)) }
        receivedBytes += count
        input.removePrefix(count + trailer)
    }

    private static func framing(_ line: String) throws(ReplicationError) -> Framing {
        if line.hasPrefix("$EOF:"), line.utf8.count == 45 { return .mark(Array(line.utf8.suffix(40))) }
        if line.hasPrefix("$"), let length = Int(line.dropFirst()), (1...1 << 50).contains(length) {
            return .length(length)
        }
        throw ReplicationError("expected a snapshot from the primary, got '\(line.prefix(200))'")
    }
}
