import Glibc
import Synchronization

/// A point on the monotonic clock.
@usableFromInline package struct Instant: Comparable, Hashable, Sendable {
    /// Nanoseconds since the clock's origin.
    @usableFromInline package var nanoseconds: UInt64

    /// A point on the clock.
    @inlinable
    package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

    /// Earlier and later.
    @inlinable
    package static func < (left: Instant, right: Instant) -> Bool { left.nanoseconds < right.nanoseconds }

    /// Whole seconds since the clock's origin.
    @inlinable
    package var seconds: Int64 { Int64(nanoseconds / 1_000_000_000) }

    /// The instant that lies `nanoseconds` after this one; the end of time at most.
    @inlinable
    package func advanced(byNanoseconds nanoseconds: UInt64) -> Instant {
        let (sum, overflow) = self.nanoseconds.addingReportingOverflow(nanoseconds)
        return Instant(nanoseconds: overflow ? .max : sum)
    }

    /// The instant that lies `micros` µs after this one.
    @inlinable
    package func advanced(byMicros micros: UInt64) -> Instant { advanced(byNanoseconds: micros &* 1000) }

    /// The instant that lies `millis` ms after this one.
    @inlinable
    package func advanced(byMillis millis: UInt64) -> Instant { advanced(byNanoseconds: millis &* 1_000_000) }

    /// Nanoseconds from `earlier` to here, 0 if it is not earlier.
    @inlinable
    package func nanoseconds(since earlier: Instant) -> UInt64 {
        nanoseconds > earlier.nanoseconds ? nanoseconds &- earlier.nanoseconds : 0
    }

    /// The clock's origin: a deadline that has always passed, so a turn that never waits.
    @inlinable package static var past: Instant { Instant(nanoseconds: 0) }
}

/// The kernel's clocks, read now. A core asks its ring instead (`RingDriver.now`), whose time a simulation can set.
package enum SystemClock {
    /// Time that only goes forward, from some moment of this boot.
    package static var monotonic: Instant { Instant(nanoseconds: UInt64(nanos(CLOCK_MONOTONIC))) }

    /// Nanoseconds since 1970.
    package static var wallNanos: Int64 { nanos(CLOCK_REALTIME) &+ advancedNanos.load(ordering: .relaxed) }

    private static let advancedNanos = Atomic<Int64>(0)

    /// For tests: moves this process's wall clock forward. False if it would be more than a hundred years ahead.
    package static func advanceWall(byMillis millis: Int64) -> Bool {
        let millisMax: Int64 = 100 * 365 * 86_400_000
        while true {
            let old = advancedNanos.load(ordering: .relaxed)
            guard (0...millisMax - old / 1_000_000).contains(millis) else { return false }
            let new = old + millis * 1_000_000
            if advancedNanos.compareExchange(expected: old, desired: new, ordering: .relaxed).exchanged {
                return true
            }
        }
    }

    /// CPU time of the calling thread so far. A system call.
    package static var threadNanos: UInt64 { UInt64(nanos(CLOCK_THREAD_CPUTIME_ID)) }

    private static func nanos(_ clock: clockid_t) -> Int64 {
        #if DEBUG
            if let time = ThreadTime.current {
                return clock == CLOCK_REALTIME ? time.wallNanos : Int64(time.monotonic.nanoseconds)
            }
        #endif
        var time = timespec()
        unsafe clock_gettime(clock, &time)
        return Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec)
    }
}
