/// A core's slow turns, by the number of a phase.
package struct SlowTurns: Sendable {
    package struct Phase: Equatable, Sendable {
        /// The turns whose longest phase it was, and how long the longest of those took.
        package var turns: UInt64 = 0
        package var longestNanos: UInt64 = 0
        /// Its own time in all slow turns.
        package var nanos: UInt64 = 0
    }

    /// Empty until a turn is slow.
    private var phases: [Phase] = []

    package init() {}

    package mutating func add(nanosByPhase: [UInt64], longest: Int) {
        if phases.isEmpty { phases = nanosByPhase.map { _ in Phase() } }
        for index in phases.indices { phases[index].nanos &+= nanosByPhase[index] }
        phases[longest].turns += 1
        phases[longest].longestNanos = max(phases[longest].longestNanos, nanosByPhase.reduce(0, &+))
    }

    package static func sum(of phase: Int, on cores: [SlowTurns]) -> Phase {
        cores.filter { !$0.phases.isEmpty }.map { $0.phases[phase] }.reduce(Phase()) {
            Phase(
                turns: $0.turns + $1.turns, longestNanos: max($0.longestNanos, $1.longestNanos),
                nanos: $0.nanos &+ $1.nanos)
        }
    }
}
