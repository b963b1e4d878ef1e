import BasicContainers
import Bounds
import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Scripting
import Wire

/// The messages that a core sends to other cores at the end of its turn. Lives on one core.
///
/// Requests for one core are collected in one open batch. Any other message closes that batch and queues behind it, so a receiver gets a
/// sender's messages in their order. Messages to this core itself are queued in the same way, but need no inbox.
///
/// Bound: the requests that the connections of this core may have outstanding.
struct Outbox: ~Copyable {
    /// Where requests gather: the batch for a core, the `ownLane`, or a `stepLane`. A client's request gets one only for a permit.
    struct Lane: Equatable {
        fileprivate let index: Int

        fileprivate init(_ core: CoreID) { index = core.index }
        fileprivate init(index: Int) { self.index = index }
    }

    /// What has gathered in a lane.
    private struct Tray: ~Copyable {
        /// The batch that is being filled. Its body is stored here meanwhile, so that adding a request counts no reference.
        var batch: HopBatch?
        var body = HopBatch.Body()
        var timeOfHolders: RequestTime?
        /// The messages to post, oldest first.
        var mail = MailQueue()
        /// The lane's core is listed in `recipients`.
        var isRecipient = false
        /// All its mail of this turn can wait until it wakes for another reason.
        var isQuiet = false

        @inline(__always) var isOpen: Bool { !body.isEmpty }
        @inline(__always) var hasRoom: Bool {
            body.requests.count < HopBatch.requestsMax && body.requests.byteCount < HopBatch.bytesWorthAnother
                && !body.isAdopting
        }
    }

    let id: CoreID
    /// This core's own part of its wave. It takes its place among other cores' fenced mail, so the turn needs a fence.
    private let ownLane: Lane
    /// By lane. The step lanes are added when they are first used.
    private var open = UniqueArray<Tray>()
    /// The cores whose step lanes are in use.
    private(set) var stepCores: [CoreID] = []
    var writeOrder = WriteOrder()
    /// The `HopRequest.number` of the next request. It begins anew with each block.
    private var nextNumber: UInt16 = 0
    var spare = SpareEnvelopes()
    /// Batches that came back, to be filled again.
    private var pool = UniqueArray<HopBatch>()
    private var smallPool = UniqueArray<HopBatch>()
    /// The other cores with something open or queued, each once, and how many messages they have.
    private var recipients = ReusedList<CoreID>()
    private var messageCount = 0
    /// The other cores that got the mail that was published last, and have to be woken for it.
    private(set) var posted = ReusedList<CoreID>()

    /// A large request that need not be copied, and the batch that has taken it.
    var offered: BytesIdentity?
    private var adopter: (batch: HopBatch, lane: Lane)?

    /// Batches kept for reuse. Each transaction under way and each request that waits for a lock has a small one of its own.
    private static var pooledMax: Int { Bound.varied(64, atLeast: 1) }
    private static var smallPooledMax: Int { Bound.varied(1024, atLeast: 1) }
    private static var smallBytesMax: Int { Bound.varied(1024, atLeast: 64) }
    /// What the batches in the pools hold, and may hold. `maxmemory` does not count it.
    private var pooledBytes = 0
    var pooledBytesMax = Int.max

    init(id: CoreID, coreCount: Int) {
        self.id = id
        ownLane = Lane(index: coreCount)
        for _ in 0...coreCount { open.append(Tray()) }
    }

    @inline(__always) var isEmpty: Bool { recipients.isEmpty && !hasMail(for: id) && !hasMail(in: ownLane) }

    /// The open batch of a lane.
    subscript(lane: Lane) -> HopBatch.Body {
        @inline(__always) _read { yield open[lane.index].body }
        @inline(__always) _modify { yield &open[lane.index].body }
    }

    /// The lane that takes a request, or its share, for a core.
    @inline(__always)
    func lane(to core: CoreID, _ permit: Pipeline.Permit) -> Lane {
        core == id && permit.isFenced ? ownLane : Lane(core)
    }

    /// The lane for the next question of a scan, behind which its connection sends nothing else.
    func lane(to core: CoreID, continuing scan: Asker) -> Lane {
        guard case .scanning = scan else { preconditionFailure("any other request needs a permit") }
        return Lane(core)
    }

    /// Numbers a request whose batches are open.
    @inline(__always)
    mutating func takeNumber() -> UInt16 {
        defer { nextNumber &+= 1 }
        return nextNumber
    }

