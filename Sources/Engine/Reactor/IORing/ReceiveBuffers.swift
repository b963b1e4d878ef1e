import BasicContainers
import CShims
import Glibc
import Synchronization

/// The receive buffers of one ring, and the ring through which the kernel takes them. Lives on one core.
///
/// The kernel picks a buffer when bytes arrive, not when a receive is armed: ten thousand idle connections share
/// what a handful of busy ones need. A buffer is in one of four places: with the kernel, in a completion that
/// has not been seen, on loan to the loop, or spare.
///
/// **The kernel is given few.** It takes them in turn, the one that has rested longest first, so with a thousand
/// every receive would write to memory that has left the processor's caches. It has its `allotment`, which grows by an
/// eighth when a socket finds no buffer, and shrinks to twice what one turn has taken at most; the spare ones lie on a
/// stack, and the memory of those that nobody needed for a round goes back. SET of 1 KiB over 50 connections takes 3 %
/// less CPU time so at pipeline 1, 11 % at 16.
///
///     ring:    | bufs[0] | bufs[1] | ... | bufs[count-1] |     16 bytes each; bytes 14-15 of bufs[0] hold the tail
///     memory:  | buffer 0 | buffer 1 | ... | extra buffers |   `size` bytes each
@safe
struct ReceiveBuffers: ~Copyable {
    /// Buffers in all: a power of two up to 32,768.
    let count: Int
    /// Bytes in one.
    let size: Int
    /// Buffers that the loop holds.
    private(set) var onLoan = 0
    /// Buffers that the kernel has, or that completions bring which have not been seen.
    private(set) var published = 0
    /// So many the kernel is to have.
    private(set) var allotment: Int
    /// The fewest that it has had since the last `trim`.
    private var publishedMin: Int
    /// Above 0 if the buffers that were taken since the last `trim` were three quarters full on average.
    private var bulk = 0
    /// The others, warm ones last; `coldCount` of them, at the bottom, have no memory behind them.
    private var spare = UniqueArray<UInt16>()
    private(set) var coldCount = 0
    /// The fewest spare ones since the last `trim`: so many were not needed.
    private var restedCount = 0
    /// Buffers from `count` on, which the kernel never gets, that are not on loan: one bit each.
    private var freeExtras = UInt32.max
    /// Whether `order` is kept, which receive bundles need.
    private(set) var tracksOrder = false
    /// For each buffer that the kernel has: its place in the ring, and the buffer published after it. The ring alone does not
    /// tell, because an entry can be reused before a late completion for it is read.
    private var order = UniqueArray<(place: UInt16, next: UInt16)>()
    private var lastPublished = 0

    // Unsafe because the kernel writes into `memory` and reads `ring`: both are mapped for the ring's life.
    // Every index is checked against `count`, every length against `size`.
    let memory: UnsafeMutableRawPointer
    private let memoryBytes: Int
    private let ring: UnsafeMutablePointer<io_uring_buf>
    private let ringBytes: Int
    private let sharedTail: UnsafeMutablePointer<Atomic<UInt16>>
    private var tail: UInt16 = 0
    private let mask: Int

    /// The only buffer group of a ring.
    static var group: UInt16 { 0 }
    private let allotmentMin: Int
    /// The smallest allotment, unless the ring is told otherwise.
    static var allotmentMin: Int { 64 }
    /// Buffers at most that lose their memory in one call: some hundred microseconds.
    private static var cooledMax: Int { 64 }

    private static var extraCount: Int { UInt32.bitWidth }

    /// Maps the memory; nothing is resident before the kernel has used it.
    init(count: Int, size: Int, allotmentMin: Int = Self.allotmentMin) throws(RingError) {
        precondition(
            count > 0 && count <= 32_768 && count & (count - 1) == 0, "a buffer ring holds a power of two")
        let memoryBytes = (count + Self.extraCount) * size
        let ringBytes = count * MemoryLayout<io_uring_buf>.stride
        guard let memory = unsafe coronet_reserve(memoryBytes), let ring = unsafe coronet_reserve(ringBytes)
        else {
            throw RingError.noMemory(bytes: memoryBytes + ringBytes, errno: errno)
        }
        // The kernel merges neighbouring mappings, so one huge page could hold the buffers of cores on two NUMA nodes.
        unsafe madvise(memory, memoryBytes, MADV_NOHUGEPAGE)
        unsafe madvise(ring, ringBytes, MADV_NOHUGEPAGE)
        self.count = count
        self.size = size
        mask = count - 1
        self.memoryBytes = memoryBytes
        self.ringBytes = ringBytes
        unsafe self.memory = memory
        unsafe self.ring = ring.bindMemory(to: io_uring_buf.self, capacity: count)
        unsafe sharedTail = (ring + 14).bindMemory(to: Atomic<UInt16>.self, capacity: 1)
        self.allotmentMin = min(count, allotmentMin)
        allotment = self.allotmentMin
        publishedMin = allotment
        spare.reserveCapacity(count - allotment)
        for index in (allotment..<count).reversed() { spare.append(UInt16(index)) }
        (coldCount, restedCount) = (spare.count, spare.count)
        for index in 0..<allotment { publish(index) }
        unsafe sharedTail.pointee.store(tail, ordering: .releasing)
    }

    deinit {
        unsafe munmap(memory, memoryBytes)
        unsafe munmap(ring, ringBytes)
    }

