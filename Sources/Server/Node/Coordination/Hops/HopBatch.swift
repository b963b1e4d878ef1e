import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Wire

/// One core's part of a wave: a turn's requests for it, and later their replies. That is one message each way.
///
/// Owned by one core at a time: the origin fills it and posts it, the owner of the keys executes it and posts it
/// back, the origin takes the replies out and puts it into its pool. Request bytes are copied (some 100 bytes
/// each), so that no receive buffer is pinned while another core is busy. A large request brings the buffer that it was collected in.
final class HopBatch: @unchecked Sendable {
    /// Requests after which another batch is begun; all leave at the end of the turn.
    static let requestsMax = 256
    /// So it is after so many bytes.
    static let bytesWorthAnother = 16 << 20
    /// More than this its offsets cannot tell.
    static let bytesMax = Int(UInt32.max)
    /// A request of so many bytes is worth a batch of its own, to save the copy.
    static let adoptedBytesMin = 32 << 10

    var origin: CoreID
    var body = Body()
    /// Its requests belong to transactions that hold their keys, and for which it is this time until they end.
    var timeOfHolders: RequestTime?
    /// Of a share that waits for a lock: the time of its wave.
    var waveTime: UnixMillis?
    var timeHold: TimeHold?
    /// Of any request that waits for a lock: `TimeHolds.mark` when it began to.
    var mark: UInt64 = 0

    init(origin: CoreID) {
        self.origin = origin
    }

    /// What a request needs beside its arguments.
    enum Attachment {
        /// So many commands follow it, and its client watches these keys.
        case exec(count: Int, watched: WatchList)
        case script(ScriptRequest)
        /// `isBehind`: earlier requests of the client may still be waiting for locks.
        case watch(Watch, isBehind: Bool)
    }

    /// The batch's contents, reached once per batch so that the work inside pays no class access.
    struct Body: ~Copyable {
        var bytes = ByteBuffer()
        var ranges = UniqueArray<ArgumentRange>()
        var requests: [HopRequest] = []
        /// All replies back to back, in the order of the requests.
        var replies = ReplyWriter(version: .v2)
        /// The end of each reply in `replies`.
        var replyEnds = UniqueArray<Int>()
        /// By request, as far as any has a limit: what its reply counts against.
        var charges: [ReplyCharge?] = []
        var loans = BatchLoans()
        var attachments: [Attachment] = []
        /// In place of their replies: what blocking requests wait for, by request.
        var waits: [(request: Int, wait: Wait)] = []
        /// The number of the origin's `Wave` that its shares belong to; negative if it has none.
        var wave: Int32 = -1
        /// `RequestTime.lateMillis` of its shares, which must be the same on all shards.
        var lateMillisOfShares: Int32 = 0
        /// The reply to a share is a row of answers: one for each key of an MGET, and one for any other command. These are their lengths.
        var answerLengths: [Int] = []
        /// The divided commands that took long enough here for the slow log.
        var slowCommands: [(command: Int32, cycles: UInt64)] = []
        /// Its one request lies in a connection's buffer, which becomes `bytes` before the batch is posted.
        var isAdopting = false

        init() {}
    }
}

extension HopBatch.Body {
    var isEmpty: Bool { requests.isEmpty }

    /// Memory that it takes, about.
    var capacity: Int {
        bytes.capacity + replies.buffer.capacity + ranges.capacity * MemoryLayout<ArgumentRange>.stride
            + requests.capacity * MemoryLayout<HopRequest>.stride
    }

    /// Copies a request into the batch.
    mutating func append(_ call: borrowing Call, from asker: Asker, version: RESPVersion) {
        let base = bytes.count
        let firstRange = ranges.count
        // As it came, frame and all: one copy, and the ranges hold as they are.
        bytes.append(call.arguments.bytes)
        ranges.append(copying: call.arguments.ranges)
        finish(call, base, firstRange, call.hash, asker, version)
    }

