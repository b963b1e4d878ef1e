import CShims

/// The processor's own clock: for measuring spans of code at a few nanoseconds a reading. It counts at a constant
/// rate on every processor that a Linux of our age runs on; what the rate is, is measured once.
@usableFromInline package enum Cycles {
    /// Ticks since some time in the past.
    @inlinable
    package static func now() -> UInt64 {
        #if DEBUG
            if let simulated { return simulated }
        #endif
        return coronet_cycles()
    }

    /// Ticks in a microsecond, at least 1.
    package static var perMicro: Double {
        #if DEBUG
            if ThreadTime.current != nil { return 1000 }
        #endif
        return measuredRate
    }

    private static let measuredRate = measureRate()

    #if DEBUG
        @usableFromInline static var simulated: UInt64? { ThreadTime.current?.readCycles() }
    #endif

    /// Microseconds that `cycles` ticks take.
    package static func micros(_ cycles: UInt64) -> Double { Double(cycles) / perMicro }

    /// Ticks that `micros` take; the largest number there is if it does not fit.
    package static func ticks(micros: Int64) -> UInt64 {
        UInt64(exactly: (Double(max(0, micros)) * perMicro).rounded()) ?? .max
    }

    /// Compares both clocks over five milliseconds: a tenth of a per mille, good enough for statistics.
    private static func measureRate() -> Double {
        let start = SystemClock.monotonic
        let cyclesStart = now()
        while SystemClock.monotonic.nanoseconds(since: start) < 5_000_000 { coronet_spin_hint() }
        let cycles = now() - cyclesStart
        let nanos = SystemClock.monotonic.nanoseconds(since: start)
        return max(1, Double(cycles) * 1000 / Double(nanos))
    }
}
