/// What a ring knows about one socket: 40 bytes in a dense array, found by slot.
///
///      0           8          16   20       24      28      32      34          40
///      | unsent    | its size | fd | gen/24 | next  | prev  | flags | counts    |
///
/// `next` and `previous` link the sockets that wait for a receive buffer.
@safe
struct SocketEntry {
    struct Flags: OptionSet {
        let rawValue: UInt16
        /// The slot holds a socket.
        static let open = Flags(rawValue: 1 << 0)
        /// The loop wants bytes.
        static let receiveWanted = Flags(rawValue: 1 << 1)
        /// The kernel holds a multishot receive; its last completion has not been seen.
        static let receiveArmed = Flags(rawValue: 1 << 2)
        /// A cancellation of that receive is on its way.
        static let receiveCancelling = Flags(rawValue: 1 << 3)
        /// Waits in the starved list for a buffer.
        static let starved = Flags(rawValue: 1 << 4)
        /// The kernel holds a send; its completion has not been seen.
        static let sending = Flags(rawValue: 1 << 5)
        /// The loop has closed the socket: no more events but `.closed`.
        static let closing = Flags(rawValue: 1 << 6)
        /// The kernel holds the close.
        static let closeQueued = Flags(rawValue: 1 << 7)
        /// The kernel holds a connect; `unsent` is its address.
        static let connecting = Flags(rawValue: 1 << 8)
        /// The send in flight reports only that it failed.
        static let silent = Flags(rawValue: 1 << 9)
        /// Its bytes pass through a `SecureChannel`.
        static let secure = Flags(rawValue: 1 << 10)
        /// It is in the ring's table of registered descriptors.
        static let registered = Flags(rawValue: 1 << 11)
        /// The kernel holds a zero-copy submission of the send in flight.
        static let zeroCopy = Flags(rawValue: 1 << 12)
        /// The send in flight is in `gatheredSends`.
        static let gathered = Flags(rawValue: 1 << 13)
        /// Its latest receive is not multishot.
        static let singleShot = Flags(rawValue: 1 << 14)
    }

    /// The first byte not yet sent, while a send is in flight. Borrowed from the loop until the send ends.
    var unsent: UnsafeRawPointer?
    var unsentCount: Int
    var descriptor: Int32
    /// 24 bits, never 0: it travels in `user_data`.
    var generation: UInt32
    var next: UInt32
    var previous: UInt32
    var flags: Flags
    /// Sends before it was registered.
    var sendCount: UInt8 = 0
    /// So many of the next receives are single-shot.
    var singleReceives: UInt8 = 0

    /// The end of a list.
    static var end: UInt32 { .max }
}

/// The slots that hold no socket: one bit each.
struct FreeSlots {
    private var words: [UInt64] = []
    /// No word before this one has a bit.
    private var first = 0

    mutating func insert(_ slot: UInt32) {
        let word = Int(slot >> 6)
        while words.count <= word { words.append(0) }
        words[word] |= 1 << UInt64(slot & 63)
        first = min(first, word)
    }

    /// Takes the lowest; nil if there is none.
    mutating func takeLowest() -> UInt32? {
        while first < words.count, words[first] == 0 { first += 1 }
        guard first < words.count else { return nil }
        let bit = words[first].trailingZeroBitCount
        words[first] &= words[first] - 1
        return UInt32(first << 6 + bit)
    }
}

/// The sockets of one ring. Grows by doubling; of the free slots the lowest is used first, so that after a burst the
/// high ones stay free, and whoever keeps something for each slot can give that up.
@safe
struct SocketTable: ~Copyable {
    // Unsafe because entries are reached by slot from every completion: a bounds check and no reference counting.
    private var storage: UnsafeMutablePointer<SocketEntry>
    private var capacity: UInt32
    /// Slots that have ever been used.
    private(set) var count: UInt32 = 0
    private var freeSlots = FreeSlots()
    /// Slots that hold a socket.
    private(set) var openCount = 0
    private var firstStarved = SocketEntry.end
    private var lastStarved = SocketEntry.end
    /// Sockets that wait for a receive buffer.
    private(set) var starvedCount = 0

