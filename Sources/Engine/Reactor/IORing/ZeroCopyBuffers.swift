import CShims
import Glibc

/// The send buffers that are registered with one ring for zero-copy sends. Lives on one core, shared by the ring and the owner of
/// the buffers, and must not register or trim once the ring is gone.
///
/// The NIC reads such a buffer until the peer has acknowledged its bytes, which is later than `.sent` or `.closed`. The owner
/// must neither change nor free it while `isInUse`.
///
/// A registration pins pages, not addresses: after a buffer was freed or reallocated, a send through its old registration would
/// transmit old bytes. So the owner says with each `offer` whether the memory is still the same.
@safe
package final class ZeroCopyBuffers {
    struct Region {
        /// 0 for a free region.
        var address: UInt = 0
        var byteCount = 0
        /// Completions that the kernel still owes: a result and a notification for each send.
        var pendingCount = 0
        /// Who sends from it, or did last.
        var socket = SocketID.none
        /// The value of `offerCount` when it was last offered.
        var lastOffer: UInt64 = 0
    }

    /// A ring has one table of registered buffers. The entries below this index are for file writes.
    static let firstIndex = 64
    static let countMax = 256
    private static let bytesMaxPerRing = 32 << 20

    // Unsafe: liburing's account of the ring, for registrations.
    private var ring: io_uring
    private let bytesMax: Int
    /// Notifications say whether the kernel copied after all.
    let reportsCopies: Bool
    private(set) var regions = [Region](repeating: Region(), count: countMax)
    private var byAddress: [UInt: Int] = [:]
    private var offered: Int?
    private var offerCount: UInt64 = 0
    private var offerCountAtTrim: UInt64 = 0
    /// The kernel has refused a registration since the last `trim`.
    private var isRefused = false
    /// Bytes that are registered now.
    package private(set) var registeredBytes = 0
    /// How often a buffer has ceased to be in use.
    package private(set) var releaseCount: UInt64 = 0

    /// How much each of `ringCount` rings may register. Half of the locked-memory limit is left to queues and snapshots.
    package static func budget(ringCount: Int) -> Int {
        var limit = rlimit()
        let isKnown = unsafe getrlimit(__rlimit_resource_t(__RLIMIT_MEMLOCK.rawValue), &limit) == 0
        guard isKnown, !MachineFacts.mayLockAnyMemory else { return bytesMaxPerRing }
        return min(bytesMaxPerRing, Int(clamping: limit.rlim_cur) / 2 / ringCount)
    }

    /// Nil if the kernel lacks zero-copy sends or refuses the table.
    init?(_ ring: io_uring, bytesMax: Int, reportsCopies: Bool) {
        var ring = unsafe ring
        guard let probe = unsafe io_uring_get_probe_ring(&ring) else { return nil }
        defer { unsafe io_uring_free_probe(probe) }
        guard unsafe io_uring_opcode_supported(probe, Int32(IORING_OP_SEND_ZC.rawValue)) != 0,
            unsafe io_uring_register_buffers_sparse(&ring, UInt32(Self.firstIndex + Self.countMax)) == 0
        else { return nil }
        unsafe self.ring = ring
        self.bytesMax = bytesMax
        self.reportsCopies = reportsCopies
    }

    /// Prepares a zero-copy send from the start of `storage`. It must be the ring's next send, and be awaited.
    /// - Parameter isUnchanged: this memory was accepted before and has been neither freed nor reallocated since.
    /// - Returns: false if it cannot be registered now; the send then copies.
    package func offer(_ storage: UnsafeRawBufferPointer, isUnchanged: Bool) -> Bool {
        let address = UInt(bitPattern: storage.baseAddress)
        if !isUnchanged, let stale = byAddress[address] { unregister(stale) }
        offered = byAddress[address] ?? register(address, storage.count)
        guard let offered else { return false }
        precondition(regions[offered].pendingCount == 0, "a buffer was reused before the kernel released it")
        offerCount += 1
        regions[offered].lastOffer = offerCount
        return true
    }

    /// Whether the kernel may still read the buffer that starts at `address`.
    package func isInUse(_ address: UnsafeRawPointer?) -> Bool {
        byAddress[UInt(bitPattern: address)].map { regions[$0].pendingCount > 0 } ?? false
    }

    /// Unregisters the buffers that were not offered since the last call. Their owner may have freed them.
    func trim() {
        for index in regions.indices where isIdle(index) && regions[index].lastOffer <= offerCountAtTrim {
            unregister(index)
        }
        (offerCountAtTrim, isRefused) = (offerCount, false)
    }

    // MARK: Sends

    /// The region that was offered for a send of `bytes`, if any.
    func takeOffer(for bytes: UnsafeRawBufferPointer) -> Int? {
        guard let index = offered else { return nil }
        offered = nil
        let isInside =
            regions[index].address == UInt(bitPattern: bytes.baseAddress)
            && bytes.count <= regions[index].byteCount
        return isInside ? index : nil
    }

    func beginSend(from index: Int, on socket: SocketID) {
        regions[index].socket = socket
        regions[index].pendingCount += 2
    }

    /// The kernel has posted `count` of the completions it owed, or will never post them.
    func settle(_ index: Int, count: Int) {
        regions[index].pendingCount -= count
        if regions[index].pendingCount == 0 { releaseCount &+= 1 }
    }

    // MARK: Registering

    private func isIdle(_ index: Int) -> Bool {
        regions[index].address != 0 && regions[index].pendingCount == 0
    }

    private func register(_ address: UInt, _ byteCount: Int) -> Int? {
        guard !isRefused, byteCount <= bytesMax else { return nil }
        while registeredBytes + byteCount > bytesMax || byAddress.count == Self.countMax {
            let idle = regions.indices.lazy.filter(isIdle)
            guard let oldest = idle.min(by: { regions[$0].lastOffer < regions[$1].lastOffer }) else {
                return nil
            }
            unregister(oldest)
        }
        guard let index = regions.firstIndex(where: { $0.address == 0 }) else { return nil }
        guard update(index, address, byteCount) else {
            isRefused = true
            return nil
        }
        regions[index] = Region(address: address, byteCount: byteCount)
        byAddress[address] = index
        registeredBytes += byteCount
        return index
    }

    private func unregister(_ index: Int) {
        precondition(isIdle(index), "a buffer was freed before the kernel released it")
        // If this fails, the pages stay pinned until the entry is next set.
        _ = update(index, 0, 0)
        byAddress[regions[index].address] = nil
        registeredBytes -= regions[index].byteCount
        regions[index] = Region()
    }

    private func update(_ index: Int, _ address: UInt, _ byteCount: Int) -> Bool {
        var vector = unsafe iovec(iov_base: UnsafeMutableRawPointer(bitPattern: address), iov_len: byteCount)
        let entry = UInt32(Self.firstIndex + index)
        return unsafe io_uring_register_buffers_update_tag(&ring, entry, &vector, nil, 1) == 1
    }
}
