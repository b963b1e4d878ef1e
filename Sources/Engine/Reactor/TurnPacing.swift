/// Decides whether a core takes up requests one by one or waits a moment for several (`Coalescing`): several only while it is
/// busy and many clients take turns in asking it. Looks back every few milliseconds. Lives on one core.
///
/// With 50 clients at pipeline 1 nearly every turn finds a single request otherwise, and pays for a sleep, a wake-up and cold
/// caches: a fifth of the CPU time (docs/performance.md).
package struct TurnPacing: Sendable {
    private static let epochNanos: UInt64 = 8_000_000
    /// The parts of its time that a core works when it begins to wait for company, and when it ceases to.
    private static let busyFrom = 0.5
    private static let busyUntil = 0.35
    /// Clients that send so many commands at once have done the batching themselves. A core waits for them only while a wait
    /// collects so many commands. Not because it is nearly saturated: a wait then adds several times its length to every turn.
    private static let pipelinedFrom = 3.0
    private static let commandsPerWait = (from: 20.0, until: 16.0)
    /// Fewer would mostly wait for each other.
    private static let clientsMin = 12
    /// A turn waits for one in three of those who ask, and for no more than this.
    private static let completionsMax = 16
    /// After another core has woken this one it may do so again soon.
    private static let aloneNanos: UInt64 = 1_000_000_000

    private var began = Instant.past
    private var usedNanos: UInt64 = 0
    private var wakeUps: UInt64 = 0
    private var commands: UInt64 = 0
    /// How often anything has been received in this epoch.
    private var receives: UInt64 = 0
    private var wokenAt = Instant.past
    /// A bit for each client that has sent something in this epoch; of very many, some share one.
    private var clients: UInt64 = 0
    /// Requests in it that came from another client than the one before: company that a wait would have had.
    private var arrivals: UInt64 = 0
    private var lastClient = UInt32.max
    /// For how many requests turns wait until the next choice.
    package private(set) var chosen = Coalescing.none
    /// Whether the core works for much of its time, also if its turns wait for nobody.
    package private(set) var isBusy = false
    /// Whether many clients have sent something in the last epoch.
    package private(set) var isCrowded = false

    /// Nothing has been seen yet.
    package init() {}

    /// Something has come from the client on this socket.
    @inline(__always)
    package mutating func noteReceived(from socket: SocketID) {
        clients |= 1 &<< UInt64(socket.slot & 63)
        if socket.slot != lastClient { arrivals &+= 1 }
        receives &+= 1
        lastClient = socket.slot
    }

    /// Whether it is time to choose.
    @inline(__always)
    package func isOver(at now: Instant) -> Bool { now.nanoseconds(since: began) >= Self.epochNanos }

    /// Ends the epoch and chooses for the next one.
    /// - Parameters:
    ///   - usedNanos: CPU time of the core so far.
    ///   - wakeUps: how often other cores have woken this one so far: a forwarded request waits up to three times, so while they do,
    ///     each wait is half as long.
    ///   - microsMax: how long a request may wait; 0: not at all.
    package mutating func choose(
        at now: Instant, usedNanos: UInt64, wakeUps: UInt64 = 0, microsMax: UInt32
    ) {
        choose(at: now, usedNanos: usedNanos, wakeUps: wakeUps, commands: commands, microsMax: microsMax)
    }

    /// The same, for a core that has executed so many commands so far.
    package mutating func choose(
        at now: Instant, usedNanos: UInt64, wakeUps: UInt64, commands: UInt64, microsMax: UInt32
    ) {
        if wakeUps != self.wakeUps { wokenAt = now }
        let elapsed = max(now.nanoseconds(since: began), 1)
        let busy = Double(usedNanos &- self.usedNanos) / Double(elapsed)
        isBusy = busy >= (isBusy ? Self.busyUntil : Self.busyFrom)
        let isAlone = wokenAt == .past || now.nanoseconds(since: wokenAt) >= Self.aloneNanos
        // Where nobody comes within that time, whoever is there would wait for nothing.
        let hasCompany = Double(arrivals) * Double(microsMax) * 1000 >= Double(elapsed)
        let count = clients.nonzeroBitCount
        isCrowded = count >= Self.clientsMin && elapsed < 2 * Self.epochNanos
        // The counter starts again at CONFIG RESETSTAT.
        let executed = Double(commands >= self.commands ? commands - self.commands : commands)
        let perWait = executed * Double(microsMax) * 1000 / Double(elapsed)
        let isNeeded =
            executed < Self.pipelinedFrom * Double(receives)
            || perWait >= (chosen == .none ? Self.commandsPerWait.from : Self.commandsPerWait.until)
        let isWorthIt =
            microsMax > 0 && hasCompany && isNeeded && count >= Self.clientsMin
            && busy >= (chosen == .none ? Self.busyFrom : Self.busyUntil)
        let completions = UInt32(min(count / 3, Self.completionsMax))
        let micros = isAlone ? microsMax : (microsMax + 1) / 2
        chosen = isWorthIt ? Coalescing(completions: completions, micros: micros) : .none
        (began, clients, arrivals, receives) = (now, 0, 0, 0)
        (self.usedNanos, self.wakeUps, self.commands) = (usedNanos, wakeUps, commands)
    }
}
