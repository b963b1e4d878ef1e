import Bounds

/// Decides whether the next request of a connection may leave, from what the connection has in flight. A pure type.
///
/// What travels in a wave needs no entry here: mail to one core keeps its order, and so do the queues of its lock table. Two things can be
/// overtaken:
///
/// - A **step** is queued for its keys only after its turn has ended, even on its origin. What shares a key with it follows it;
///   under `pipeline-order strict`, everything does.
/// - A **scan** (SCAN, RANDOMKEY) may ask a shard later, and so may a report (INFO, CLUSTER SLOTS). Everything else waits for them.
///
/// A false match costs only the way behind the steps.
struct Dependencies {
    enum Verdict: Equatable {
        case now
        /// It leaves now, in a step or a wave that is ordered behind the steps.
        case behindSteps
        /// It waits until all earlier requests are answered.
        case wait
    }

    private var steps = KeyFilter()
    private(set) var isScanning = false
    /// The ticket behind the latest request that is noted here.
    private var end: UInt32 = 0
    /// PUBLISH commands that enter the replicas' stream when all tickets before theirs are answered, oldest first.
    private var messages: [(ticket: UInt32, command: [UInt8])] = []

    init() {}

    /// - Parameter keys: nil if it uses a whole shard, or keys that it does not name.
    func verdict(on keys: [LockKey]?) -> Verdict {
        isScanning ? .wait : steps.overlaps(keys) ? .behindSteps : .now
    }

    // MARK: What has left

    mutating func noteStep(on keys: [LockKey]?, ticket: UInt32) {
        steps.insert(keys)
        keep(until: ticket &+ 1)
    }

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
        (isScanning, end) = (false, head)
    }
}

/// The `Dependencies` of one core's connections. A connection has one only while it has something to note.
struct DependencyTable {
    private static var idleEntriesMax: Int { Bound.varied(256, atLeast: 1) }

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
