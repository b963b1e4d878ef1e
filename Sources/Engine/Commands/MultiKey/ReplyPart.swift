import Wire

/// A part of a reply, written on the shard of its key and sent to the core that assembles the reply.
struct ReplyPart: Sendable {
    private(set) var bytes: [UInt8] = []
    /// It exceeded the client's output limit, and has no bytes.
    private(set) var isCut = false
    fileprivate var wait: Wait?

    init() {}

    init(_ writer: borrowing ReplyWriter) {
        (isCut, wait) = (writer.isOverLimit, writer.deferral as? Wait)
        if !isCut { bytes = writer.buffer.bytes.copied() }
    }
}

extension ReplyWriter {
    /// A writer for at most `room` bytes.
    package init(version: RESPVersion, room: Int) {
        self.init(version: version)
        limit = room
    }

    /// How many more bytes `limit` allows.
    package var room: Int { max(0, limit - buffer.count) }

    mutating func append(_ part: ReplyPart) {
        if let wait = part.wait { return block(wait) }
        let bytes = part.bytes
        if part.isCut { exceedLimit() } else { raw(bytes.span.raw) }
    }
}
