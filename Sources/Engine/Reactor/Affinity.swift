import CShims
import Glibc
import Synchronization

/// A processor as the kernel numbers it.
package struct CPU: Hashable, Comparable, Sendable {
    /// The kernel's number.
    package var number: Int

    /// A processor by number.
    package init(number: Int) { self.number = number }

    /// By number.
    package static func < (left: CPU, right: CPU) -> Bool { left.number < right.number }

    /// The NUMA node whose memory is near; 0 on machines without NUMA.
    package var numaNode: Int { Self.numaNodes[number] ?? 0 }

    /// By the CPU's number.
    static let numaNodes: [Int: Int] = {
        var found = unsafe glob_t()
        defer { unsafe globfree(&found) }
        _ = unsafe glob("/sys/devices/system/cpu/cpu[0-9]*/node[0-9]*", 0, nil, &found)
        var nodes: [Int: Int] = [:]
        for index in unsafe 0..<Int(found.gl_pathc) {
            guard let path = unsafe found.gl_pathv[index] else { continue }
            let numbers = unsafe String(cString: path).split { !$0.isNumber }.compactMap { Int($0) }
            nodes[numbers[0]] = numbers[1]
        }
        return nodes
    }()
}

/// Which processors this process may use, binding a thread to one, and who runs there first.
package enum Affinity {
    /// The processors in the calling thread's affinity mask (taskset, cgroup cpusets), in order.
    package static func allowedCPUs() -> [CPU] { allowedCPUs(ofThread: 0) ?? [] }

    /// The same for the thread with that ID; nil if it has ended.
    package static func allowedCPUs(ofThread thread: Int32) -> [CPU]? {
        var numbers = [Int32](repeating: 0, count: Int(coronet_cpu_limit()))
        let count = unsafe coronet_get_affinity(thread, &numbers)
        return count < 0 ? nil : numbers.prefix(Int(count)).map { CPU(number: Int($0)) }
    }

    /// The processors that a thread can be pinned to: the online ones of the cpuset. Isolated CPUs are among them, although no
    /// inherited affinity mask has them. The kernel tells by trimming a full mask, on a thread started for that.
    package static func pinnableCPUs() -> [CPU] {
        let found = CPUBox()
        do {
            try PinnedThread(name: "cpu-probe") {
                // If this is refused, the inherited mask is the answer.
                _ = allowThisThread(on: (0..<Int(coronet_cpu_limit())).map { CPU(number: $0) })
                found.cpus.withLock { $0 = allowedCPUs() }
            }.join()
        } catch {
            return allowedCPUs()
        }
        return found.cpus.withLock { $0 }
    }

    private final class CPUBox: Sendable {
        let cpus = Mutex<[CPU]>([])
    }

    /// Sets the calling thread's affinity mask. Whether it worked.
    package static func allowThisThread(on cpus: [CPU]) -> Bool { allow(thread: 0, on: cpus) }

    /// Sets the affinity mask of the thread with that ID. Whether it worked.
    package static func allow(thread: Int32, on cpus: [CPU]) -> Bool {
        // A filter of system calls may end the process even for a call that changes nothing.
        if allowedCPUs(ofThread: thread) == cpus { return true }
        let numbers = cpus.map { Int32($0.number) }
        return unsafe coronet_set_affinity(thread, numbers, numbers.count) == 0
    }

    /// Binds the calling thread. 0, or an errno value: EINVAL if the processor is absent or forbidden.
    @discardableResult
    package static func pinThisThread(to cpu: CPU) -> Int32 {
        coronet_pin_this_thread(Int32(cpu.number))
    }

    /// Asks for turns of a tenth of a millisecond, the shortest that the scheduler gives, where the usual ones have three.
    ///
    /// A core that shares its processor with others (with the workers that write its files, above all) is so let in
    /// sooner, and what runs gives way sooner, at the price of more switches while there is something to share. The share
    /// itself stays. Linux 6.12 and newer; others pass it over.
    package static func shortenSliceOfThisThread() {
        _ = coronet_set_slice(100_000)
    }

    /// Has the calling thread run before everything that the scheduler shares a processor between (`SCHED_FIFO`, the lowest
    /// priority of that kind). Threads that it makes, the workers of a ring among them, share as usual.
    /// - Returns: 0, or an errno value: EPERM without `CAP_SYS_NICE` and with `ulimit -r 0`.
    package static func runThisThreadFirst() -> Int32 {
        setPolicyOfThisThread(SCHED_FIFO, priority: 1)
    }

    /// Has the calling thread run even before those that have called `runThisThreadFirst`.
    /// - Returns: 0, or an errno value.
    package static func runThisThreadBeforeCores() -> Int32 {
        setPolicyOfThisThread(SCHED_FIFO, priority: 2)
    }

    /// Takes `runThisThreadFirst` back: short turns, as after `shortenSliceOfThisThread`.
    package static func shareProcessorOfThisThread() {
        _ = setPolicyOfThisThread(SCHED_OTHER, priority: 0)
        shortenSliceOfThisThread()
    }

    /// Nanoseconds that the calling thread has been ready to run while others had its processor; 0 where the kernel does not
    /// count them.
    package static var waitedNanosOfThisThread: UInt64 {
        let file = unsafe open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return 0 }
        defer { close(file) }
        // Time on a processor, time ready for one, turns: a core asks often, so nothing is allocated for it.
        var text = InlineArray<96, UInt8>(repeating: 0)
        var span = text.mutableSpan
        let count = unsafe span.withUnsafeMutableBytes { unsafe read(file, $0.baseAddress, $0.count) }
        return secondNumber(of: text.span.extracting(first: max(0, count)))
    }

    private static func secondNumber(of text: Span<UInt8>) -> UInt64 {
        var (index, number) = (0, UInt64(0))
        while index < text.count, text[index] != UInt8(ascii: " ") { index += 1 }
        index += 1
        while index < text.count, text[index] >= UInt8(ascii: "0"), text[index] <= UInt8(ascii: "9") {
            number = number &* 10 &+ UInt64(text[index] - UInt8(ascii: "0"))
            index += 1
        }
        return number
    }

    private static func setPolicyOfThisThread(_ policy: Int32, priority: Int32) -> Int32 {
        // SCHED_RESET_ON_FORK, which the C library shows only under GNU extensions.
        let forThisThreadOnly: Int32 = 0x4000_0000
        var parameters = sched_param(sched_priority: priority)
        return unsafe sched_setscheduler(0, policy | forThisThreadOnly, &parameters) == 0 ? 0 : errno
    }
}
