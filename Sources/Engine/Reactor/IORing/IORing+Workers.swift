import CShims
import Glibc

extension IORing {
    /// Has the kernel's workers of this ring run on these CPUs. They sync files, make room in them, and write where a write would
    /// wait. As they come they are bound to the same CPU as the ring's thread, and take it away for milliseconds at a time: beside it
    /// a node that syncs before each reply does a fifth more, and its slowest hundredth waits half as long.
    /// - Returns: 0, or an errno value.
    package func placeWorkers(on cpus: [CPU]) -> Int32 {
        if let epoll {
            epoll.workers.cpus = cpus
            return 0
        }
        var set = cpu_set_t()
        unsafe withUnsafeMutableBytes(of: &set) { bytes in
            for cpu in cpus where cpu.number < bytes.count * 8 {
                unsafe bytes[cpu.number >> 3] |= 1 << UInt8(cpu.number & 7)
            }
        }
        return
            -(unsafe coronet_place_workers(queues.ring.ring_fd, &set, UInt32(MemoryLayout<cpu_set_t>.size)))
    }
}
