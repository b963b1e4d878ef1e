import Synchronization

/// How far this node and the other regions have each other's writes, which decides what tombstones may go. The first core writes it,
/// and every core reads it. Times are in Unix milliseconds.
///
/// A tombstone that goes leaves a floor in its slot, below which writes to unknown keys are refused. That is harmless once all regions
/// have exchanged their writes up to its time. Before that it decides against keys that nobody deleted.
struct Deliveries: ~Copyable, Sendable {
    /// A write reaches the links' count of their lag at the end of its turn, step or script.
    private static var marginMillis: Int64 { 5000 }

    private let sentBefore = Atomic<Int64>(0)
    private let receivedBefore = Atomic<Int64>(0)
    private let peerKeepsKeys = Atomic<Bool>(false)

    func note(sentBefore sent: Int64, receivedBefore received: Int64, peerKeepsKeys keeps: Bool) {
        sentBefore.store(sent, ordering: .relaxed)
        receivedBefore.store(received, ordering: .relaxed)
        peerKeepsKeys.store(keeps, ordering: .relaxed)
    }

    /// Whether every peer has acknowledged this node's writes before a time.
    func hasSent(before time: Int64) -> Bool {
        time <= sentBefore.load(ordering: .relaxed) - Self.marginMillis
    }

    /// The time from which on tombstones must stay; nil if all regions evict, so that any key may become a miss.
    func keepsTombstones(evictsAnyKey: Bool) -> Int64? {
        guard !evictsAnyKey || peerKeepsKeys.load(ordering: .relaxed) else { return nil }
        return min(sentBefore.load(ordering: .relaxed), receivedBefore.load(ordering: .relaxed))
            - Self.marginMillis
    }
}
