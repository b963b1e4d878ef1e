import Bounds
import Glibc
import Wire

/// The bytes of a large request, which a `RequestBlock` uses without a copy. Nobody changes them while a block has them.
final class RequestBytes {
    fileprivate var buffer: ByteBuffer
    private let start: Int

    /// - Parameter start: where the request begins in the buffer.
    init(_ buffer: consuming ByteBuffer, from start: Int = 0) {
        self.buffer = buffer
        self.start = start
    }

    @unsafe fileprivate func address(ofLength length: Int) -> UnsafeRawPointer {
        guard start + length <= buffer.count, let base = unsafe buffer.baseAddress else {
            preconditionFailure("a request lies within its bytes")
        }
        return unsafe UnsafeRawPointer(base + start)
    }
}

/// Requests with their arguments, in one block of memory. Emptying it sets two lengths.
///
///     free │ request 2 │ request 1 │ request 0 ┃ ranges 0, bytes 0 │ ranges 1, bytes 1 │ ranges 2, bytes 2 │ free
///                                            middle
///
/// Both halves grow away from the middle. So a few requests lie on a few neighbouring cache lines, however large the block has become.
///
/// Safe because every access is checked against `count` or `used`, which never exceed `countMax` and `room`.
@safe struct RequestBlock: ~Copyable {
    /// Nil while there is no memory.
    private var middle: UnsafeMutableRawPointer?
    private(set) var count = 0
    private var countMax = 0
    /// The bytes behind the middle that are in use, and that there are. Both are multiples of eight.
    private var used = 0
    private var room = 0
    /// The lengths of all requests.
    private(set) var byteCount = 0
    /// Where the bytes of a request lie that `isOutside`.
    var outside: RequestBytes?

    @inline(__always) private static var stride: Int { MemoryLayout<HopRequest>.stride }

    init() { assert(_isPOD(HopRequest.self), "a request owns nothing") }

    deinit { unsafe free(middle?.advanced(by: -countMax * Self.stride)) }

    @inline(__always) var isEmpty: Bool { count == 0 }
    @inline(__always) var indices: Range<Int> { 0..<count }
    var first: HopRequest? { count == 0 ? nil : self[0] }

    /// Memory that it takes, and the part of that which is in use.
    @inline(__always) var capacity: Int { countMax &* Self.stride &+ room }
    var usedBytes: Int { count &* Self.stride &+ used }

    @inline(__always)
    subscript(index: Int) -> HopRequest {
        _read { yield unsafe address(of: index).pointee }
        _modify { yield unsafe &address(of: index).pointee }
    }

    @inline(__always)
    private func address(of index: Int) -> UnsafeMutablePointer<HopRequest> {
        precondition(UInt(bitPattern: index) < UInt(bitPattern: count), "a block has that request")
        return unsafe (middle.unsafelyUnwrapped + ~index &* Self.stride).assumingMemoryBound(
            to: HopRequest.self)
    }

    func contains(where holds: (HopRequest) -> Bool) -> Bool {
        for index in indices where holds(self[index]) { return true }
        return false
    }

    /// The arguments of one of its requests.
    @inline(__always) @_lifetime(borrow self)
    borrowing func arguments(of request: HopRequest) -> Arguments {
        let (rangeCount, length) = (Int(request.argumentCount), Int(request.length))
        let end = request.offset + 8 &* rangeCount + (request.isOutside ? 0 : length)
        precondition(request.offset >= 0 && end <= used && count > 0, "a block has that request")
        let first = unsafe UnsafeRawPointer(middle.unsafelyUnwrapped + request.offset)
        let start =
            unsafe request.isOutside ? Self.address(in: outside, ofLength: length) : first + 8 &* rangeCount
        let bytes = unsafe RawSpan(_unsafeStart: start, byteCount: length)
        let ranges = unsafe Span(
            _unsafeStart: first.assumingMemoryBound(to: ArgumentRange.self), count: rangeCount)
        return unsafe _overrideLifetime(Arguments(bytes: bytes, ranges: ranges), borrowing: self)
    }

