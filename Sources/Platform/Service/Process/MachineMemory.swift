import Glibc

/// The machine's memory.
package enum MachineMemory {
    /// Bytes of RAM.
    package static var bytes: UInt64 {
        let pages = sysconf(Int32(_SC_PHYS_PAGES))
        let size = sysconf(Int32(_SC_PAGESIZE))
        return pages > 0 && size > 0 ? UInt64(pages) * UInt64(size) : 0
    }
}