    /// The lane for a core's share of the `DividedWork` that is being made. It has one batch, whatever its size.
    mutating func stepLane(of core: CoreID) -> Lane {
        let lane = Lane(index: ownLane.index + 1 + core.index)
        while open.count <= lane.index { open.append(Tray()) }
        if open[lane.index].batch == nil {
            beginBatch(in: lane, timeOfHolders: nil)
            stepCores.append(core)
        }
        return lane
    }

    /// Empties the step lanes.
    mutating func takeStepParts() -> [Part] {
        var parts: [Part] = []
        parts.reserveCapacity(stepCores.count)
        for core in stepCores {
            parts.append(Part(core: core, commands: close(Lane(index: ownLane.index + 1 + core.index))))
        }
        stepCores.removeAll(keepingCapacity: true)
        return parts
    }

    /// Adds a request to the batch of a lane.
    @inline(__always)
    mutating func append(_ request: HopRequest, _ call: borrowing Call, in lane: Lane) {
        // No call gets the request, so its fields go straight into the batch. A copy from the stack would wait for all earlier stores,
        // which have to take their cache lines from another core.
        var request = request
        request.isOutside = offered != nil && adopts(call, in: lane)
        if !request.isOutside { openBatch(in: lane, timeOfHolders: call.timeOfHolders) }
        request.number = takeNumber()
        open[lane.index].body.requests.append(request, call.arguments)
    }

    mutating func request(_ call: borrowing Call, of asker: Asker, version: RESPVersion, in lane: Lane) {
        append(HopRequest(call, of: asker, version: version), call, in: lane)
    }

    /// Gives the `offered` request a batch of its own, to which it must be added next. False for any other request.
    @inline(never)
    private mutating func adopts(_ call: borrowing Call, in lane: Lane) -> Bool {
        guard offered == BytesIdentity(call.arguments.bytes), lane.index <= ownLane.index else {
            return false
        }
        beginBatch(in: lane, timeOfHolders: call.timeOfHolders)
        (offered, adopter) = (nil, open[lane.index].batch.map { ($0, lane) })
        open[lane.index].body.isAdopting = true
        return true
    }

    /// If a batch has taken the `offered` request, it gets the buffer in which that lies. What follows the request stays with the caller.
    mutating func endOffer(of request: Range<Int>, in buffer: inout ByteBuffer) -> Bool {
        offered = nil
        guard let (batch, lane) = adopter.take() else { return false }
        seal(lane)
        let rest = ByteBuffer(buffer.bytes.from(request.upperBound))
        batch.body.requests.outside = RequestBytes(exchange(&buffer, with: rest), from: request.lowerBound)
        return true
    }

    /// Adds a transaction whose commands all belong to the core of a lane.
    mutating func request(exec: HopRequest, of transaction: Transaction, in lane: Lane) {
        openBatch(in: lane, timeOfHolders: nil)
        var exec = exec
        exec.number = takeNumber()
        open[lane.index].body.append(
            exec: exec, 0..<transaction.count, of: transaction.commands.body, transaction.watched)
    }

    /// Adds a WATCH for the core of its keys.
    mutating func request(_ watch: Watch, ticket: UInt32, isBehind: Bool, in lane: Lane) {
        openBatch(in: lane, timeOfHolders: nil)
        open[lane.index].body.requests.append(
            HopRequest(.watch, of: .watching(watch.client, ticket: ticket), version: .v2))
        open[lane.index].body.attach(.watch(watch, isBehind: isBehind))
    }

    /// Adds a script that needs only the shard of a lane.
    /// - Parameter sharesBatch: its batch may have more scripts. The owner looks at the clock only between batches.
    mutating func request(
        _ call: borrowing Call, _ script: ScriptRequest, in lane: Lane, sharesBatch: Bool
    ) {
        if open[lane.index].body.attachmentCount >= (sharesBatch ? 64 : 1) { seal(lane) }
        request(
            call, of: .connection(script.caller, ticket: script.ticket), version: script.version, in: lane)
        open[lane.index].body.attach(.script(script))
    }

    /// Adds a request with another first argument.
    mutating func request(
        _ call: borrowing Call, replacingFirst replacement: RawSpan, of asker: Asker, version: RESPVersion,
        in lane: Lane
    ) {
        openBatch(in: lane, timeOfHolders: call.timeOfHolders)
        open[lane.index].body.requests.append(
            HopRequest(call, of: asker, version: version), call.arguments, replacingFirst: replacement)
    }

