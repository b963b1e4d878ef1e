import Bounds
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
package final class HopBatch: @unchecked Sendable {
    /// Requests after which another batch is begun; all leave at the end of the turn.
    static var requestsMax: Int { Bound.varied(256, atLeast: 1) }
    /// So it is after so many bytes.
    static var bytesWorthAnother: Int { Bound.varied(16 << 20, atLeast: 32) }
    /// The largest request, and the largest transaction of a client.
    static let bytesMax = Int(UInt32.max)
    /// A request of so many bytes is worth a batch of its own, to save the copy.
    static var adoptedBytesMin: Int { Bound.varied(32 << 10, atLeast: 32) }

    // One core at a time uses a batch, and the run-time checks of exclusive access would cost a fifth of a hop. Debug builds, and so the
    // simulation, keep them for the body.
    @safe @exclusivity(unchecked) var origin: CoreID
    #if DEBUG
        var body = Body()
    #else
        @safe @exclusivity(unchecked) var body = Body()
    #endif
    /// Its requests belong to transactions that hold their keys, and for which it is this time until they end.
    @safe @exclusivity(unchecked) var timeOfHolders: RequestTime?
    /// The block that its writes join, and that awaits it.
    @safe @exclusivity(unchecked) var block: WaveBlock?
    /// Of a share that waits for a lock: the time of its wave.
    var waveTime: UnixMillis?
    var expiryPin: ExpiryPin?
    /// Of any request that waits for a lock: `ExpiryPins.mark` when it began to.
    var mark: UInt64 = 0
    /// Its number among such requests.
    var arrival: UInt64 = 0
    /// What its replies count in the `FlightBudget` until they are home.
    @safe @exclusivity(unchecked) var flightBytes = 0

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

    /// What few batches need.
    fileprivate final class Extras {
        /// By request, as far as any has a limit: what its reply counts against.
        var charges: [ReplyCharge?] = []
        var pins = BatchPins()
        var attachments: [Attachment] = []
        /// In place of their replies: what blocking requests wait for, by request.
        var waits: [(request: Int, wait: Wait)] = []
        /// The divided commands that took long enough here for the slow log.
        var slowCommands: [(command: Int32, cycles: UInt64)] = []
    }

    /// Which of the `Extras` are in use.
    fileprivate struct Uses: OptionSet {
        let rawValue: UInt8

        static var charges: Self { Self(rawValue: 1) }
        static var pins: Self { Self(rawValue: 2) }
        static var attachments: Self { Self(rawValue: 4) }
        static var waits: Self { Self(rawValue: 8) }
        static var slowCommands: Self { Self(rawValue: 16) }
    }

    /// The requests in one block, and their replies in another, which may grow while a command borrows its arguments.
    struct Body: ~Copyable {
        var requests = RequestBlock()
        /// All replies back to back, in the order of the requests.
        ///
        /// The reply to a share is a row of answers: one for each key of an MGET, and one for any other command. If there are several,
        /// a word with the length of each follows them.
        var replies = ReplyWriter(version: .v2)
        fileprivate var extras: Extras?
        /// So many requests have their replies.
        fileprivate(set) var answeredCount: Int32 = 0
        /// The number of the origin's `Wave` that its shares belong to; negative if it has none.
        var wave: Int32 = -1
        /// `RequestTime.lateMillis` of its shares, which must be the same on all shards.
        var lateMillisOfShares: Int32 = 0
        fileprivate var uses: Uses = []
        /// Large values may be pinned, since every reply goes to the connection that asked for it.
        var mayPin = false
        /// Its one request lies in a connection's buffer, which becomes `requests.outside` before the batch is posted.
        var isAdopting = false

        init() {}
    }
}

// MARK: Requests

extension HopBatch.Body {
    @inline(__always) var isEmpty: Bool { requests.isEmpty }

    /// Memory that it takes, about.
    @inline(__always) var capacity: Int { requests.capacity &+ replies.buffer.capacity }

    /// Copies a request into the batch.
    mutating func append(_ call: borrowing Call, from asker: Asker, version: RESPVersion) {
        requests.append(HopRequest(call, of: asker, version: version), call.arguments)
    }

    /// Copies a request of another batch.
    mutating func append(_ request: HopRequest, of other: borrowing HopBatch.Body) {
        var copy = request
        copy.isOutside = false
        requests.append(copy, other.arguments(of: request))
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
        use(.attachments).attachments.append(.exec(count: requests.count, watched: WatchList()))
        requests.insertFirst(exec)
        requests[0].attachment = 0
    }

    /// The request at `index`, and the commands behind it if it is an EXEC.
    func group(at index: Int) -> Range<Int> {
        guard case .exec(let count, _) = attachment(of: requests[index]) else { return index..<index + 1 }
        return index..<index + 1 + count
    }

    /// Moves a request, or an EXEC with its commands, from another batch into this empty one. The other has no reply for it.
    mutating func take(_ index: Int, from other: inout HopBatch.Body) {
        wave = other.wave
        for index in other.group(at: index) {
            append(other.requests[index], of: other)
            charge(to: other.charge(at: index)?.account)
            if let attachment = other.attachment(of: other.requests[index]) { attach(attachment) }
            other.requests[index].asker = .nobody
        }
    }

    /// The arguments of one of its requests.
    @inline(__always) @_lifetime(borrow self)
    borrowing func arguments(of request: HopRequest) -> Arguments { requests.arguments(of: request) }