    /// Where the kernel finds the ring: the argument of the registration.
    var registration: io_uring_buf_reg {
        var registration = io_uring_buf_reg()
        registration.ring_addr = unsafe UInt64(UInt(bitPattern: ring))
        registration.ring_entries = UInt32(count)
        registration.bgid = Self.group
        return registration
    }

    /// A completion carried a buffer: it is the loop's until `giveBack`.
    @inline(__always)
    mutating func take(holding bytes: Int = 0) {
        bulk &+= 4 &* bytes &- 3 &* size
        onLoan &+= 1
        published &-= 1
        publishedMin = min(publishedMin, published)
    }

    /// Hands a buffer to the kernel again, or keeps it where the kernel has enough.
    @inline(__always)
    mutating func giveBack(_ buffer: BufferID) {
        guard Int(buffer.rawValue) < count else { return giveBackExtra(Int(buffer.rawValue) - count) }
        precondition(onLoan > 0, "a receive buffer is given back once")
        onLoan &-= 1
        guard published < allotment else { return spare.append(buffer.rawValue) }
        publish(Int(buffer.rawValue))
        unsafe sharedTail.pointee.store(tail, ordering: .releasing)
    }

    /// A buffer for bytes that do not come straight from the kernel; nil if all are on loan.
    mutating func lendExtra() -> BufferID? {
        guard freeExtras != 0 else { return nil }
        defer { freeExtras &= freeExtras - 1 }
        return BufferID(rawValue: UInt16(count + freeExtras.trailingZeroBitCount))
    }

    @inline(never)
    private mutating func giveBackExtra(_ index: Int) {
        precondition(index < Self.extraCount, "no such receive buffer")
        precondition(freeExtras & 1 << UInt32(index) == 0, "a receive buffer is given back once")
        freeExtras |= 1 << UInt32(index)
    }

    /// All of a buffer that is on loan, to be written to.
    func room(of buffer: BufferID) -> UnsafeMutableRawBufferPointer {
        precondition(Int(buffer.rawValue) < count &+ Self.extraCount, "no such receive buffer")
        return unsafe UnsafeMutableRawBufferPointer(start: memory + Int(buffer.rawValue) &* size, count: size)
    }

    /// A socket has found no buffer: the kernel gets more, as far as there are any. Large requests would fill any number and gain
    /// nothing, so their bytes wait in the sockets.
    mutating func grow() {
        guard bulk <= 0 || allotment < 2 * allotmentMin else { return }
        allotment = min(count, allotment + max(1, allotment / 8))
        while published < allotment, !spare.isEmpty {
            publish(Int(spare.removeLast()))
            restedCount = min(restedCount, spare.count)
            coldCount = min(coldCount, spare.count)
        }
        unsafe sharedTail.pointee.store(tail, ordering: .releasing)
    }

    /// Takes back what the kernel has not needed since the last call, as it comes, and gives memory of spare buffers that
    /// nobody has needed to the system.
    mutating func trim() {
        let taken = allotment - publishedMin
        allotment = max(allotmentMin, min(allotment, 2 * taken))
        (publishedMin, bulk) = (min(published, allotment), 0)
        let end = min(restedCount, coldCount + Self.cooledMax)
        if size % Int(getpagesize()) == 0 {
            while coldCount < end {
                unsafe madvise(memory + Int(spare[coldCount]) * size, size, MADV_DONTNEED)
                coldCount += 1
            }
        }
        restedCount = spare.count
    }

    private mutating func publish(_ index: Int) {
        published &+= 1
        // Field by field: the tail lies in the `resv` of entry 0, which must not be overwritten.
        let entry = unsafe ring + (Int(tail) & mask)
        unsafe entry.pointee.addr = UInt64(UInt(bitPattern: memory + index &* size))
        unsafe entry.pointee.len = UInt32(size)
        unsafe entry.pointee.bid = UInt16(index)
        if tracksOrder { noteOrder(of: index, place: Int(tail) & mask) }
        tail &+= 1
    }

    /// Starts to keep the order of the buffers. The kernel must not have taken any yet.
    mutating func trackOrder() {
        precondition(Int(tail) == published, "bundles are enabled before the first receive")
        tracksOrder = true
        for _ in 0..<count { order.append((0, 0)) }
        for index in 0..<published { noteOrder(of: index, place: index) }
    }

    @inline(never)
    private mutating func noteOrder(of index: Int, place: Int) {
        order[index].place = UInt16(place)
        order[lastPublished].next = UInt16(index)
        lastPublished = index
    }

    /// How many bytes of a bundle fit into `buffer`, and which buffer holds those that follow.
    func bundlePart(_ buffer: BufferID) -> (length: Int32, next: BufferID) {
        let (place, next) = order[Int(buffer.rawValue)]
        // The kernel may shorten an entry to the bytes that wait on a socket, and then leave it for a later receive.
        let entry = unsafe ring[Int(place)]
        return (entry.bid == buffer.rawValue ? Int32(entry.len) : Int32(size), BufferID(rawValue: next))
    }

    /// The bytes that the kernel wrote into a buffer.
    @_lifetime(borrow self)
    @inline(__always)
    func bytes(of buffer: BufferID, count bytes: Int) -> RawSpan {
        precondition(Int(buffer.rawValue) < count &+ Self.extraCount, "no such receive buffer")
        precondition(bytes >= 0 && bytes <= size, "more bytes than a receive buffer holds")
        let start = unsafe UnsafeRawPointer(memory + Int(buffer.rawValue) &* size)
        return unsafe _overrideLifetime(RawSpan(_unsafeStart: start, byteCount: bytes), borrowing: self)
    }
}
