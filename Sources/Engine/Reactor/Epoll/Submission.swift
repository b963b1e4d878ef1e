import CShims
import Glibc

/// A copy of a submission queue entry. The memory it points to is lent until its completion.
struct Submission: Sendable {
    let opcode: UInt32
    let descriptor: Int32
    let token: UInt64
    /// The entry's `addr`, `len` and `off`. Some operations keep other arguments in them; see io_uring_enter(2).
    let address: UInt64
    let length: Int
    let offset: Int64
    /// The flags of the operation's system call.
    let callFlags: Int32
    /// Only a failure produces a completion.
    let skipsSuccess: Bool
    /// Must not run on the submitting thread.
    let isAsync: Bool
    /// A receive that goes on after its first bytes.
    let isMultishot: Bool
    /// Progress of a send.
    var sentBytes = 0

    init(_ entry: UnsafeMutablePointer<io_uring_sqe>) {
        opcode = unsafe UInt32(entry.pointee.opcode)
        descriptor = unsafe entry.pointee.fd
        token = unsafe entry.pointee.user_data
        address = unsafe entry.pointee.addr
        length = unsafe Int(entry.pointee.len)
        offset = unsafe Int64(bitPattern: entry.pointee.off)
        callFlags = unsafe Int32(bitPattern: entry.pointee.open_flags)
        let flags = unsafe entry.pointee.flags
        skipsSuccess = flags & UInt8(coronet_submit_skip_success) != 0
        isMultishot = unsafe UInt32(entry.pointee.ioprio) & IORING_RECV_MULTISHOT != 0
        isAsync = flags & UInt8(coronet_submit_async) != 0
    }

    /// `address` as a pointer, past the bytes already sent.
    var memory: UnsafeMutableRawPointer? {
        unsafe UnsafeMutableRawPointer(bitPattern: UInt(address) + UInt(sentBytes))
    }
}

/// A system call's result as a completion reports it: the value, or a negative errno.
func completionResult(_ value: some BinaryInteger) -> Int32 { value < 0 ? -errno : Int32(value) }
