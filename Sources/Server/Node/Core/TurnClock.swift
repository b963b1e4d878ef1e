import Keyspace
import Reactor

/// The wall clock as one core tells it: by the monotonic clock, which each turn reads anyway, and ten times a second by a
/// look at the wall. A clock that is set is followed within a tenth of a second. Lives on one core.
struct TurnClock {
    private static let nanosBetweenLooks: UInt64 = 100_000_000
    /// Nanoseconds from the monotonic clock to the wall's.
    private var offset: Int64 = 0
    private var nextLook = Instant.past

    /// Milliseconds since 1970; `wall` reads the wall clock in nanoseconds at this instant.
    @inline(__always)
    mutating func read(at instant: Instant, _ wall: () -> Int64) -> UnixMillis {
        let now = Int64(bitPattern: instant.nanoseconds)
        if instant >= nextLook {
            nextLook = instant.advanced(byNanoseconds: Self.nanosBetweenLooks)
            offset = wall() &- now
        }
        return UnixMillis(rawValue: (now &+ offset) / 1_000_000)
    }
}

extension CoreState {
    /// Time goes on in the middle of a turn too. Behind something slow what lives for a moment only would else be born dead, and
    /// a lock be somebody else's before its owner hears that he has it.
    /// - Parameter cycles: what the processor's counter says.
    @inline(__always)
    mutating func followTime(to cycles: UInt64) {
        if cycles &- nowCycles >= tuning.milliCycles { passTime(to: cycles) }
    }

    /// Until `letTimePass` it is `time`, however long something takes: a transaction has one time.
    /// - Returns: what time it is.
    mutating func stopTime(at time: UnixMillis) -> UnixMillis {
        defer { (now, timeStands) = (time, true) }
        return now
    }

    /// Time goes on from what `stopTime` has returned.
    mutating func letTimePass(from time: UnixMillis) { (now, timeStands) = (time, false) }

    @inline(never)
    private mutating func passTime(to cycles: UInt64) {
        // A counter that steps back (another processor, another
        // machine) says nothing.
        guard !timeStands, cycles > nowCycles else { return }
        let millis = (cycles &- nowCycles) / tuning.milliCycles
        now = UnixMillis(rawValue: now.rawValue + Int64(millis))
        nowCycles &+= millis * tuning.milliCycles
    }
}