    init() {
        precondition(MemoryLayout<SocketEntry>.stride == 40, "an entry is forty bytes")
        capacity = 64
        unsafe storage = .allocate(capacity: Int(capacity))
    }

    deinit { unsafe storage.deallocate() }

    subscript(slot: UInt32) -> SocketEntry {
        @inline(__always)
        get {
            precondition(slot < count, "a slot beyond the socket table")
            return unsafe storage[Int(slot)]
        }
        @inline(__always)
        _modify {
            precondition(slot < count, "a slot beyond the socket table")
            yield unsafe &storage[Int(slot)]
        }
    }

    /// Whether `slot` holds the socket of this generation.
    @inline(__always)
    func holds(slot: UInt32, generation: UInt32) -> Bool {
        guard slot < count else { return false }
        let entry = unsafe storage + Int(slot)
        return unsafe entry.pointee.generation == generation && entry.pointee.flags.contains(.open)
    }

    /// Gives a descriptor a slot.
    mutating func insert(_ descriptor: Int32) -> SocketID {
        let slot: UInt32
        if let free = freeSlots.takeLowest() {
            slot = free
        } else {
            if count == capacity { grow() }
            slot = count
            count += 1
            unsafe (storage + Int(slot)).initialize(
                to: SocketEntry(
                    unsent: nil, unsentCount: 0, descriptor: -1, generation: 1, next: SocketEntry.end,
                    previous: SocketEntry.end, flags: []))
        }
        self[slot].descriptor = descriptor
        self[slot].flags = .open
        self[slot].sendCount = 0
        self[slot].singleReceives = 0
        self[slot].next = SocketEntry.end
        self[slot].previous = SocketEntry.end
        openCount += 1
        return SocketID(slot: slot, generation: self[slot].generation)
    }

    /// Takes a slot for good, without a socket in it.
    mutating func reserve() -> SocketID {
        let socket = insert(-1)
        self[socket.slot].flags = []
        openCount -= 1
        return socket
    }

    /// Frees a slot. Its next user has another generation, so that late completions of this one are told apart.
    mutating func remove(slot: UInt32) {
        precondition(self[slot].flags.contains(.open), "a socket is removed once")
        precondition(!self[slot].flags.contains(.starved), "a starved socket is still in a list")
        self[slot].flags = []
        self[slot].descriptor = -1
        self[slot].generation = nextGeneration(self[slot].generation)
        freeSlots.insert(slot)
        openCount -= 1
    }

    private mutating func grow() {
        let wider = capacity * 2
        let moved = UnsafeMutablePointer<SocketEntry>.allocate(capacity: Int(wider))
        unsafe moved.moveInitialize(from: storage, count: Int(count))
        unsafe storage.deallocate()
        unsafe storage = moved
        capacity = wider
    }

    // MARK: the starved list, first come first served

    mutating func appendStarved(slot: UInt32) {
        self[slot].flags.insert(.starved)
        self[slot].next = SocketEntry.end
        self[slot].previous = lastStarved
        if lastStarved == SocketEntry.end { firstStarved = slot } else { self[lastStarved].next = slot }
        lastStarved = slot
        starvedCount += 1
    }

    mutating func removeStarved(slot: UInt32) {
        let (next, previous) = (self[slot].next, self[slot].previous)
        if previous == SocketEntry.end { firstStarved = next } else { self[previous].next = next }
        if next == SocketEntry.end { lastStarved = previous } else { self[next].previous = previous }
        self[slot].flags.remove(.starved)
        self[slot].next = SocketEntry.end
        self[slot].previous = SocketEntry.end
        starvedCount -= 1
    }

    mutating func popStarved() -> UInt32? {
        let slot = firstStarved
        guard slot != SocketEntry.end else { return nil }
        removeStarved(slot: slot)
        return slot
    }
}

/// Counts a 24-bit generation up, leaving out 0.
@inline(__always)
package func nextGeneration(_ generation: UInt32) -> UInt32 {
    let next = (generation &+ 1) & 0xFF_FFFF
    return next == 0 ? 1 : next
}