    @inline(never)
    private static func address(in outside: RequestBytes?, ofLength length: Int) -> UnsafeRawPointer {
        guard let outside else { preconditionFailure("a large request has its bytes before it is read") }
        return unsafe outside.address(ofLength: length)
    }

    /// Takes the buffer of `outside` back. No other block may have it.
    mutating func takeOutside() -> ByteBuffer {
        guard var bytes = outside.take(), isKnownUniquelyReferenced(&bytes) else { return ByteBuffer() }
        return exchange(&bytes.buffer, with: ByteBuffer())
    }

    // MARK: Adding

    /// Adds a request without arguments.
    mutating func append(_ request: HopRequest) { _ = unsafe add(request, argumentCount: 0, length: 0) }

    /// Adds a request as it came, frame and all. The bytes of one that `isOutside` are not copied.
    @inline(__always)
    mutating func append(_ request: HopRequest, _ arguments: Arguments) {
        let (ranges, bytes) = unsafe add(
            request, argumentCount: arguments.count, length: arguments.bytes.byteCount)
        let all = arguments.ranges
        if all.count == 2 || all.count == 3 {
            // A loop would take longer to set up.
            unsafe (ranges[0], ranges[1], ranges[all.count &- 1]) = (all[0], all[1], all[all.count &- 1])
        } else {
            for index in all.indices { unsafe ranges[index] = all[index] }
        }
        if !request.isOutside { unsafe Self.copy(arguments.bytes, to: bytes) }
    }

    /// Adds a request with some of its keys only: the name, and each key with the arguments that belong to it.
    /// - Parameters:
    ///   - keys: their positions among the arguments.
    ///   - step: arguments from one key to the next.
    @inline(__always)
    mutating func append(_ request: HopRequest, _ arguments: Arguments, keys: Span<Int>, step: Int) {
        let (kept, all) = (1 &+ keys.count * step, arguments.ranges)
        // One copy of the whole request is faster than many of a quarter or more of it.
        if request.isOutside
            || 4 &* kept > all.count &+ 3 && arguments.bytes.byteCount <= Bound.varied(4096, atLeast: 16)
        {
            let (ranges, bytes) = unsafe add(request, argumentCount: kept, length: arguments.bytes.byteCount)
            if !request.isOutside { unsafe Self.copy(arguments.bytes, to: bytes) }
            unsafe ranges[0] = all[0]
            for offset in 0..<step {
                for key in keys.indices {
                    unsafe ranges[1 &+ key &* step &+ offset] = all[keys[key] &+ offset]
                }
            }
        } else if kept == 2 {
            // On many cores, most shares of a read have one key.
            let (name, key) = (arguments[0], arguments[keys[0]])
            let (ranges, bytes) = unsafe add(
                request, argumentCount: 2, length: name.byteCount &+ key.byteCount)
            let end = unsafe Self.copy(name, to: bytes, at: 0, ranges)
            _ = unsafe Self.copy(key, to: bytes, at: end, ranges + 1)
        } else {
            appendPieces(request, arguments, keys: keys, step: step)
        }
    }

    private mutating func appendPieces(
        _ request: HopRequest, _ arguments: Arguments, keys: Span<Int>, step: Int
    ) {
        var length = arguments[0].byteCount
        for key in keys.indices {
            for offset in 0..<step { length &+= Int(arguments.ranges[keys[key] &+ offset].length) }
        }
        let (first, bytes) = unsafe add(request, argumentCount: 1 + keys.count * step, length: length)
        var range = unsafe first
        var end = unsafe Self.copy(arguments[0], to: bytes, at: 0, range)
        for key in keys.indices {
            for offset in 0..<step {
                unsafe range += 1
                end = unsafe Self.copy(arguments[keys[key] &+ offset], to: bytes, at: end, range)
            }
        }
    }

    /// Adds a request with another first argument.
    mutating func append(_ request: HopRequest, _ arguments: Arguments, replacingFirst replacement: RawSpan) {
        var length = replacement.byteCount
        for index in 0..<arguments.count where index != 1 { length += arguments[index].byteCount }
        let (ranges, bytes) = unsafe add(request, argumentCount: arguments.count, length: length)
        var end = 0
        for index in 0..<arguments.count {
            let argument = index == 1 ? replacement : arguments[index]
            end = unsafe Self.copy(argument, to: bytes, at: end, ranges + index)
        }
    }

