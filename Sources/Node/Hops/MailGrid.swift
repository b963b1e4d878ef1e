import Synchronization
import Reactor

/// The mailboxes between all cores: one for each ordered pair. Shared; built once at start.
///
///               to 0   to 1   to 2
///     from 0  [   -  , 0→1  , 0→2  ]
///     from 1  [ 1→0  ,   -  , 1→2  ]
///     from 2  [ 2→0  , 2→1  ,   -  ]
final class MailGrid: Sendable {
    /// Envelopes under way from one core to another. Further ones go to its `MailOverflow`. The more cores, the fewer:
    /// what one core can be sent takes a megabyte, or two at most.
    static func capacity(coreCount: Int) -> Int {
        var capacity = 1024
        while capacity > 32, capacity * coreCount * Mailbox.cellBytes > 1 << 20 { capacity /= 2 }
        return capacity
    }

    let coreCount: Int
    private let boxes: [Mailbox]
    /// One per core.
    let doorbells: [Doorbell]
    let overflows: [MailOverflow]
    /// Counts the fences of all cores (see `PostOffice`).
    let clock = PaddedCounter()
    /// Per core: the clock after its latest complete fence.
    let fences: [PaddedCounter]

    init(coreCount: Int) {
        self.coreCount = coreCount
        let pairs = coreCount == 1 ? 0 : coreCount * coreCount
        let capacity = Self.capacity(coreCount: coreCount)
        boxes = (0..<pairs).map { _ in Mailbox(capacity: capacity) }
        doorbells = (0..<coreCount).map { _ in Doorbell() }
        overflows = (0..<coreCount).map { _ in MailOverflow() }
        fences = (0..<coreCount).map { _ in PaddedCounter() }
    }

    deinit { for bell in doorbells { bell.deallocate() } }

    func box(from sender: CoreID, to recipient: CoreID) -> Mailbox {
        boxes[sender.index * coreCount + recipient.index]
    }
}

/// The messages of one turn from one core to another.
struct Envelope: Sendable {
    /// In reverse order: the recipient pops them.
    var messages: [Message]
    /// Counts the envelopes between these two cores.
    let sequence: UInt64
    /// `MailGrid.clock` when it was posted.
    let stamp: UInt64
    /// It must stay unopened until its sender has completed the fence.
    let isFenced: Bool
}

/// A counter on a cache line of its own. Shared.
final class PaddedCounter: Sendable {
    private let before = SIMD8<UInt64>()
    let value = Atomic<UInt64>(0)
    private let after = SIMD8<UInt64>()
}

/// Envelopes for one core that found their mailbox full. Shared. Bounded by what clients may have outstanding.
final class MailOverflow: Sendable {
    private struct Key: Hashable {
        let sender: Int
        let sequence: UInt64
    }

    private let count = Atomic<Int>(0)
    private let envelopes = Mutex<[Key: Envelope]>([:])

    var isEmpty: Bool { count.load(ordering: .acquiring) == 0 }

    func add(_ envelope: Envelope, from sender: Int) {
        count.add(1, ordering: .releasing)
        envelopes.withLock { $0[Key(sender: sender, sequence: envelope.sequence)] = envelope }
    }

    func take(sequence: UInt64, from sender: Int) -> Envelope? {
        guard !isEmpty else { return nil }
        let envelope = envelopes.withLock { $0.removeValue(forKey: Key(sender: sender, sequence: sequence)) }
        if envelope != nil { count.subtract(1, ordering: .relaxed) }
        return envelope
    }
}
