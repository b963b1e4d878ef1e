/// How long a turn that has to wait goes on waiting for company. To fall asleep and be woken costs a core as much as a small
/// request, so where many ask at once it is cheaper to take up several of them together, as network cards do with interrupts.
package struct Coalescing: Equatable, Sendable {
    /// The turn ends with so many completions at the latest.
    package let completions: UInt32
    /// After so many microseconds one is enough.
    package let micros: UInt32

    /// So many completions, or one after so many microseconds.
    package init(completions: UInt32, micros: UInt32) {
        precondition(completions > 0, "a turn that waits for nothing never sleeps")
        self.completions = completions
        self.micros = micros
    }

    /// The first completion ends the turn.
    package static let none = Coalescing(completions: 1, micros: 0)
}