    /// Adds the only request, without its bytes.
    mutating func append(adopting call: borrowing Call, from asker: Asker, version: RESPVersion) {
        for index in 0..<call.arguments.count { ranges.append(call.arguments.ranges[index]) }
        finish(call, 0, 0, call.hash, asker, version)
        (requests[0].length, isAdopting) = (UInt32(call.arguments.bytes.byteCount), true)
    }

    /// Adds an EXEC, and copies its commands behind it.
    mutating func append(
        exec: HopRequest, _ queued: Range<Int>, of other: borrowing HopBatch.Body, _ watched: WatchList
    ) {
        requests.append(exec)
        attach(.exec(count: queued.count, watched: watched))
        for index in queued {
            var request = other.requests[index]
            request.isServedApart = true
            append(request, of: other)
        }
    }

    /// Takes over the commands of a transaction without a copy, behind their EXEC. The batch must be empty.
    mutating func adopt(exec: HopRequest, _ queued: inout HopBatch.Body) {
        swap(&self, &queued)
        for index in requests.indices { requests[index].isServedApart = true }
        attachments.append(.exec(count: requests.count, watched: WatchList()))
        requests.insert(exec, at: 0)
        requests[0].attachment = 0
    }

    /// The request at `index`, and the commands behind it if it is an EXEC.
    func group(at index: Int) -> Range<Int> {
        guard let place = requests[index].attachment, case .exec(let count, _) = attachments[Int(place)]
        else {
            return index..<index + 1
        }
        return index..<index + 1 + count
    }

    /// Moves a request, or an EXEC with its commands, from another batch into this empty one. The other has no reply for it.
    mutating func take(_ index: Int, from other: inout HopBatch.Body) {
        wave = other.wave
        for index in other.group(at: index) {
            append(other.requests[index], of: other)
            charge(to: other.charge(at: index)?.account)
            if let place = other.requests[index].attachment { attach(other.attachments[Int(place)]) }
            other.requests[index].asker = .nobody
        }
    }

    /// To the request that was added last.
    mutating func attach(_ attachment: HopBatch.Attachment) {
        requests[requests.count - 1].attachment = UInt8(attachments.count)
        attachments.append(attachment)
    }

    /// Copies a request of another batch.
    mutating func append(_ request: HopRequest, of other: borrowing HopBatch.Body) {
        var copy = request
        copy.base = UInt32(bytes.count)
        copy.firstRange = UInt32(ranges.count)
        bytes.append(other.bytes.bytes.extracting(request.bytes))
        for index in request.ranges { ranges.append(other.ranges[index]) }
        requests.append(copy)
    }

    /// Copies a request with some of its keys only: the name, and each key with the arguments that belong to it.
    ///
    /// - Parameter step: arguments from one key to the next.
    mutating func append(
        _ call: borrowing Call, part: Int, of split: borrowing KeySplit, step: Int, hash: KeyHash,
        from asker: Asker, version: RESPVersion
    ) {
        let (base, firstRange, places) = (bytes.count, ranges.count, split.places(of: part))
        if 4 * places.count * step >= call.arguments.count, call.arguments.bytes.byteCount <= 4096 {
            // One copy of the whole request is faster than many of a quarter or more of it.
            bytes.append(call.arguments.bytes)
            ranges.append(call.arguments.ranges[0])
            for place in places {
                let index = split.keyIndex(at: place)
                ranges.append(copying: call.arguments.ranges.extracting(index..<index + step))
            }
        } else {
            append(call.arguments[0], base: base)
            for place in places {
                let index = split.keyIndex(at: place)
                for offset in 0..<step { append(call.arguments[index + offset], base: base) }
            }
        }
        finish(call, base, firstRange, hash, asker, version)
    }

    /// Copies a request with another first argument.
    mutating func append(
        _ call: borrowing Call, replacingFirst replacement: RawSpan, from asker: Asker, version: RESPVersion
    ) {
        let base = bytes.count
        let firstRange = ranges.count
        for index in 0..<call.arguments.count {
            append(index == 1 ? replacement : call.arguments[index], base: base)
        }
        finish(call, base, firstRange, call.hash, asker, version)
    }