    /// Adds a request without arguments ahead of all others.
    mutating func insertFirst(_ request: HopRequest) {
        append(request)
        let added = self[count - 1]
        for index in indices.dropFirst().reversed() { self[index] = self[index - 1] }
        self[0] = added
    }

    /// Returns the room for the request's ranges and bytes, which the caller fills.
    @inline(__always)
    private mutating func add(_ request: HopRequest, argumentCount: Int, length: Int)
        -> (ranges: UnsafeMutablePointer<ArgumentRange>, bytes: UnsafeMutableRawPointer)
    {
        var added = request
        (added.offset, added.argumentCount, added.length) = (used, UInt32(argumentCount), UInt32(length))
        let end = used + 8 &* argumentCount + (request.isOutside ? 0 : (length &+ 7) & ~7)
        if count == countMax || end > room { grow(to: end) }
        (count, used, byteCount) = (count &+ 1, end, byteCount &+ length)
        unsafe address(of: count &- 1).initialize(to: added)
        let first = unsafe middle.unsafelyUnwrapped + added.offset
        return unsafe (
            first.bindMemory(to: ArgumentRange.self, capacity: argumentCount), first + 8 &* argumentCount
        )
    }

    @inline(__always)
    private static func copy(_ bytes: RawSpan, to target: UnsafeMutableRawPointer) {
        unsafe bytes.withUnsafeBytes { source in
            if let start = source.baseAddress { unsafe memcpy(target, start, source.count) }
        }
    }

    /// Copies one argument to its offset among a request's bytes, and writes its range. Returns where it ends.
    @inline(__always)
    private static func copy(
        _ argument: RawSpan, to bytes: UnsafeMutableRawPointer, at offset: Int,
        _ range: UnsafeMutablePointer<ArgumentRange>
    ) -> Int {
        let (length, target) = (argument.byteCount, unsafe bytes + offset)
        unsafe range.pointee = ArgumentRange(
            offset: UInt32(truncatingIfNeeded: offset), length: UInt32(truncatingIfNeeded: length))
        // Names and most keys are copied as two words that may overlap, which is faster than a call.
        if length >= 8, length <= 16 {
            let last = length &- 8
            unsafe target.storeBytes(of: argument.word(at: 0).littleEndian, as: UInt64.self)
            unsafe target.storeBytes(
                of: argument.word(at: last).littleEndian, toByteOffset: last, as: UInt64.self)
        } else if length == 4 {
            unsafe target.storeBytes(of: UInt32(argument.halfWord(at: 0)).littleEndian, as: UInt32.self)
        } else {
            unsafe copy(argument, to: target)
        }
        return offset &+ length
    }

    /// Makes room for one more request, whose bytes end so far behind the middle.
    @inline(never)
    private mutating func grow(to end: Int) {
        let newCountMax = count < countMax ? countMax : max(2, 2 * countMax)
        let newRoom = end <= room ? room : max(end, 2 * room, 128)
        let (front, newFront) = (countMax * Self.stride, newCountMax * Self.stride)
        // A large block is remapped, so that its bytes are not in memory twice.
        let old = unsafe middle?.advanced(by: -front)
        guard let start = unsafe realloc(old, newFront + newRoom) else {
            preconditionFailure("out of memory: a batch could not grow")
        }
        if newFront > front { unsafe memmove(start + (newFront - front), start, front + used) }
        unsafe middle = start + newFront
        (countMax, room) = (newCountMax, newRoom)
    }

    /// Makes it ready to be filled again. Memory is kept up to a bound.
    @inline(__always)
    mutating func removeAll() {
        (count, used, byteCount) = (0, 0, 0)
        if outside != nil { outside = nil }
        if capacity > Bound.varied(1 << 19, atLeast: 1) { self = RequestBlock() }
    }
}
