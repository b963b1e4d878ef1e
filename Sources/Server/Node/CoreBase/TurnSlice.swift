import Bounds
import Reactor

/// How long a turn may work on one kind of thing (requests that came in, those that were put off, another core's) before the
/// others have theirs. Who asks for more than that goes on in the next turn, so that one client's long pipeline, or its
/// slow commands, keep nobody waiting. Lives on one core.
package struct TurnSlice {
    /// Enough for some five thousand ordinary requests.
    static var micros: Int64 { Bound.varied(2000, atLeast: 20) }

    /// Cycles that a slice has; the largest number: no end.
    var length: UInt64
    private var end = UInt64.max
    /// Nothing has been done in it yet: however late it is, the first thing is.
    private var isFresh = true
    /// Something has been put off: the next turn must not sleep.
    package var hasLeftWork = false

    /// So many microseconds the core does nothing at all at the beginning of its next turn (DEBUG SLEEP).
    package var standstillMicros: UInt32 = 0

    var timer = TurnTimer()

    init(length: UInt64) { self.length = length }

    /// The next kind of thing has its turn. Returns the processor's counter; 0 if a slice has no end.
    @discardableResult
    mutating func begin() -> UInt64 {
        isFresh = true
        let cycles = length == .max ? 0 : Cycles.now()
        end = cycles &+ length
        return cycles
    }

    /// Whether it has had it. If not, some more of it is done.
    mutating func takeMore(at cycles: UInt64) -> Bool {
        defer { isFresh = false }
        return isFresh || cycles <= end
    }

    /// Whether it has had it by now.
    var isOver: Bool { end != .max && !isFresh && Cycles.now() > end }
}
