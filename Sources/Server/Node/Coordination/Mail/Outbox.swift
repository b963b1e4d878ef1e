import BasicContainers
import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Wire

/// What a core has to say to the others at the end of its turn. Lives on one core.
///
/// Requests for one core gather in one open batch; everything else queues behind it, so that a receiver sees a
/// sender's messages in the order in which they were meant. Mail to oneself goes the same way without an inbox.
///
/// Bound: what the connections of this core may have outstanding.
struct Outbox: ~Copyable {
    /// A batch that is being filled. Its body lies here meanwhile, so that a request pays no class access.
    struct OpenBatch: ~Copyable {
        var batch: HopBatch?
        var body = HopBatch.Body()
        var timeOfHolders: UnixMillis?

        var isOpen: Bool { !body.isEmpty }
        var hasRoom: Bool {
            body.requests.count < HopBatch.requestsMax && body.bytes.count < HopBatch.bytesWorthAnother
                && !body.isAdopting
        }
    }

    let id: CoreID
    /// Per core.
    private var open = UniqueArray<OpenBatch>()
    /// Per core: messages to post, oldest first.
    private var queued: [[Message]]
    /// Mail to oneself that has to take its place among other cores' fenced mail.
    private var ownOrdered: [Message] = []
    /// An empty list with room, for `takeOwn`.
    var spare: [Message] = []
    /// Batches that came back, to be filled again.
    private var pool: [HopBatch] = []
    /// Cores with something open or queued, each once.
    private var recipients: [CoreID] = []
    private var isRecipient: [Bool]
    /// Per core: all its mail of this turn can wait until it wakes for another reason.
    private var isQuiet: [Bool]
    /// The other cores that got the mail that was published last, and have to be woken for it.
    private(set) var posted: [CoreID] = []

    /// A large request that need not be copied, and the batch that has taken it.
    var offered: BytesIdentity?
    private var adopter: (batch: HopBatch, owner: CoreID)?

    /// Batches kept for reuse; and small ones, of which each transaction under way has its own, up to the second number.
    static let (pooledMax, smallPooledMax) = (64, 1024)
    /// What the batches in the pool hold, and may hold. `maxmemory` does not count it.
    private var pooledBytes = 0
    var pooledBytesMax = Int.max

    init(id: CoreID, coreCount: Int) {
        self.id = id
        queued = Array(repeating: [], count: coreCount)
        isRecipient = Array(repeating: false, count: coreCount)
        isQuiet = isRecipient
        for _ in 0..<coreCount { open.append(OpenBatch()) }
    }

    var isEmpty: Bool { recipients.isEmpty && ownOrdered.isEmpty }

    /// Adds a request to the batch for `owner`.
    mutating func request(
        _ call: borrowing Call, of asker: Asker, version: RESPVersion, from owner: CoreID
    ) {
        guard offered == nil || offered != BytesIdentity(call.arguments.bytes) else {
            beginBatch(for: owner, timeOfHolders: call.timeOfHolders)
            (offered, adopter) = (nil, open[owner.index].batch.map { ($0, owner) })
            return open[owner.index].body.append(adopting: call, from: asker, version: version)
        }
        openBatch(for: owner, timeOfHolders: call.timeOfHolders)
        open[owner.index].body.append(call, from: asker, version: version)
    }

    /// If a batch has taken the `offered` request, it gets the buffer in which that lies. What follows the request stays with the caller.
    mutating func endOffer(of request: Range<Int>, in buffer: inout ByteBuffer) -> Bool {
        offered = nil
        guard let (batch, owner) = adopter.take() else { return false }
        seal(owner)
        batch.body.bytes.append(buffer.bytes.from(request.upperBound))
        swap(&buffer, &batch.body.bytes)
        batch.body.requests[0].base = UInt32(request.lowerBound)
        return true
    }

    /// Adds a transaction whose commands all belong to `owner`.
    mutating func request(exec: HopRequest, of transaction: Transaction, from owner: CoreID) {
        openBatch(for: owner, timeOfHolders: nil)
        open[owner.index].body.append(
            exec: exec, 0..<transaction.count, of: transaction.commands.body, transaction.watched)
    }

    /// Adds a WATCH for the core of its keys.
    mutating func request(_ watch: Watch, ticket: UInt32, isBehind: Bool) {
        openBatch(for: watch.core, timeOfHolders: nil)
        open[watch.core.index].body.requests.append(
            HopRequest(.watch, of: .watching(watch.client, ticket: ticket), version: .v2))
        open[watch.core.index].body.attach(.watch(watch, isBehind: isBehind))
    }

    /// Adds a script that needs only the shard of `owner`.
    /// - Parameter sharesBatch: more requests may follow in its batch. The owner looks at the clock only between batches.
    mutating func request(
        _ call: borrowing Call, _ script: ScriptRequest, from owner: CoreID, sharesBatch: Bool
    ) {
        request(
            call, of: .connection(script.caller, ticket: script.ticket), version: script.version, from: owner)
        open[owner.index].body.attach(.script(script))
        if !sharesBatch || open[owner.index].body.attachments.count >= 64 { seal(owner) }
    }

    /// Adds a request with some of its keys only.
    mutating func request(
        _ call: borrowing Call, part: Int, of split: borrowing KeySplit, step: Int, hash: KeyHash,
        of asker: Asker, version: RESPVersion
    ) {
        let owner = split.cores[part]
        openBatch(for: owner, timeOfHolders: call.timeOfHolders)
        open[owner.index].body.append(
            call, part: part, of: split, step: step, hash: hash, from: asker, version: version)
    }

