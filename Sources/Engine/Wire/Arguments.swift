/// Where one argument lies: bytes, counted from the request's first byte.
@usableFromInline @frozen package struct ArgumentRange: Equatable, Sendable {
    /// Bytes between the request's first byte and the argument's.
    @usableFromInline package var offset: UInt32
    /// Bytes the argument is long.
    @usableFromInline package var length: UInt32

    /// An argument of `length` bytes at `offset`.
    @inlinable package init(offset: UInt32, length: UInt32) {
        self.offset = offset
        self.length = length
    }
}

/// One request's arguments: ranges laid over the bytes they were parsed from. Nothing is copied.
@usableFromInline @frozen package struct Arguments: ~Escapable {
    /// The request's bytes.
    @usableFromInline package let bytes: RawSpan
    /// Where each argument lies in `bytes`.
    @usableFromInline package let ranges: Span<ArgumentRange>

    /// The arguments of the request whose first byte is `bytes`' first.
    @inlinable @_lifetime(copy bytes, copy ranges)
    package init(bytes: RawSpan, ranges: Span<ArgumentRange>) {
        self.bytes = bytes
        self.ranges = ranges
    }

    /// Arguments, the command's name included.
    @inlinable package var count: Int { ranges.count }

    /// The argument at `index`; 0 is the command's name.
    @inlinable package subscript(index: Int) -> RawSpan {
        @inline(__always) @_lifetime(copy self)
        get {
            let range = ranges[index]
            return bytes.part(at: range.offset, length: range.length)
        }
    }
}