    /// Makes sure that the batch of a lane can take a share of a wave, which must be added next.
    @inline(__always)
    mutating func openBatch(in lane: Lane, forWave number: Int32, timeOfHolders: RequestTime?) {
        if open[lane.index].body.wave >= 0, open[lane.index].body.wave != number { seal(lane) }
        openBatch(in: lane, timeOfHolders: timeOfHolders)
        open[lane.index].body.wave = number
    }

    /// Before a write or a transaction is divided. In a block one full batch closes all, but a write's shares must get the same block, and
    /// a transaction adds to each of its shares until its last command.
    mutating func makeRoomInBlock(forWave number: Int32) {
        var isFull = false
        forEachWaveLane { outbox, lane in
            let wave = outbox.open[lane.index].body.wave
            if !outbox.open[lane.index].hasRoom || outbox.open[lane.index].timeOfHolders != nil
                || wave >= 0 && wave != number
            {
                isFull = true
            }
        }
        if isFull { closeBlock() }
    }

    /// Closes all batches, so that later writes are not held up by theirs.
    mutating func endChain() {
        guard writeOrder.needsBlock else { return forEachWaveLane { $0.seal($1) } }
        closeBlock()
        writeOrder.endChain()
    }

    /// Closes all batches, and gives those with writes a block. Each core has one batch of a block, so nothing runs there in between.
    @inline(never)
    private mutating func closeBlock() {
        var cores: [CoreID] = []
        forEachWaveLane { outbox, lane in
            guard outbox.open[lane.index].timeOfHolders == nil,
                outbox.open[lane.index].body.requests.contains(where: \.mayWrite)
            else { return }
            cores.append(lane == outbox.ownLane ? outbox.id : CoreID(lane.index))
        }
        if !cores.isEmpty {
            let block = WaveBlock(of: cores.contains(id) ? cores : cores + [id], awaiting: cores.count)
            writeOrder.append(block)
            for core in cores { open[core == id ? ownLane.index : core.index].batch?.block = block }
        }
        forEachWaveLane { $0.queueBatch(of: $1) }
        nextNumber = 0
    }

    /// Visits the lanes that have an open batch for another core, and the `ownLane` if it has one.
    @inline(__always)
    private mutating func forEachWaveLane(_ body: (inout Outbox, Lane) -> Void) {
        for position in recipients.indices where open[recipients[position].index].batch != nil {
            body(&self, Lane(recipients[position]))
        }
        if open[ownLane.index].batch != nil { body(&self, ownLane) }
    }

    /// The reply to the latest request of a lane counts against an account.
    @inline(__always)
    mutating func chargeLast(in lane: Lane, to account: OutputAccount?) {
        if account != nil, open[lane.index].isOpen { open[lane.index].body.charge(to: account) }
    }

    /// Changes the request that was added last.
    @inline(__always)
    mutating func changeLast(in lane: Lane, _ change: (inout HopRequest) -> Void) {
        guard let last = open[lane.index].body.requests.indices.last else { return }
        change(&open[lane.index].body.requests[last])
    }

    /// A batch to fill.
    @inline(__always)
    mutating func emptyBatch() -> HopBatch {
        guard let batch = pool.popLast() else { return smallBatch(for: id) }
        pooledBytes &-= batch.body.capacity
        return batch
    }

    /// A batch for one request. It ends in the pool of `origin`.
    mutating func smallBatch(for origin: CoreID) -> HopBatch {
        guard let batch = smallPool.popLast() else { return HopBatch(origin: origin) }
        pooledBytes &-= batch.body.capacity
        batch.origin = origin
        return batch
    }

    /// Makes sure that the batch of a lane can take a request, which must be added next.
    @inline(__always)
    private mutating func openBatch(in lane: Lane, timeOfHolders: RequestTime?) {
        let fits =
            open[lane.index].isOpen && open[lane.index].timeOfHolders == timeOfHolders
            && open[lane.index].hasRoom
        if !fits, lane.index <= ownLane.index { beginBatch(in: lane, timeOfHolders: timeOfHolders) }
    }

    @inline(never)
    private mutating func beginBatch(in lane: Lane, timeOfHolders: RequestTime?) {
        seal(lane)
        let batch = emptyBatch()
        batch.timeOfHolders = timeOfHolders
        swap(&batch.body, &open[lane.index].body)
        open[lane.index].batch = consume batch
        open[lane.index].timeOfHolders = timeOfHolders
        if lane.index < ownLane.index { address(CoreID(lane.index)) }
    }

    /// Queues a message behind what was said to `recipient` before.
    @inline(__always)
    mutating func post(_ message: consuming Message, to recipient: CoreID) {
        seal(Lane(recipient))
        open[recipient.index].mail.append(message, &spare)
        address(recipient)
    }

