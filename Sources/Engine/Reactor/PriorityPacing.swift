/// Decides whether a core runs before everything else on its CPU: as long as it leaves some of its time to others.
///
/// The kernel has work on each CPU that no other can do, packets among it. Behind a core that never rests that would wait for up to
/// a second, so such a core shares its CPU as any thread does. It chooses between two turns: behind one command that takes seconds
/// others get what the kernel keeps for them, a twentieth. Lives on one core.
package struct PriorityPacing: Sendable {
    private static let epochNanos: UInt64 = 100_000_000
    /// The parts of its time that a core works when it begins to share, and when it ceases to.
    private static let sharesFrom = 0.9
    private static let sharesUntil = 0.8
    private static let pauseLooksMax = 32

    private var began = Instant.past
    private var busyNanos: UInt64 = 0
    /// It has slept for some of the time lately.
    private var rests = false
    /// Looks at which it has run first since it last shared.
    private var looksFirst = 0
    /// A core that shares its CPU may only seem to rest, because others get their turns. Running first shows which it is. Each time
    /// that it was not resting, it sits out twice as many looks before it tries again.
    private var pauseLooks = 0
    private var looksToSitOut = 0
    /// The system has refused: nothing is chosen any more.
    private var isForbidden = false
    /// Runs before everything else until the next choice.
    package private(set) var runsFirst = false

    /// A core shares its CPU until it has been seen to rest.
    package init() {}

    /// Looks whether the core rests, if it is time to, and chooses.
    /// - Parameters:
    ///   - isWanted: whether it is to run first if it may. Asked before that, it knows at once then.
    ///   - busyNanos: for how long the core has worked so far.
    /// - Returns: whether the choice is another one than before.
    package mutating func choose(
        at now: Instant, isWanted: Bool = true, busyNanos: @autoclosure () -> UInt64
    ) -> Bool {
        if now.nanoseconds(since: began) >= Self.epochNanos { look(at: now, busyNanos: busyNanos()) }
        let choice = isWanted && rests && !isForbidden
        defer { runsFirst = choice }
        return runsFirst != choice
    }

    /// The system has refused what was chosen.
    package mutating func giveUp() { (runsFirst, isForbidden) = (false, true) }

    private mutating func look(at now: Instant, busyNanos: UInt64) {
        let busy = Double(busyNanos &- self.busyNanos) / Double(now.nanoseconds(since: began))
        rests = began != .past && looksToSitOut == 0 && busy < (rests ? Self.sharesFrom : Self.sharesUntil)
        looksToSitOut = max(0, looksToSitOut - 1)
        looksFirst = runsFirst ? looksFirst + 1 : 0
        if runsFirst, !rests {
            pauseLooks = looksFirst > 2 ? 0 : min(max(1, 2 * pauseLooks), Self.pauseLooksMax)
            looksToSitOut = pauseLooks
        }
        (began, self.busyNanos) = (now, busyNanos)
    }
}
