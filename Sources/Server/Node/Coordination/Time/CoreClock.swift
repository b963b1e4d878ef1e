import Keyspace

/// All of a core's time. A pure type, which lives on that core.
///
/// `present` is what the wall clock said last, and nothing but `read` changes it. `now` is the time at which requests see deadlines. It
/// is the present, except while a wave with an earlier time has yet to run here, or while it is stopped.
package struct CoreClock {
    /// What `resume` needs to go on.
    struct Stopped {
        fileprivate let time: RequestTime
        fileprivate let state: State
    }

    fileprivate enum State {
        case running
        /// Mail is being opened that has the time of a wave.
        case inWave
        /// Requests run one by one at an earlier time, and are later and later.
        case stopped
        /// The commands of one request run.
        case withinRequest
    }

    /// The time of a request that runs at once.
    private(set) var time = RequestTime()
    package private(set) var present = UnixMillis(rawValue: 0)
    /// The processor's counter when the present millisecond ends.
    private(set) var endCycles: UInt64 = 0
    /// Before this count there is nothing to `read` and nothing to `advance`.
    private(set) var dueCycles: UInt64 = 0
    private var state = State.running

    init() {}

    var now: UnixMillis { time.now }
    var isStopped: Bool { state == .stopped || state == .withinRequest }
    /// Whether `advance` may change something.
    var isBehind: Bool { state == .running && time.now != present }

    /// The time of a request that has waited, sees deadlines as of `earlier`, and runs now.
    func time(at earlier: UnixMillis) -> RequestTime {
        RequestTime(now: earlier, lateMillis: Int32(clamping: max(0, present.rawValue &- earlier.rawValue)))
    }

    /// Takes a reading of the wall clock. `advance` has to follow.
    /// - Parameters:
    ///   - cycles: the processor's counter just before the reading.
    ///   - milliCycles: the cycles of a millisecond; the largest number if time passes only between turns.
    @inline(__always)
    mutating func read(wallNanos: Int64, cycles: UInt64, milliCycles: UInt64) {
        let (millis, nanos) = wallNanos.quotientAndRemainder(dividingBy: 1_000_000)
        guard millis != present.rawValue || cycles >= endCycles else { return }
        present = UnixMillis(rawValue: millis)
        endCycles =
            milliCycles == .max ? .max : cycles &+ UInt64(1_000_000 &- nanos) &* milliCycles / 1_000_000
        set(time, state)
    }

    /// Goes on to the present, or as far as the earliest wave that has yet to run.
    mutating func advance(notPast wave: UnixMillis?) {
        if state == .running { set(RequestTime(now: min(present, wave ?? present)), .running) }
    }

    /// Until `leaveWave`, a wave runs, or what is ahead of it. Its time is one that some core has read from the clock.
    mutating func enterWave(at wave: UnixMillis) { set(RequestTime(now: wave), .inWave) }

    mutating func leaveWave() { set(time, .running) }

    /// Until `resume`, requests see deadlines as of this time.
    mutating func stop(at now: UnixMillis) -> Stopped {
        defer { set(RequestTime(now: now), .stopped) }
        return Stopped(time: time, state: state)
    }

    /// Until `resume`, all commands have this time, however long they take.
    mutating func stop(at request: RequestTime) -> Stopped {
        defer { set(request, .withinRequest) }
        return Stopped(time: time, state: state)
    }

    mutating func resume(_ stopped: Stopped) { set(stopped.time, stopped.state) }

    private mutating func set(_ new: RequestTime, _ newState: State) {
        (time, state) = (newState == .withinRequest ? new : time(at: new.now), newState)
        dueCycles = isBehind ? 0 : endCycles
    }
}
