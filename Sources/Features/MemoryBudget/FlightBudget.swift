import Bounds
import Hooks
import Reactor
import Synchronization

/// The bytes in flight of all cores: large requests that are arriving, and replies that have not been sent. Shared.
package final class NodeFlight: Sendable {
    private let paddingBefore = SIMD8<UInt64>()
    fileprivate let heldBytes = Atomic<Int>(0)
    /// Two parts of that: copies in replies, and pinned values that have lost their keys.
    fileprivate let replyBytes = Atomic<Int>(0)
    fileprivate let orphanBytes = Atomic<Int>(0)
    fileprivate let waiterCount = Atomic<Int>(0)
    fileprivate let largeReplyBytes = Atomic<Int>(0)
    private let paddingAfter = SIMD8<UInt64>()

    package init() {}

    /// Counts replies while they travel between cores; negative when they have arrived.
    package func addReplies(_ bytes: Int) { add(bytes, replies: bytes) }

    fileprivate func add(_ bytes: Int, replies: Int = 0) {
        if bytes != 0 { heldBytes.add(bytes, ordering: .relaxed) }
        if replies != 0 { replyBytes.add(replies, ordering: .relaxed) }
    }

    package var bytes: Int { heldBytes.load(ordering: .relaxed) }
}

/// Decides which connections of one core may begin a large request or reply. Lives on that core.
///
/// **The problem.** A crowd of clients can have far more bytes in flight than the cache holds. To evict keys for them would empty it.
///
/// **The rule.** Bytes in flight have a budget of their own, and a connection waits for room in it, in the order of arrival. Each has an
/// `allowance` outside the budget, so small requests never wait. Room may never come, since a request can be larger than the budget, and a
/// subscriber's messages cannot wait. So each core also has a *pass*, with which one connection goes ahead without room.
///
/// For example, 100 clients each store 1 MiB with a budget of 8 MiB: eight are received, and one more on each core. The others stay in their sockets.
package struct FlightBudget {
    private struct Holding {
        var bytes = 0
        var replyBytes = 0
        /// What it has been granted, and may not have used yet.
        var reserved = 0

        var total: Int { max(bytes, reserved) }
    }

    /// What a connection may have in flight without asking.
    @inline(__always) package static var allowance: Int { Bound.varied(64 << 10, atLeast: 32) }
    /// The budget of a full node, for each core and as a part of the limit: it has the larger.
    private static var bytesPerCore: Int { Bound.varied(4 << 20, atLeast: 64) }
    private static var partOfLimit: Int { Bound.fixed(64, .promised) }
    /// It also has this part of the memory that the data leaves free. Not all, since the data may grow meanwhile.
    private static var partOfFree: Int { Bound.fixed(2, .promised) }
    /// A simulation makes the budget smaller with this.
    private static var bytesMax: Int { Bound.varied(1 << 40, atLeast: 64) }
    /// After so long the pass goes to the next connection, so that a slow one holds up nobody.
    private static var passMillis: UInt64 { Bound.varied(500, atLeast: 1) }

    private let node: NodeFlight
    /// Nil without a memory limit.
    package private(set) var limit: Int?
    private var holdings: [ConnectionIndex: Holding] = [:]
    private var orphanBytes = 0
    /// The oldest first, with the bytes that each wants. Bound: one for each connection.
    private var waiters: [(index: ConnectionIndex, bytes: Int)] = []
    private var pass: (index: ConnectionIndex, endsAt: Instant)?
    /// The pass goes to the oldest and the newest waiter in turns: a queue of stalled clients must not keep out a live one.
    private var isTurnOfNewest = false

    package init(_ node: NodeFlight) { self.node = node }

    @inline(__always) package var isOn: Bool { limit != nil }
    package var waiterCount: Int { waiters.count }
    package var holders: some Collection<ConnectionIndex> { holdings.keys }
    /// On any core.
    package var hasWaiters: Bool { node.waiterCount.load(ordering: .relaxed) > 0 }

    /// Bytes that nobody holds or waits for.
    package var room: Int {
        guard let limit else { return .max }
        return hasWaiters ? 0 : max(0, limit - node.bytes)
    }

    /// Bytes of values that may still be copied into replies. A pin costs a little time, and leaves the budget to those who need it.
    package var roomForCopies: Int {
        limit.map { max(0, $0 / 4 - node.replyBytes.load(ordering: .relaxed)) } ?? .max
    }

    /// Values change while they are sent, so a pin is not free either.
    package var hasManyOrphans: Bool { node.orphanBytes.load(ordering: .relaxed) > (limit ?? .max) / 2 }

    /// What cannot wait has taken far more than the budget.
    package var isOverrun: Bool { node.bytes / 2 > limit ?? .max }

    /// - Parameter memoryLimit: `maxmemory`; 0 for none.
    package mutating func setLimit(memoryLimit: Int, usedBytes: Int, coreCount: Int) {
        guard memoryLimit > 0 else { return limit = nil }
        let least = max(coreCount * Self.bytesPerCore, memoryLimit / Self.partOfLimit)
        limit = min(Self.bytesMax, least + max(0, memoryLimit - usedBytes) / Self.partOfFree)
    }

    // MARK: Counting

    /// Notes what a connection has in flight now.
    /// - Parameter keepsGrant: what it has been granted is still to be used.
    package mutating func count(_ bytes: Int, replies: Int, of index: ConnectionIndex, keepsGrant: Bool) {
        change(index) {
            $0 = Holding(bytes: bytes, replyBytes: replies, reserved: keepsGrant ? $0.reserved : 0)
        }
    }

    /// The connection is within its allowance again, or has closed.
    package mutating func release(_ index: ConnectionIndex) {
        if let holding = holdings.removeValue(forKey: index) {
            node.add(-holding.total, replies: -holding.replyBytes)
        }
        if pass?.index == index { pass = nil }
    }

    /// The size of the latest large reply on any core, which is the guess for the reads that wait.
    package var replyGuess: Int { max(Self.allowance, node.largeReplyBytes.load(ordering: .relaxed)) }

    package func noteReply(byteCount: Int) {
        if byteCount >= Self.allowance { node.largeReplyBytes.store(byteCount, ordering: .relaxed) }
    }

    /// Notes the bytes of this core's pinned values that have lost their keys.
    package mutating func countOrphans(_ bytes: Int) {
        guard case let growth = bytes - exchange(&orphanBytes, with: bytes), growth != 0 else { return }
        node.add(growth)
        node.orphanBytes.add(growth, ordering: .relaxed)
    }

    private mutating func change(_ index: ConnectionIndex, _ body: (inout Holding) -> Void) {
        var holding = holdings[index] ?? Holding()
        let before = holding
        body(&holding)
        holdings[index] = holding
        node.add(holding.total - before.total, replies: holding.replyBytes - before.replyBytes)
    }

    // MARK: Waiting

    /// Whether the request that a connection has a grant for may grow to so many bytes.
    package func covers(_ bytes: Int, of index: ConnectionIndex) -> Bool {
        pass?.index == index || bytes <= holdings[index]?.reserved ?? 0
    }

    /// Asks for room. If this returns false, the connection waits until `nextToGo` names it.
    package mutating func ask(for bytes: Int, by index: ConnectionIndex, at now: Instant) -> Bool {
        if pass?.index == index { pass = nil }
        if waiters.isEmpty, fits(bytes, of: index) || takePass(for: index, at: now) {
            change(index) { $0.reserved = bytes }
            return true
        }
        waiters.append((index, bytes))
        node.waiterCount.add(1, ordering: .relaxed)
        return false
    }

    /// Ends the wait of a connection that has its room now, if there is one.
    package mutating func nextToGo(at now: Instant) -> ConnectionIndex? {
        guard let oldest = waiters.first else { return nil }
        var place = 0
        if !fits(oldest.bytes, of: oldest.index) {
            if isTurnOfNewest { place = waiters.count - 1 }
            guard takePass(for: waiters[place].index, at: now) else { return nil }
            isTurnOfNewest.toggle()
        }
        let (index, bytes) = removeWaiter(at: place)
        change(index) { $0.reserved = bytes }
        return index
    }

    package mutating func cancelWait(of index: ConnectionIndex) {
        if let place = waiters.lastIndex(where: { $0.index == index }) { _ = removeWaiter(at: place) }
    }

    private mutating func removeWaiter(at place: Int) -> (index: ConnectionIndex, bytes: Int) {
        node.waiterCount.subtract(1, ordering: .relaxed)
        return waiters.remove(at: place)
    }

    private func fits(_ bytes: Int, of index: ConnectionIndex) -> Bool {
        node.bytes - (holdings[index]?.total ?? 0) + bytes <= limit ?? .max
    }

    private mutating func takePass(for index: ConnectionIndex, at now: Instant) -> Bool {
        if let pass, now < pass.endsAt { return false }
        pass = (index, now.advanced(byMillis: Self.passMillis))
        return true
    }
}