    /// Adds a request with another first argument.
    mutating func request(
        _ call: borrowing Call, replacingFirst replacement: RawSpan, of asker: Asker, version: RESPVersion,
        from owner: CoreID
    ) {
        openBatch(for: owner, timeOfHolders: call.timeOfHolders)
        open[owner.index].body.append(
            call, replacingFirst: replacement, from: asker, version: version)
    }

    /// The reply to the latest request for `owner` counts against an account.
    @inline(__always)
    mutating func chargeLast(from owner: CoreID, to account: OutputAccount?) {
        if account != nil, open[owner.index].isOpen { open[owner.index].body.charge(to: account) }
    }

    /// Changes the request that was added last.
    mutating func changeLast(from owner: CoreID, _ change: (inout HopRequest) -> Void) {
        guard let last = open[owner.index].body.requests.indices.last else { return }
        change(&open[owner.index].body.requests[last])
    }

    /// A batch to fill.
    mutating func emptyBatch() -> HopBatch {
        guard let batch = pool.popLast() else { return HopBatch(origin: id) }
        pooledBytes &-= batch.body.capacity
        return batch
    }

    /// Makes sure that the batch for `owner` can take a request, which must be added next.
    @inline(__always)
    private mutating func openBatch(for owner: CoreID, timeOfHolders: UnixMillis?) {
        let fits =
            open[owner.index].isOpen && open[owner.index].timeOfHolders == timeOfHolders
            && open[owner.index].hasRoom
        if !fits { beginBatch(for: owner, timeOfHolders: timeOfHolders) }
    }

    @inline(never)
    private mutating func beginBatch(for owner: CoreID, timeOfHolders: UnixMillis?) {
        seal(owner)
        let batch = emptyBatch()
        batch.timeOfHolders = timeOfHolders
        swap(&batch.body, &open[owner.index].body)
        open[owner.index].batch = batch
        open[owner.index].timeOfHolders = timeOfHolders
        address(owner)
    }

    /// Queues a message behind what was said to `recipient` before.
    mutating func post(_ message: Message, to recipient: CoreID) {
        seal(recipient)
        queued[recipient.index].append(message)
        address(recipient)
    }

    /// The same for a message that only frees memory: a sleeping core is not woken for it.
    mutating func postQuietly(_ message: Message, to recipient: CoreID) {
        let wasQuiet = isQuiet[recipient.index] || !isRecipient[recipient.index]
        post(message, to: recipient)
        isQuiet[recipient.index] = wasQuiet
    }

    /// Queues a message ahead of all that has not been posted to `recipient` yet.
    mutating func postFirst(_ message: Message, to recipient: CoreID) {
        queued[recipient.index].insert(message, at: 0)
        address(recipient)
    }

    /// Closes the open batch for a core: what follows travels behind it.
    mutating func seal(_ recipient: CoreID) {
        guard let batch = open[recipient.index].batch.take() else { return }
        swap(&batch.body, &open[recipient.index].body)
        queued[recipient.index].append(.requests(batch))
    }

    /// Queues a message that all cores must see in one order with its like. The turn needs a fence.
    mutating func postInOrder(_ message: Message, to recipient: CoreID) {
        if recipient == id { ownOrdered.append(message) } else { post(message, to: recipient) }
    }

    /// Exchanges this core's mail to itself for an empty list.
    mutating func takeOwn(into messages: inout [Message]) {
        seal(id)
        swap(&messages, &queued[id.index])
    }

    /// Whether something is queued for a core.
    func hasMail(for recipient: CoreID) -> Bool {
        open[recipient.index].isOpen || !queued[recipient.index].isEmpty
    }

    /// Posts the turn's mail, fills `posted`, and returns the number of messages for other cores. Mail to oneself stays addressed:
    /// it is worked off in the next turn, which must not sleep before.
    mutating func publish(through office: inout PostOffice) -> Int {
        precondition(adopter == nil, "a batch has its bytes before it is posted")
        var count = 0
        for recipient in recipients where recipient != id {
            seal(recipient)
            count += queued[recipient.index].count
            office.post(&queued[recipient.index], to: recipient)
        }
        if !ownOrdered.isEmpty {
            // It must not overtake what this core has told itself before.
            seal(id)
            queued[id.index] += ownOrdered
            ownOrdered.removeAll(keepingCapacity: true)
            office.post(&queued[id.index], to: id)
        }
        office.completeFence()
        posted.removeAll(keepingCapacity: true)
        while let core = recipients.popLast() {
            isRecipient[core.index] = false
            if core != id, !isQuiet[core.index] { posted.append(core) }
        }
        if hasMail(for: id) { address(id) }
        return count
    }

    /// All mail to oneself has been worked off.
    mutating func forgetSelf() {
        guard isRecipient[id.index] else { return }
        isRecipient[id.index] = false
        recipients.removeAll { $0 == id }
    }

    /// A batch has come back and is of no more use: keeps it for the next turn.
    mutating func recycle(_ batch: HopBatch) {
        guard pool.count < Self.pooledMax || pool.count < Self.smallPooledMax && batch.body.capacity <= 1024
        else { return }
        batch.body.reset()
        guard case let bytes = pooledBytes &+ batch.body.capacity, bytes <= pooledBytesMax else { return }
        pooledBytes = bytes
        pool.append(batch)
    }

    private mutating func address(_ recipient: CoreID) {
        isQuiet[recipient.index] = false
        guard !isRecipient[recipient.index] else { return }
        isRecipient[recipient.index] = true
        recipients.append(recipient)
    }
}

extension Call {
    fileprivate var timeOfHolders: UnixMillis? { flags.contains(.holdsKeys) ? now : nil }
}
