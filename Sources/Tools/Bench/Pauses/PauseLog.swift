import Synchronization

/// What the probe's threads have seen. They write it, and the generator's cores read it.
final class PauseLog: Sendable {
    /// For the report; they begin with the measured time.
    struct Counts: Sendable {
        /// A pause of the whole machine counts once for each CPU.
        var pauses = 0
        var longestNanos: UInt64 = 0
        /// How often a probe woke on time, but the kernel kept it from its CPU. That may be the server's doing, so it is no pause.
        var kernelDelays = 0
    }

    private final class Mark: Sendable {
        let time = Atomic<UInt64>(0)
    }

    let windows = Mutex(PauseWindows())
    let counts = Mutex(Counts())
    let countsFrom = Atomic<UInt64>(.max)
    /// By probe: it has reported all pauses that began before this time.
    private let marks: [Mark]

    init(probeCount: Int) { marks = (0..<probeCount).map { _ in Mark() } }

    /// No later report changes whether a request that was due before this time is left out.
    var decidedUntil: UInt64 {
        var known = UInt64.max
        for index in marks.indices { known = min(known, marks[index].time.load(ordering: .acquiring)) }
        return known - min(known, PauseWindows.leadNanos)
    }

    func note(pause: Range<UInt64>) {
        windows.withLock { $0.note(pause: pause) }
        guard pause.upperBound >= countsFrom.load(ordering: .relaxed) else { return }
        counts.withLock {
            $0.pauses += 1
            $0.longestNanos = max($0.longestNanos, pause.upperBound - pause.lowerBound)
        }
    }

    func noteKernelDelay(at time: UInt64) {
        if time >= countsFrom.load(ordering: .relaxed) { counts.withLock { $0.kernelDelays += 1 } }
    }

    func advance(probe: Int, to time: UInt64) { marks[probe].time.store(time, ordering: .releasing) }
}
