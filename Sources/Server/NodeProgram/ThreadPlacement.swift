import CShims
import Configuration
import Glibc
import Logging
import Reactor
import Service
import Synchronization

/// Decides where each of a node's threads runs, puts it there, and checks that it stays. Shared by all threads.
///
/// Without `cpu-pinning` it makes no system call that sets anything, since a service's filter may end the process for one.
final class ThreadPlacement: Sendable {
    private struct Place {
        let name: String
        let cpus: [CPU]
        /// Where the log has last said that the thread is.
        var reported: [CPU]?
    }

    /// Where every thread but the cores and their page feeders runs: on the CPUs that no core has. Where there are none, on any.
    let workerCPUs: [CPU]
    private let coreCPUs: [CPU]
    /// Those that the process began with.
    private let allowed: [CPU]
    private let coresMayMove: Bool
    private let settings: Settings
    private let logger: Logger
    /// By thread ID; a thread without an entry is a worker.
    private let places = Mutex<[Int32: Place]>([:])

    /// - Parameter coresMayMove: whether a core is held to its NUMA node instead of one CPU.
    init(coreCPUs: [CPU], coresMayMove: Bool, _ settings: Settings, _ logger: Logger) {
        (self.coreCPUs, self.coresMayMove, self.settings, self.logger) = (
            coreCPUs, coresMayMove, settings, logger
        )
        allowed = Affinity.allowedCPUs()
        let others = allowed.filter { !coreCPUs.contains($0) }
        workerCPUs = others.isEmpty || !settings.cpuPinning ? allowed : others
    }

    /// Moves the threads that exist, and so all that they start, to the workers' CPUs. Call it before the cores start.
    func placeWorkers() {
        guard workerCPUs != allowed else { return }
        // The C library allows eight heaps for each CPU in a thread's mask. Cores must not share heaps because that has shrunk.
        _ = mallopt(M_ARENA_TEST, Int32(8 * Set(allowed + coreCPUs).count))
        guard place("the main thread", on: workerCPUs) else { return }
        // It fails only for a thread that has ended meanwhile.
        for thread in Self.threads { _ = Affinity.allow(thread: thread, on: workerCPUs) }
    }

    /// Gives the calling thread the CPUs, the memory and the time slice of a core. Call it before it touches its memory.
    func placeCore(_ index: Int) throws(CoreFailure) {
        let cpu = coreCPUs[index]
        if settings.realtime == .yes {
            // Only to know that it may: it does so once it has been seen to rest.
            let refusal = Affinity.runThisThreadFirst()
            guard refusal == 0 else { throw .notRealtime(errno: refusal) }
            Affinity.shareProcessorOfThisThread()
        } else if settings.cpuPinning || settings.realtime != .no {
            Affinity.shortenSliceOfThisThread()
        }
        guard settings.cpuPinning else { return }
        // It begins on its own CPU in any case, since the kernel does not spread threads over isolated ones.
        let refusal = Affinity.pinThisThread(to: cpu)
        guard refusal == 0 else { throw .notBound(cpu, errno: refusal) }
        place("core \(index)", on: coresMayMove ? coreCPUs.filter { $0.numaNode == cpu.numaNode } : [cpu])
        let failure = settings.numa ? ThreadMemory.prefer(nodeOf: cpu) : 0
        if failure != 0, index == 0 {
            let reason = failure == ELIBACC ? "libnuma is not installed" : errorName(failure)
            logger.notice(
                "cannot set a NUMA policy: \(reason); memory lies on the NUMA node of the thread that touches it first"
            )
        }
    }

    /// Places the calling thread, which prepares a core's huge pages. It stays on the core's NUMA node, because a page lies where it
    /// is first touched if the system refuses a policy.
    func placePageFeeder(ofCore index: Int) {
        guard settings.cpuPinning else { return }
        let node = coreCPUs[index].numaNode
        let near = workerCPUs.filter { $0.numaNode == node }
        place(
            "the page thread of core \(index)",
            on: near.isEmpty ? coreCPUs.filter { $0.numaNode == node } : near)
    }

    /// Takes back the CPUs that threads have gained: before Linux 6.2, a change to any cpuset above the process resets their masks.
    /// Any other change is somebody's decision, and is only logged.
    func review() {
        guard settings.cpuPinning else { return }
        let repairedCount = Self.threads.count { thread in places.withLock { repair(thread, &$0[thread]) } }
        if repairedCount > 0 {
            logger.notice("the system had unpinned \(repairedCount) threads; they are back on their CPUs")
        }
    }

    /// Whether the thread had to be put back.
    private func repair(_ thread: Int32, _ place: inout Place?) -> Bool {
        let wanted = place?.cpus ?? workerCPUs
        guard let found = Affinity.allowedCPUs(ofThread: thread), found != place?.reported ?? wanted else {
            return false
        }
        // Cores that were not asked to stay on one CPU keep those that somebody adds.
        let isUnpinned =
            Set(found).isStrictSuperset(of: wanted) && (!coresMayMove || found.allSatisfy(allowed.contains))
        let isRepaired = isUnpinned && Affinity.allow(thread: thread, on: wanted)
        place?.reported = isRepaired ? nil : found
        if let name = place?.name, !isRepaired {
            logger.notice("\(name) now runs on CPU \(Self.text(found)); it began on \(Self.text(wanted))")
        }
        return isRepaired
    }

    /// Whether the calling thread is now on `cpus`.
    @discardableResult
    private func place(_ name: String, on cpus: [CPU]) -> Bool {
        // Under the lock, so that `review` never takes the thread for a worker that has strayed.
        let failure = places.withLock { places in
            let failure = Affinity.allowThisThread(on: cpus) ? 0 : errno
            places[coronet_thread_id()] = Place(name: name, cpus: Affinity.allowedCPUs())
            return failure
        }
        if failure != 0 {
            logger.notice("cannot move \(name) to CPU \(Self.text(cpus)): \(errorName(failure))")
        }
        return failure == 0
    }

    private static var threads: [Int32] {
        KernelFiles(root: "/").match("/proc/self/task/*").compactMap {
            $0.split(separator: "/").last.flatMap { Int32($0) }
        }
    }

    private static func text(_ cpus: [CPU]) -> String { CPUList.text(cpus.map(\.number)) }
}
