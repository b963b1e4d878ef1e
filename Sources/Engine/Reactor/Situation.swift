#if DEBUG
    /// Tells a simulation that its run has reached a rare situation. A seed that is pinned for it then notices when it no longer does.
    package func noteSituation(_ name: StaticString, if holds: @autoclosure () -> Bool) {
        if let simulation = ThreadTime.current, holds() { simulation.note(situation: "\(name)") }
    }
#else
    /// Only debug builds are simulated.
    @inlinable @inline(__always)
    package func noteSituation(_ name: StaticString, if holds: @autoclosure () -> Bool) {}
#endif