    /// Queues a message that only frees memory. A sleeping core is not woken for it.
    mutating func postQuietly(_ message: Message, to recipient: CoreID) {
        let wasQuiet = open[recipient.index].isQuiet || !open[recipient.index].isRecipient
        post(message, to: recipient)
        open[recipient.index].isQuiet = wasQuiet
    }

    /// Queues a message ahead of all that has not been posted to `recipient` yet.
    mutating func postFirst(_ message: Message, to recipient: CoreID) {
        open[recipient.index].mail.insertFirst(message, &spare)
        address(recipient)
    }

    /// Closes the open batch of a lane: what follows travels behind it.
    @inline(__always)
    mutating func seal(_ lane: Lane) {
        if open[lane.index].batch != nil { sealBatch(of: lane) }
    }

    @inline(never)
    private mutating func sealBatch(of lane: Lane) {
        if lane.index != id.index {
            if writeOrder.needsBlock { return closeBlock() }
            writeOrder.endChain()
        }
        queueBatch(of: lane)
    }

    @inline(__always)
    private mutating func queueBatch(of lane: Lane) {
        guard let batch = close(lane) else { return }
        open[lane.index].mail.append(.requests(consume batch), &spare)
    }

    @inline(__always)
    private mutating func close(_ lane: Lane) -> HopBatch? {
        guard let batch = open[lane.index].batch.take() else { return nil }
        swap(&batch.body, &open[lane.index].body)
        return batch
    }

    /// Queues a message that all cores must see in one order with its like. The turn needs a fence.
    mutating func postInOrder(_ message: Message, to recipient: CoreID) {
        guard recipient == id else { return post(message, to: recipient) }
        seal(ownLane)
        open[ownLane.index].mail.append(message, &spare)
    }

    /// Takes this core's mail to itself.
    mutating func takeOwn() -> MailQueue {
        seal(Lane(id))
        return exchange(&open[id.index].mail, with: MailQueue())
    }

    /// Whether something is queued for a core.
    @inline(__always)
    func hasMail(for recipient: CoreID) -> Bool { hasMail(in: Lane(recipient)) }

    @inline(__always)
    private func hasMail(in lane: Lane) -> Bool {
        open[lane.index].batch != nil || !open[lane.index].mail.isEmpty
    }

    /// Posts the turn's mail, fills `posted`, and returns the number of messages for other cores. Mail to oneself stays: it is worked
    /// off in the next turn, which must not sleep before.
    mutating func publish(through office: inout PostOffice) -> Int {
        precondition(adopter == nil, "a batch has its bytes before it is posted")
        if writeOrder.needsBlock { endChain() }
        for position in recipients.indices {
            let recipient = recipients[position]
            seal(Lane(recipient))
            office.post(&open[recipient.index].mail, to: recipient)
        }
        if hasMail(in: ownLane) {
            seal(ownLane)
            // It must not overtake what this core has told itself before.
            var mail = takeOwn()
            mail.append(&open[ownLane.index].mail)
            office.post(&mail, to: id)
        }
        office.completeFence(&spare)
        nextNumber = 0
        posted.removeAll()
        while let core = recipients.popLast() {
            open[core.index].isRecipient = false
            if !open[core.index].isQuiet { posted.append(core) }
        }
        return exchange(&messageCount, with: 0)
    }

    /// Keeps a batch whose replies have been delivered, for reuse.
    mutating func recycle(_ batch: HopBatch) {
        assert(batch.expiryPin == nil && batch.waveTime == nil, "a batch that has waited has ended its wait")
        batch.timeOfHolders = nil
        batch.body.reset()
        let capacity = batch.body.capacity
        let isSmall = capacity <= Self.smallBytesMax
        guard isSmall ? smallPool.count < Self.smallPooledMax : pool.count < Self.pooledMax,
            pooledBytes &+ capacity <= pooledBytesMax
        else { return }
        pooledBytes &+= capacity
        if isSmall { smallPool.append(batch) } else { pool.append(batch) }
    }

    /// A core gets one more message.
    @inline(__always)
    private mutating func address(_ recipient: CoreID) {
        guard recipient != id else { return }
        messageCount &+= 1
        open[recipient.index].isQuiet = false
        guard !open[recipient.index].isRecipient else { return }
        open[recipient.index].isRecipient = true
        recipients.append(recipient)
    }
}

extension Call {
    var timeOfHolders: RequestTime? { flags.contains(.holdsKeys) ? time : nil }
}
