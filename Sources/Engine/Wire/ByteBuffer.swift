import Glibc

/// Growable bytes with one owner.
///
/// Move-only: bytes are never copied behind the owner's back, and a buffer changes hands without reference
/// counting. Nothing is allocated before the first append. Growth doubles, so appending n bytes costs O(n).
///
///     base ─► ┌──────────────────┬──────────────┐
///             │ count bytes used │ room to grow │
///             └──────────────────┴──────────────┘ capacity
///
/// Each use of `unsafe` states why it holds. What they share:
/// `base` is nil exactly while `capacity` is 0, and `0 <= count <= capacity` always.
@usableFromInline @safe package struct ByteBuffer: ~Copyable {
    @usableFromInline var base: UnsafeMutableRawPointer?
    @usableFromInline var used: Int
    @usableFromInline var room: Int

    /// Bytes in use.
    @inlinable package var count: Int { used }

    /// Bytes there is room for before the next growth.
    @inlinable package var capacity: Int { room }

    /// An empty buffer that owns no memory.
    @inlinable package init() {
        unsafe base = nil
        used = 0
        room = 0
    }

    /// An empty buffer with room for `capacity` bytes.
    package init(capacity: Int) {
        self.init()
        reserve(capacity)
    }

    /// A node has the C library map blocks from this size on, and so give them back to the kernel when they are freed.
    @usableFromInline package static let mappedMin = 4 << 20

    /// An empty buffer with room for `capacity` bytes that begin at a multiple of `alignment`, a power of two. Where it
    /// grows beyond that room the alignment is lost.
    ///
    /// It is mapped: aligned blocks that come and go leave gaps in the C library's heap, which grows by tens of megabytes. For that it is
    /// made larger than it needs to be, in address space: nobody touches the rest.
    package init(capacity: Int, alignment: Int) {
        self.init()
        // madvise needs the start of a kernel page, which may be larger than 4 KiB.
        let alignment = alignment % 4096 == 0 ? max(alignment, Int(getpagesize())) : alignment
        var memory: UnsafeMutableRawPointer?
        let byteCount = max(capacity + Self.spareBytes, Self.mappedMin)
        // Safe: what it gives may be passed to realloc and free.
        guard unsafe posix_memalign(&memory, alignment, byteCount) == 0 else {
            preconditionFailure("out of memory: a buffer could not be made")
        }
        // Safe: the pages are ours. With transparent huge pages set to `always`, the untouched rest would otherwise be filled
        // by a huge page of the neighbouring buffer. Where the advice is refused there are no huge pages.
        let offset = Int(bitPattern: memory) % Int(getpagesize())
        _ = unsafe madvise(memory?.advanced(by: -offset), offset + byteCount, MADV_NOHUGEPAGE)
        // Safe: the block holds nothing yet, and these are whole pages of it. The C library has written its header before
        // the advice, which brings in a huge page if another core has just mapped the block beside it.
        let pages = byteCount - byteCount % Int(getpagesize())
        if offset == 0 { _ = unsafe madvise(memory, pages, MADV_DONTNEED) }
        unsafe base = memory
        room = Self.unmarked(capacity)
    }

    /// A buffer holding a copy of `bytes`.
    package init(_ bytes: RawSpan) {
        self.init()
        append(bytes)
    }

    deinit {
        // Safe: `base` came from realloc or is nil, and this buffer is its only owner.
        unsafe free(base)
    }

    /// Whether there are no bytes.
    @inlinable package var isEmpty: Bool { count == 0 }

    /// The bytes in use.
    @inlinable package var bytes: RawSpan {
        @_lifetime(borrow self)
        get {
            // Safe: [base, base + count) is initialised, and the span cannot outlive this borrow.
            let span = unsafe RawSpan(_unsafeBytes: UnsafeRawBufferPointer(start: base, count: count))
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }

    /// The bytes in use, to be changed in place.
    @inlinable package var mutableBytes: MutableRawSpan {
        @_lifetime(&self)
        mutating get {
            // Safe: as `bytes`, and the exclusive borrow of `self` keeps everyone else out.
            let span = unsafe MutableRawSpan(
                _unsafeBytes: UnsafeMutableRawBufferPointer(start: base, count: count))
            return unsafe _overrideLifetime(span, mutating: &self)
        }
    }

    /// The bytes in use by address, for the kernel. Holds until the next change of this buffer.
    @usableFromInline @unsafe package var unsafeBytes: UnsafeRawBufferPointer {
        unsafe UnsafeRawBufferPointer(start: base, count: count)
    }

    /// The address of the first byte; nil while nothing was ever appended. Holds until the next change.
    @unsafe package var baseAddress: UnsafeMutableRawPointer? { unsafe base }

    // MARK: Growing

    /// Makes room for `additional` bytes more.
    @inlinable package mutating func reserve(_ additional: Int) {
        if additional > capacity &- count { grow(by: additional) }
    }

    @usableFromInline @inline(never)
    mutating func grow(by additional: Int) {
        precondition(additional >= 0, "a buffer cannot grow by a negative number of bytes")
        let (needed, overflow) = count.addingReportingOverflow(additional)
        precondition(!overflow, "a buffer cannot be larger than the address space")
        resize(to: max(needed, min(capacity, Int.max / 2) * 2, 64))
    }

    /// Makes the capacity this, or one more.
    package mutating func resize(to newCapacity: Int) {
        precondition(newCapacity >= count, "a buffer keeps its bytes")
        let newCapacity = Self.unmarked(newCapacity)
        // realloc locks the block's arena, which may be another core's. Small blocks come from the thread's own cache.
        if newCapacity <= 1024, max(capacity, newCapacity) < Self.markableMin, let old = unsafe base,
            let new = unsafe malloc(newCapacity)
        {
            // Safe: both blocks have at least so many bytes, and nobody else knows the old one.
            unsafe new.copyMemory(from: old, byteCount: min(capacity, newCapacity))
            unsafe free(old)
            unsafe base = new
            room = newCapacity
            return
        }
        // Safe: `base` is nil or came from the allocator; on success the old block is gone and nobody else knew it.
        let moved = unsafe realloc(base, newCapacity + (newCapacity < Self.markableMin ? 0 : Self.spareBytes))
        guard let moved = unsafe moved else {
            preconditionFailure("out of memory: a buffer could not grow")
        }
        unsafe base = moved
        room = newCapacity
    }

    // MARK: Marking

    // An address does not identify memory: after free or realloc it may have other pages. Code that has mapped the pages
    // marks the buffer instead. Large buffers get an even capacity and some spare bytes behind it. A marked one has an odd
    // capacity and the mark in those bytes, so the struct needs no field for it and every reallocation clears it.

    /// The smallest capacity that can be marked.
    @inlinable package static var markableMin: Int { 16 << 10 }
    private static var spareBytes: Int { 16 }

    /// Whether there is a `mark`.
    @inlinable package var isMarked: Bool { room >= Self.markableMin && room & 1 == 1 }

    /// The last value of `setMark`; nil if the memory has been reallocated or freed since.
    package var mark: UInt? {
        // Safe: setMark has written these spare bytes.
        isMarked ? unsafe base?.loadUnaligned(fromByteOffset: room, as: UInt.self) : nil
    }

    /// Marks the present memory. The capacity may grow by one.
    package mutating func setMark(_ mark: UInt) {
        precondition(room >= Self.markableMin, "only large buffers can be marked")
        room |= 1
        // Safe: a buffer of this size was allocated with `spareBytes` more.
        unsafe base?.storeBytes(of: mark, toByteOffset: room, as: UInt.self)
    }

    private static func unmarked(_ capacity: Int) -> Int {
        capacity < markableMin ? capacity : capacity + capacity & 1
    }

    // MARK: Appending

    /// Appends one byte.
    @inlinable package mutating func append(_ byte: UInt8) {
        reserve(1)
        // Safe: reserve made base non-nil and count < capacity.
        unsafe base.unsafelyUnwrapped.storeBytes(of: byte, toByteOffset: count, as: UInt8.self)
        advance(by: 1)
    }

    /// Appends a copy of `bytes`.
    @inlinable package mutating func append(_ bytes: RawSpan) {
        guard bytes.byteCount <= room &- used else { return appendGrowing(bytes) }
        // The copy comes last, so that no register has to be saved around it.
        advance(by: bytes.byteCount)
        copy(bytes, to: used &- bytes.byteCount)
    }

    @usableFromInline @inline(never)
    mutating func appendGrowing(_ bytes: RawSpan) {
        grow(by: bytes.byteCount)
        copy(bytes, to: used)
        advance(by: bytes.byteCount)
    }

    /// Appends the text of a literal.
    @inlinable package mutating func append(_ text: StaticString) {
        precondition(text.hasPointerRepresentation, "literals of one scalar are not supported")
        // Safe: a literal's bytes live for ever.
        let bytes = unsafe RawSpan(
            _unsafeBytes: UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
        append(bytes)
    }

    /// Appends the UTF-8 of `text`.
    package mutating func append(_ text: String) {
        append(text.utf8.span.raw)
    }

    /// Appends the bytes of an array.
    package mutating func append(_ bytes: [UInt8]) {
        append(bytes.span.raw)
    }

    /// Appends the bytes of a part of an array.
    package mutating func append(_ bytes: ArraySlice<UInt8>) {
        append(bytes.span.raw)
    }

    /// Appends the first `length` bytes of `word`, lowest byte first.
    ///
    /// One 8-byte store: this is how reply headers are written.
    @inlinable package mutating func append(word: UInt64, length: Int) {
        precondition(length >= 0 && length <= 8, "a word has eight bytes")
        reserve(8)
        // Safe: reserve left room for eight bytes, and only `length` of them become part of the buffer.
        unsafe base.unsafelyUnwrapped.storeBytes(of: word.littleEndian, toByteOffset: count, as: UInt64.self)
        advance(by: length)
    }

    /// Appends the first `length` bytes of `word`, then `body`, then CR LF, reserving once.
    @inline(__always)
    @inlinable package mutating func append(word: UInt64, length: Int, lineBody body: RawSpan) {
        precondition(length >= 0 && length <= 8, "a word has eight bytes")
        guard body.byteCount &+ 16 <= room &- used else {
            return appendGrowing(word: word, length: length, lineBody: body)
        }
        // Safe: there is room for the eight bytes stored, then body, then two more (length <= 8).
        let start = unsafe base.unsafelyUnwrapped + used
        advance(by: length &+ body.byteCount &+ 2)
        unsafe start.storeBytes(of: word.littleEndian, as: UInt64.self)
        unsafe start.storeBytes(of: 0x0A0D, toByteOffset: length &+ body.byteCount, as: UInt16.self)
        unsafe body.withUnsafeBytes { source in
            if let from = source.baseAddress {
                unsafe (start + length).copyMemory(from: from, byteCount: body.byteCount)
            }
        }
    }

    @usableFromInline @inline(never)
    mutating func appendGrowing(word: UInt64, length: Int, lineBody body: RawSpan) {
        grow(by: body.byteCount &+ 16)
        append(word: word, length: length)
        append(body)
        append(word: 0x0A0D, length: 2)
    }

    /// Appends `byte`, `repeating` times.
    package mutating func append(_ byte: UInt8, repeating: Int) {
        precondition(repeating >= 0, "a byte cannot repeat a negative number of times")
        reserve(repeating)
        guard let base = unsafe base else { return }
        // Safe: reserve left room for `repeating` bytes behind count.
        unsafe (base + count).initializeMemory(as: UInt8.self, repeating: byte, count: repeating)
        advance(by: repeating)
    }

    /// Appends up to `count` bytes that `fill` writes to the front of the span it is given; it answers how many, or a
    /// negative number, and then nothing is appended. For what comes from the system: no copy between.
    /// - Returns: what `fill` answered.
    package mutating func append(upTo count: Int, _ fill: (inout MutableRawSpan) -> Int) -> Int {
        reserve(count)
        guard let base = unsafe base else { return 0 }
        // Safe: reserve left room for `count` bytes behind those in use, and the span does not outlive this call. What
        // `fill` leaves as it was does not become part of the buffer.
        var room = unsafe MutableRawSpan(
            _unsafeBytes: UnsafeMutableRawBufferPointer(start: base + used, count: count))
        let filled = fill(&room)
        precondition(filled <= count, "no more can be filled than there was room for")
        if filled > 0 { advance(by: filled) }
        return filled
    }

    @inlinable mutating func advance(by length: Int) { used &+= length }

    // The caller has reserved room for offset + bytes.byteCount.
    @inlinable func copy(_ bytes: RawSpan, to offset: Int) {
        // Safe: room is reserved; a span into this very buffer cannot exist while it is being changed.
        unsafe bytes.withUnsafeBytes { source in
            guard let from = source.baseAddress, let base = unsafe base else { return }
            unsafe (base + offset).copyMemory(from: from, byteCount: source.count)
        }
    }

    // MARK: Inserting and removing

    /// Inserts a copy of `bytes` before the byte at `offset`, moving what follows.
    package mutating func insert(_ bytes: RawSpan, at offset: Int) {
        precondition(offset >= 0 && offset <= count, "insertion outside the buffer")
        let length = bytes.byteCount
        reserve(length)
        guard length > 0, let base = unsafe base else { return }
        // Safe: the moved tail ends at count + length <= capacity; copyMemory allows overlap.
        unsafe (base + offset + length).copyMemory(from: base + offset, byteCount: count - offset)
        copy(bytes, to: offset)
        advance(by: length)
    }

    /// Forgets all bytes; keeps the memory if told so.
    @usableFromInline package mutating func removeAll(keepingCapacity: Bool = true) {
        used = 0
        if !keepingCapacity { releaseMemory() }
    }

    /// Removes the first `length` bytes and moves the rest to the front: costs what remains.
    package mutating func removePrefix(_ length: Int) {
        precondition(length >= 0 && length <= count, "cannot remove more bytes than there are")
        if length < count, length > 0, let base = unsafe base {
            // Safe: both ranges lie in [base, base + count); copyMemory allows overlap.
            unsafe base.copyMemory(from: base + length, byteCount: count - length)
        }
        used -= length
    }

    /// Keeps the first `length` bytes.
    @inlinable package mutating func truncate(to length: Int) {
        precondition(length >= 0 && length <= count, "cannot truncate to more bytes than there are")
        used = length
    }

    private mutating func releaseMemory() {
        // Safe: as in deinit; base is nil afterwards, so nothing is freed twice.
        unsafe free(base)
        unsafe base = nil
        room = 0
    }
}

// MARK: - Reading bytes

extension Span where Element == UInt8 {
    /// These bytes, untyped: `array.span.raw`, `text.utf8.span.raw`.
    @inlinable package var raw: RawSpan {
        @_lifetime(copy self)
        get {
            // Safe: `bytes` is unsafe only for elements with padding, which bytes have not.
            unsafe bytes
        }
    }
}

extension MutableSpan where Element == UInt8 {
    /// These bytes, untyped, to be changed in place.
    @inlinable package var raw: MutableRawSpan {
        @_lifetime(&self)
        mutating get {
            // Safe: as above, and every byte is a UInt8.
            unsafe mutableBytes
        }
    }
}

extension RawSpan {
    /// The byte at `offset`; traps outside the span.
    @inlinable @inline(__always)
    package func byte(at offset: Int) -> UInt8 {
        precondition(UInt(bitPattern: offset) < UInt(bitPattern: byteCount), "a byte lies inside its span")
        // Safe: the one comparison covers both bounds, and every byte is a UInt8.
        return unsafe unsafeLoad(fromUncheckedByteOffset: offset, as: UInt8.self)
    }

    /// The eight bytes from `offset`, the first in the lowest bits; traps outside the span.
    ///
    /// One bounds check for eight bytes: parsers prefer it over eight single loads.
    @inlinable @inline(__always)
    package func word(at offset: Int) -> UInt64 {
        precondition(offset >= 0 && offset <= byteCount &- 8, "a word lies inside its span")
        // Safe: that has checked the bounds, and every eight bytes are a UInt64.
        return unsafe UInt64(
            littleEndian: unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: UInt64.self))
    }

    /// The four bytes from `offset`, in the same way.
    @inlinable @inline(__always)
    package func halfWord(at offset: Int) -> UInt64 {
        // Safe: as above, and every four bytes are a UInt32.
        unsafe UInt64(UInt32(littleEndian: unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self)))
    }

    /// Whether both spans hold the same bytes.
    @inlinable package func isEqual(to other: RawSpan) -> Bool {
        guard byteCount == other.byteCount else { return false }
        // Safe: both are byteCount bytes long, and neither address leaves this call.
        return unsafe withUnsafeBytes { mine in
            unsafe other.withUnsafeBytes { theirs in
                guard let left = mine.baseAddress, let right = theirs.baseAddress else { return true }
                return unsafe memcmp(left, right, mine.count) == 0
            }
        }
    }

    package func contains(_ byte: UInt8) -> Bool {
        // Safe: memchr reads only the span's bytes.
        unsafe withUnsafeBytes { bytes in
            guard let start = bytes.baseAddress else { return false }
            return unsafe memchr(start, Int32(byte), bytes.count) != nil
        }
    }

    /// Whether these bytes spell `word`, which is ASCII in lower case, in any mix of cases.
    @inlinable @inline(__always)
    package func spells(_ word: StaticString) -> Bool { spells(word, foldingCase: true) }

    @inlinable @inline(__always)
    package func spells(_ word: StaticString, foldingCase: Bool) -> Bool {
        let count = byteCount
        guard count == word.utf8CodeUnitCount else { return false }
        for index in 0..<count {
            let byte = byte(at: index)
            let lower = foldingCase && byte &- UInt8(ascii: "A") < 26 ? byte | 0x20 : byte
            // Safe: index is below the word's length, and a literal's bytes live as long as the program.
            guard unsafe word.utf8Start[index] == lower else { return false }
        }
        return true
    }

    /// The bytes of an argument or request; traps outside the span.
    @inlinable @inline(__always) @_lifetime(copy self)
    package func part(at offset: UInt32, length: UInt32) -> RawSpan {
        let end = Int(offset) &+ Int(length)
        precondition(end <= byteCount, "a part lies inside its span")
        // Safe: both numbers are unsigned, so the one check covers the start too.
        return unsafe extracting(unchecked: Range(uncheckedBounds: (Int(offset), end)))
    }

    /// The bytes from `offset` on.
    @inlinable @inline(__always) @_lifetime(copy self)
    package func from(_ offset: Int) -> RawSpan { extracting(offset..<byteCount) }

    /// A copy of the bytes as an array.
    package func copied() -> [UInt8] {
        // Safe: the array copies before the address ends.
        unsafe withUnsafeBytes { unsafe Array($0) }
    }
}

// MARK: - Writing bytes

extension MutableRawSpan {
    /// Copies `bytes` to `offset` and on; traps outside the span.
    @inlinable package mutating func write(_ bytes: RawSpan, at offset: Int) {
        precondition(
            offset >= 0 && bytes.byteCount <= byteCount - offset, "bytes are written inside the span")
        // Safe: the range was checked, and an exclusive span cannot overlap one that is borrowed.
        unsafe withUnsafeMutableBytes { target in
            unsafe bytes.withUnsafeBytes { source in
                guard let from = source.baseAddress, let to = target.baseAddress else { return }
                unsafe memcpy(to + offset, from, source.count)
            }
        }
    }
}

// A buffer is the only owner of its memory, and changes it only through exclusive access.
extension ByteBuffer: @unchecked Sendable {}