    /// Makes it ready to be filled again; memory is kept up to a bound.
    @inline(__always)
    mutating func reset() {
        (answeredCount, wave, lateMillisOfShares, mayPin, isAdopting) = (0, -1, 0, false, false)
        if !uses.isEmpty { resetExtras() }
        requests.removeAll()
        replies.buffer.removeAll(
            keepingCapacity: replies.buffer.capacity <= Bound.varied(1 << 18, atLeast: 1))
    }
}

// MARK: Replies

extension HopBatch.Body {
    /// What has been written since the last call is the reply to the next request.
    @inline(__always)
    mutating func endReply() {
        requests[Int(answeredCount)].replyEnd = replies.buffer.count
        answeredCount &+= 1
    }

    @inline(__always)
    func replyStart(_ index: Int) -> Int { index == 0 ? 0 : requests[index &- 1].replyEnd }

    /// The reply to request `index`. That to a share includes the lengths of its answers.
    @inline(__always) @_lifetime(borrow self)
    borrowing func reply(_ index: Int) -> RawSpan {
        replies.buffer.bytes.extracting(replyStart(index)..<requests[index].replyEnd)
    }

    /// Copies all replies.
    borrowing func writeReplies(to writer: inout ReplyWriter) { writer.raw(replies.buffer.bytes) }
}

// MARK: Extras

extension HopBatch.Body {
    private mutating func use(_ part: HopBatch.Uses) -> HopBatch.Extras {
        uses.formUnion(part)
        if let extras { return extras }
        let made = HopBatch.Extras()
        extras = made
        return made
    }

    @inline(never)
    private mutating func resetExtras() {
        guard let extras else { return }
        if uses.contains(.charges) {
            extras.charges.removeAll(keepingCapacity: requests.count <= Bound.varied(1 << 12, atLeast: 1))
        }
        if uses.contains(.pins) { extras.pins = BatchPins() }
        if uses.contains(.attachments) { extras.attachments.removeAll(keepingCapacity: true) }
        if uses.contains(.waits) { extras.waits.removeAll(keepingCapacity: true) }
        if uses.contains(.slowCommands) { extras.slowCommands = [] }
        uses = []
    }

    /// To the request that was added last.
    mutating func attach(_ attachment: HopBatch.Attachment) {
        func add(to list: inout [HopBatch.Attachment]) -> UInt8 {
            list.append(attachment)
            return UInt8(list.count - 1)
        }
        let place = add(to: &use(.attachments).attachments)
        requests[requests.count - 1].attachment = place
    }

    @inline(__always)
    func attachment(of request: HopRequest) -> HopBatch.Attachment? {
        guard let place = request.attachment else { return nil }
        return extras?.attachments[Int(place)]
    }

    var attachmentCount: Int { uses.contains(.attachments) ? extras?.attachments.count ?? 0 : 0 }

    /// All later requests are the commands of the EXEC at `index`, which is a share.
    mutating func endExec(at index: Int) {
        guard let place = requests[index].attachment else { preconditionFailure("an EXEC has its count") }
        extras?.attachments[Int(place)] = .exec(count: requests.count - index - 1, watched: WatchList())
    }

    /// The replies to the last `count` requests count against an account.
    mutating func charge(last count: Int = 1, to account: OutputAccount?) {
        guard let account else { return }
        let others = requests.count - count
        func add(to charges: inout [ReplyCharge?]) {
            let previous = charges.isEmpty ? nil : charges[charges.count - 1]
            let next = previous?.account === account ? previous : ReplyCharge(account)
            while charges.count < others { charges.append(nil) }
            for _ in 0..<count { charges.append(next) }
        }
        add(to: &use(.charges).charges)
    }

    /// The replies are about to be counted by their connections.
    @inline(__always)
    func releaseCharges() {
        if uses.contains(.charges) { for charge in extras?.charges ?? [] { charge?.release() } }
    }

    /// What the reply to request `index` counts against.
    @inline(__always)
    func charge(at index: Int) -> ReplyCharge? {
        guard uses.contains(.charges), let charges = extras?.charges, index < charges.count else {
            return nil
        }
        return charges[index]
    }

    @inline(__always) var hasCharges: Bool { uses.contains(.charges) }
    @inline(__always) var hasPins: Bool { uses.contains(.pins) }
    @inline(__always) var pinnedBytes: Int { hasPins ? extras?.pins.byteCount ?? 0 : 0 }

    /// The values that have been pinned to the reply to request `index`.
    func pins(at index: Int) -> [PinnedValue]? { extras?.pins[index] }

    /// To the reply that is being written.
    mutating func pin(_ values: [PinnedValue]) {
        let request = Int(answeredCount)
        use(.pins).pins.add(values, request: request)
    }

    /// Those of the reply that is being written.
    mutating func takeBackPins() -> [PinnedValue] {
        let request = Int(answeredCount)
        return hasPins ? use(.pins).pins.remove(request: request) : []
    }

    /// The pinned values of all replies, for a buffer that has those from `start` on.
    func pinnedValues(from start: Int) -> [PinnedValue] {
        var all: [PinnedValue] = []
        for index in requests.indices {
            for value in pins(at: index) ?? [] { all.append(value.moved(by: start + replyStart(index))) }
        }
        return all
    }

    mutating func note(_ wait: Wait, at index: Int) { use(.waits).waits.append((index, wait)) }

    /// What request `index` waits for; nil if it has a reply.
    func wait(at index: Int) -> Wait? { extras?.waits.first { $0.request == index }?.wait }

    mutating func noteSlow(command: Int32, cycles: UInt64) {
        use(.slowCommands).slowCommands.append((command, cycles))
    }

    @inline(__always) var hasSlowCommands: Bool { uses.contains(.slowCommands) }
    var slowCommands: [(command: Int32, cycles: UInt64)] { extras?.slowCommands ?? [] }
}
