import Glibc
import Reactor
import Synchronization

/// Notices when this machine stands still: a real-time thread on each CPU sleeps again and again, and sees how late it wakes.
/// Lives on the main thread.
///
/// A thread is late because its timer came late, or because it then had to wait for its CPU. Only the first is a pause: the
/// hypervisor or the firmware had the CPU. The second can be a server that stays long in the kernel, and the scheduler counts it.
final class PauseProbe {
    private static var sleepMicros: UInt32 { 400 }
    /// A sleep that takes longer is a pause.
    private static var lateNanos: UInt64 { 700_000 }
    /// The scheduler's count costs three system calls, so it is read only after so many sleeps, and after a late one.
    private static var sleepsPerCount: Int { 16 }

    private final class Control: Sendable {
        let started = Atomic<Int>(0)
        let refusal = Atomic<Int32>(0)
        let isStopped = Atomic<Bool>(false)
    }

    private final class Handle {
        var thread: PinnedThread?

        init(_ thread: consuming PinnedThread) { self.thread = consume thread }
    }

    let log: PauseLog
    private let control = Control()
    private var handles: [Handle] = []

    private init(probeCount: Int) { log = PauseLog(probeCount: probeCount) }

    /// Throws why pauses cannot be told.
    static func start(on cpus: [Int]) throws(OptionError) -> PauseProbe {
        guard !cpus.isEmpty else { throw OptionError("--probe-cpus is none") }
        let probe = PauseProbe(probeCount: cpus.count)
        let (log, control) = (probe.log, probe.control)
        for (number, cpu) in cpus.enumerated() {
            do throws(PinnedThread.Failure) {
                let thread = try PinnedThread(name: "probe-\(cpu)", cpu: CPU(number: cpu)) {
                    watch(as: number, log, control)
                }
                probe.handles.append(Handle(thread))
            } catch {
                probe.stop()
                throw OptionError(error.description)
            }
        }
        // The main thread has nothing else to do, and each probe reports within microseconds of its start.
        while control.started.load(ordering: .acquiring) < cpus.count { usleep(sleepMicros) }
        let refusal = control.refusal.load(ordering: .relaxed)
        guard refusal != 0 else { return probe }
        probe.stop()
        throw OptionError(
            "the probe needs real-time priority (\(errorName(refusal))): run as root, or with CAP_SYS_NICE or ulimit -r 2"
        )
    }

    /// Afterwards the log decides about every request.
    func stop() {
        control.isStopped.store(true, ordering: .relaxed)
        for handle in handles { handle.thread.take()?.join() }
    }

    private static func watch(as number: Int, _ log: PauseLog, _ control: Control) {
        defer { log.advance(probe: number, to: .max) }
        let refusal = Affinity.runThisThreadBeforeCores()
        if refusal != 0 { control.refusal.store(refusal, ordering: .relaxed) }
        control.started.add(1, ordering: .releasing)
        var (waited, sleeps) = (Affinity.waitedNanosOfThisThread, 0)
        var from = SystemClock.monotonic.nanoseconds
        while refusal == 0, !control.isStopped.load(ordering: .relaxed) {
            // The sleep is the measurement.
            usleep(sleepMicros)
            let now = SystemClock.monotonic.nanoseconds
            let isLate = now - from > lateNanos
            sleeps += 1
            if isLate || sleeps % sleepsPerCount == 0 {
                let total = Affinity.waitedNanosOfThisThread
                let delay = min(total - min(total, waited), now - from)
                waited = max(waited, total)
                if now - from - delay > lateNanos {
                    log.note(pause: from..<now - delay)
                } else if isLate {
                    log.noteKernelDelay(at: now)
                }
            }
            log.advance(probe: number, to: now)
            from = now
        }
    }
}
