import Hooks
import Reactor
import Synchronization

/// Decides which of a core's connections migrate. Lives on that core, and knows a connection by its index.
///
/// Only writes draw a connection: the readers of a hot key must stay spread over the cores. So must its writers once they are many.
/// Hence a core takes **guests** only while it has time to spare, and sends them home when it gets busy.
package struct CorePlacement {
    private struct Client {
        /// The core that most of its latest requests went to, and how many of those were writes.
        var target = CoreID.first
        var writes: UInt8 = 0
        /// Rises by one with a request for that core, and falls by `othersWeight` with any other. At 0 the streak is over.
        var lead: UInt8 = 0
        var isDrawn: Bool { writes == streakMin && lead == streakMin }
        /// Set for a guest.
        var home: CoreID?

        @inline(__always)
        mutating func noteRequest(to core: CoreID, isWrite: Bool, isElsewhere: Bool) -> (
            hasStreak: Bool, isDrawn: Bool
        ) {
            if target != core { lead -= min(lead, othersWeight) }
            if lead == 0, isWrite, isElsewhere {
                (target, writes, lead) = (core, 0, 1)
            } else if lead > 0, target == core {
                lead = min(streakMin, lead + 1)
            }
            if isWrite, target == core { writes = min(streakMin, writes + 1) }
            return (lead > 0, isDrawn)
        }
    }

    static let streakMin: UInt8 = 32
    /// So a connection moves if more than three quarters of its requests go to one core.
    private static let othersWeight: UInt8 = 3
    static let guestsMax = 64
    /// Shares of its CPU: below the first a core takes guests, and above the second they leave.
    private static let (spareBelow, busyAbove) = (0.4, 0.7)
    private static let windowNanos: UInt64 = 100_000_000
    /// A core that was busy takes no guest for so long, since their leaving may be all that has calmed it.
    private static let restMillis: UInt64 = 10_000

    private let id: CoreID
    private let node: NodePlacement
    private var clients: [Client] = []
    private var window = (began: Instant.past, usedNanos: UInt64(0))
    private var restsUntil = Instant.past
    private var isBusy = false

    package init(id: CoreID, node: NodePlacement) { (self.id, self.node) = (id, node) }

    /// - Parameter usedNanos: the core's CPU time so far.
    package mutating func noteLoad(usedNanos: UInt64, at now: Instant) {
        let elapsed = now.nanoseconds(since: window.began)
        guard elapsed >= Self.windowNanos else { return }
        let share = Double(usedNanos &- window.usedNanos) / Double(elapsed)
        (window, isBusy) = ((now, usedNanos), share > Self.busyAbove)
        if isBusy { restsUntil = now.advanced(byMillis: Self.restMillis) }
        node.hosts[id.index].hasSpareTime.store(
            share < Self.spareBelow && now >= restsUntil, ordering: .relaxed)
    }

    /// A write goes to another core, or the connection has a streak and sends any request. Returns whether it has a streak now, and
    /// whether it would be better off on that streak's core.
    package mutating func noteRequest(of index: Int, to core: CoreID, isWrite: Bool) -> (
        hasStreak: Bool, isDrawn: Bool
    ) {
        if clients.count <= index { makePlace(index) }
        return clients[index].noteRequest(to: core, isWrite: isWrite, isElsewhere: core != id)
    }

    @inline(never)
    private mutating func makePlace(_ index: Int) {
        while clients.count <= index { clients.append(Client()) }
    }

    /// Where a connection should go now, if anywhere. After a refusal it needs a new streak.
    package mutating func destination(of index: Int, isEnabled: Bool) -> CoreID? {
        let client = clients[index]
        if let home = client.home, isBusy || !isEnabled { return home }
        guard isEnabled, client.isDrawn else { return nil }
        let host = node.hosts[client.target.index]
        if host.hasSpareTime.load(ordering: .relaxed),
            host.guestCount.load(ordering: .relaxed) < Self.guestsMax
        {
            return client.target
        }
        clients[index].writes = 0
        return nil
    }

    /// The core that has accepted a connection.
    package func home(of index: Int) -> CoreID { index < clients.count ? clients[index].home ?? id : id }

    package mutating func clientArrived(_ index: Int, home: CoreID) {
        while clients.count <= index { clients.append(Client()) }
        clients[index] = Client(home: home == id ? nil : home)
        if home != id { node.hosts[id.index].guestCount.add(1, ordering: .relaxed) }
    }

    /// A connection has closed or migrated.
    package mutating func clientClosed(_ index: Int) {
        guard index < clients.count else { return }
        if clients[index].home != nil { node.hosts[id.index].guestCount.subtract(1, ordering: .relaxed) }
        clients[index] = Client()
    }
}
