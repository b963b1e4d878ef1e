/// Decides whether the next request of a connection may leave, from what the connection has in flight. A pure type.
///
/// Hops need no entry here: mail to one core keeps its order, and so do the queues of its lock table. Whatever follows a hop
/// therefore stays behind it. Three things can be overtaken:
///
/// - A **step** is queued for its keys only after its turn has ended, even on its origin. Other steps stay behind it.
/// - A **gathering** may have to be repeated. Later gatherings are then repeated too, but a write cannot be taken back.
/// - A **scan** (SCAN, RANDOMKEY) asks one shard after the other.
///
/// | The next request shares keys with | A read | A write |
/// |---|---|---|
/// | nothing | now | now |
/// | steps | behind them | behind them |
/// | gatherings | behind them | waits |
/// | both, or a scan | waits | waits |
///
/// A false match costs at most a wait. Waiting empties the filters, so a crowded one makes its matches wait.
struct Dependencies {
    enum Verdict: Equatable {
        case now
        /// It leaves now, as a step or as a member of one.
        case behindSteps
        /// It leaves now, as a gathering.
        case behindGatherings
        /// It waits until all earlier requests are answered.
        case wait
    }

    private var steps = KeyFilter()
    private var gatherings = KeyFilter()
    private(set) var isScanning = false
    /// The latest gathering, which leads to the earlier ones. Their keys are entered only when something else follows them.
    private(set) var lastGathering: UInt32?
    /// The ticket behind the latest request that is noted here.
    private var end: UInt32 = 0
    /// PUBLISH commands that enter the replicas' stream when all tickets before theirs are answered, oldest first.
    private var messages: [(ticket: UInt32, command: [UInt8])] = []

    init() {}

    var hasOnlySteps: Bool { hasSteps && lastGathering == nil && !isScanning }
    var hasOnlyGatherings: Bool { lastGathering != nil && !hasSteps && !isScanning }
    private var hasSteps: Bool { !steps.isEmpty }

    /// - Parameter keys: nil if it uses a whole shard, or keys that it does not name.
    func verdict(on keys: [LockKey]?, isWrite: Bool) -> Verdict {
        guard !isScanning else { return .wait }
        return switch (steps.overlaps(keys), gatherings.overlaps(keys)) {
        case (false, false): .now
        case (true, false): steps.isCrowded ? .wait : .behindSteps
        case (false, true): isWrite || gatherings.isCrowded ? .wait : .behindGatherings
        case (true, true): .wait
        }
    }

    // MARK: What has left

    mutating func noteStep(on keys: [LockKey]?, ticket: UInt32) {
        steps.insert(keys)
        keep(until: ticket &+ 1)
    }

    mutating func noteGathering(_ number: UInt32, ticket: UInt32) {
        lastGathering = number
        keep(until: ticket &+ 1)
    }

    mutating func noteGathered(_ keys: [LockKey]?) { gatherings.insert(keys) }

    mutating func noteScan(ticket: UInt32) {
        isScanning = true
        keep(until: ticket &+ 1)
    }

    mutating func noteMessage(_ command: [UInt8], before ticket: UInt32) {
        messages.append((ticket, command))
        keep(until: ticket)
    }

    private mutating func keep(until ticket: UInt32) {
        if Int32(bitPattern: ticket &- end) > 0 { end = ticket }
    }

    // MARK: What has been answered

    /// Removes the messages that no unanswered request precedes, and returns their commands.
    /// - Parameter head: the first ticket that is not answered; nil if the connection is closed.
    mutating func takeMessages(before head: UInt32?) -> [UInt8] {
        guard !messages.isEmpty else { return [] }
        let due = messages.prefix { message in
            head.map { Int32(bitPattern: $0 &- message.ticket) >= 0 } ?? true
        }
        defer { messages.removeFirst(due.count) }
        return due.flatMap(\.command)
    }

    func isOver(at head: UInt32) -> Bool { Int32(bitPattern: head &- end) >= 0 }

    /// Makes it ready for a connection whose first unanswered ticket is `head`.
    mutating func reset(at head: UInt32) {
        steps.removeAll()
        gatherings.removeAll()
        (isScanning, lastGathering, end) = (false, nil, head)
    }
}

/// The `Dependencies` of one core's connections. A connection has one only while it has something to note.
struct DependencyTable {
    private static var idleEntriesMax: Int { 256 }

    private var entries: [Dependencies] = []
    private var free: [UInt32] = []

    init() {}

    var isEmpty: Bool { free.count == entries.count }

    subscript(number: UInt32) -> Dependencies {
        _read { yield entries[Int(number)] }
        _modify { yield &entries[Int(number)] }
    }

    mutating func open(at head: UInt32) -> UInt32 {
        let number = free.popLast() ?? UInt32(entries.count)
        if Int(number) == entries.count { entries.append(Dependencies()) }
        entries[Int(number)].reset(at: head)
        return number
    }

    mutating func close(_ number: UInt32) {
        free.append(number)
        if isEmpty, entries.count > Self.idleEntriesMax { self = DependencyTable() }
    }
}