    private mutating func append(_ argument: RawSpan, base: Int) {
        ranges.append(
            ArgumentRange(
                offset: UInt32(truncatingIfNeeded: bytes.count - base),
                length: UInt32(truncatingIfNeeded: argument.byteCount)))
        bytes.append(argument)
    }

    private mutating func finish(
        _ call: borrowing Call, _ base: Int, _ firstRange: Int, _ hash: KeyHash, _ asker: Asker,
        _ version: RESPVersion
    ) {
        requests.append(
            HopRequest(
                base: UInt32(base), length: UInt32(bytes.count - base), firstRange: UInt32(firstRange),
                rangeCount: UInt32(ranges.count - firstRange), asker: asker, hash: hash,
                command: call.command,
                database: call.database, version: version, flags: call.flags))
    }

    /// The arguments of one of its requests.
    @_lifetime(borrow self)
    borrowing func arguments(of request: HopRequest) -> Arguments {
        Arguments(
            bytes: bytes.bytes.extracting(request.bytes), ranges: ranges.span.extracting(request.ranges))
    }

    /// The reply to request `index`.
    @_lifetime(borrow self)
    borrowing func reply(_ index: Int) -> RawSpan {
        replies.buffer.bytes.extracting(replyStart(index)..<replyEnds[index])
    }

    func replyStart(_ index: Int) -> Int { index == 0 ? 0 : replyEnds[index - 1] }

    /// The lent values of all replies, for a buffer that has those from `start` on.
    func lentValues(from start: Int) -> [LentValue] {
        var all: [LentValue] = []
        for index in requests.indices {
            for value in loans[index] ?? [] { all.append(value.moved(by: start + replyStart(index))) }
        }
        return all
    }

    /// Copies all replies.
    borrowing func writeReplies(to writer: inout ReplyWriter) { writer.raw(replies.buffer.bytes) }

    /// Makes it ready to be filled again; memory is kept up to a bound.
    mutating func reset() {
        loans.reset()
        (isAdopting, wave, lateMillisOfShares) = (false, -1, 0)
        if !attachments.isEmpty { attachments.removeAll(keepingCapacity: true) }
        if !answerLengths.isEmpty { answerLengths.removeAll(keepingCapacity: answerLengths.count <= 1 << 12) }
        if !slowCommands.isEmpty { slowCommands = [] }
        if !waits.isEmpty { waits.removeAll(keepingCapacity: true) }
        if !charges.isEmpty { charges.removeAll(keepingCapacity: charges.capacity <= 1 << 12) }
        bytes.removeAll(keepingCapacity: bytes.capacity <= 1 << 18)
        ranges.removeAll(keepingCapacity: ranges.capacity <= 1 << 14)
        requests.removeAll(keepingCapacity: requests.capacity <= 1 << 12)
        replies.buffer.removeAll(keepingCapacity: replies.buffer.capacity <= 1 << 18)
        replyEnds.removeAll(keepingCapacity: replyEnds.capacity <= 1 << 12)
    }
}

extension HopBatch.Body {
    /// The replies to the last `count` requests count against an account.
    mutating func charge(last count: Int = 1, to account: OutputAccount?) {
        guard let account else { return }
        let previous = charges.isEmpty ? nil : charges[charges.count - 1]
        let next = previous?.account === account ? previous : ReplyCharge(account)
        charges.append(contentsOf: repeatElement(nil, count: requests.count - count - charges.count))
        charges.append(contentsOf: repeatElement(next, count: count))
    }

    /// The replies are about to be counted by their connections.
    func releaseCharges() { for charge in charges { charge?.release() } }

    /// What the reply to request `index` counts against.
    @inline(__always)
    func charge(at index: Int) -> ReplyCharge? { index < charges.count ? charges[index] : nil }
}
