import CShims
import Glibc

/// Where the memory of a pinned thread comes from, outside its shard: its ring, its buffers and its `malloc` heap.
package enum ThreadMemory {
    /// glibc reserves each thread's heap with this size and alignment.
    private static var heapBytes: Int { 64 << 20 }

    /// Takes the calling thread's memory from the NUMA node of `cpu` while that node has any. This overrides an inherited policy.
    /// - Returns: 0, or an errno value, as under a container's filter. Pages then lie where they are first touched.
    package static func prefer(nodeOf cpu: CPU) -> Int32 {
        guard Set(CPU.numaNodes.values).count > 1 else { return 0 }
        let refusal = coronet_prefer_node_for_this_thread(Int32(cpu.numaNode))
        guard refusal == 0 else { return refusal }
        // The heap needs a policy of its own: other cores are the first to touch some of its pages, when they fill this core's
        // messages, and it may have belonged to a thread that has ended. A block of this size comes from the thread's own heap.
        guard let block = unsafe malloc(4096) else { return ENOMEM }
        defer { unsafe free(block) }
        let heap = unsafe UnsafeMutableRawPointer(bitPattern: Int(bitPattern: block) & ~(heapBytes - 1))
        // It fails where the C library has given the thread no heap of its own.
        _ = unsafe coronet_prefer_node(heap, heapBytes, Int32(cpu.numaNode), 1)
        return 0
    }
}
