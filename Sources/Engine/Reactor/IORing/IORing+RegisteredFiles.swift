import CShims
import Glibc

// A send on a registered descriptor saves the kernel a lookup in the process's descriptor table and two atomic operations.
//
// - The socket keeps its ordinary descriptor, for its addresses, its options and the multishot receive, which looks it up once.
// - Its index in the ring's file table is its index in `sockets`. Sockets beyond the table use the ordinary descriptor.
// - Registering and removing cost a system call each, so a socket is registered only after some sends.
// - Both happen synchronously while no send is queued, so no send can reach another socket that gets the same index.
extension IORing {
    /// Entries of the file table, at 8 bytes of kernel memory each.
    private static var registeredFilesMax: UInt32 { 16_384 }
    static var sendsBeforeRegistering: UInt8 { 64 }

    /// Returns whether the kernel made the table.
    mutating func makeFileTable() -> Bool {
        // The kernel refuses a table larger than the open file limit, and liburing would then raise that limit.
        let count = UInt32(clamping: min(Int(Self.registeredFilesMax), Int(getdtablesize())))
        var ring = unsafe queues.ring
        guard unsafe io_uring_register_files_sparse(&ring, count) == 0 else { return false }
        fileTableSize = count
        return true
    }

    /// Counts a send that is about to be queued.
    @inline(__always)
    mutating func registerIfBusy(_ index: UInt32) {
        guard index < fileTableSize, !sockets[index].flags.contains(.registered) else { return }
        // The count wraps, so a refused registration is tried again later.
        sockets[index].sendCount &+= 1
        if sockets[index].sendCount == Self.sendsBeforeRegistering { registerFile(index) }
    }

    /// Points a prepared send at the socket's registered descriptor, if it has one.
    @inline(__always)
    mutating func useRegisteredFile(_ index: UInt32, in entry: UnsafeMutablePointer<io_uring_sqe>) {
        guard sockets[index].flags.contains(.registered) else { return }
        unsafe entry.pointee.fd = Int32(truncatingIfNeeded: index)
        unsafe entry.pointee.flags |= UInt8(coronet_submit_fixed_file)
    }

    @inline(never)
    private mutating func registerFile(_ index: UInt32) {
        guard setFile(index, to: sockets[index].descriptor) else { return }
        sockets[index].flags.insert(.registered)
        counters.registeredSockets += 1
    }

    /// Drops the table's reference to a socket that is about to be closed.
    mutating func unregisterFile(_ index: UInt32) {
        sockets[index].flags.remove(.registered)
        counters.registeredSockets -= 1
        // If the reference stays, until the entry is next set, the peer must still see the connection end.
        if !setFile(index, to: -1) { _ = Glibc.shutdown(sockets[index].descriptor, Int32(SHUT_RDWR)) }
    }

    mutating func setFile(_ index: UInt32, to descriptor: Int32) -> Bool {
        var ring = unsafe queues.ring
        var descriptor = descriptor
        return unsafe io_uring_register_files_update(&ring, index, &descriptor, 1) == 1
    }
}
