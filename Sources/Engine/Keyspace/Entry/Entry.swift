import Memory

/// One key and its value in one arena block, looked at through its address. Never kept across a call that may move
/// the block.
///
/// ```
///  0        8          (16)        (24)    (32)        (40)
///  | header | [expiry] | [version] | [tag] | [lengths] | key ... | [gap] | value ... | [tag list] | slack
///             expiring   versioned   tagged   long                large
/// ```
@safe struct Entry {
    // Unsafe: points at a block that the table holds; whoever makes an Entry vouches for that.
    let base: UnsafeMutableRawPointer

    init(_ base: UnsafeMutableRawPointer) { unsafe self.base = base }

    init(_ handle: Handle, _ addresses: AddressMap) { unsafe base = addresses.address(of: handle) }

    var header: EntryHeader {
        get { unsafe EntryHeader(word: base.load(as: UInt64.self)) }
        nonmutating set { unsafe base.storeBytes(of: newValue.word, as: UInt64.self) }
    }

    /// Only of an expiring entry.
    var expiry: UnixMillis {
        get { unsafe UnixMillis(rawValue: base.load(fromByteOffset: 8, as: Int64.self)) }
        nonmutating set { unsafe base.storeBytes(of: newValue.rawValue, toByteOffset: 8, as: Int64.self) }
    }

    /// Only of a versioned entry: the word after the expiry, or right after the header.
    var version: UInt64 {
        get { unsafe base.load(fromByteOffset: versionOffset, as: UInt64.self) }
        nonmutating set { unsafe base.storeBytes(of: newValue, toByteOffset: versionOffset, as: UInt64.self) }
    }

    /// Only that of a tagged string can be set.
    var tag: ItemTag {
        get { ItemTag(rawValue: header.isTagged && header.isString ? tagWord : 0) }
        nonmutating set { tagWord = newValue.rawValue }
    }

    /// Only of a tagged entry: the word after the version.
    var tagWord: UInt64 {
        get { unsafe base.load(fromByteOffset: tagOffset, as: UInt64.self) }
        nonmutating set { unsafe base.storeBytes(of: newValue, toByteOffset: tagOffset, as: UInt64.self) }
    }

    private var tagOffset: Int { versionOffset + (header.isVersioned ? 8 : 0) }

    private var versionOffset: Int { header.isExpiring ? 16 : 8 }

    var keyLength: Int { keyLength(header) }
    var valueLength: Int { valueLength(header) }

    @inline(__always) func keyLength(_ header: EntryHeader) -> Int {
        if !header.isLong { return header.shortKeyLength }
        return unsafe Int(base.load(fromByteOffset: header.keyOffset &- 8, as: UInt32.self))
    }

    @inline(__always) func valueLength(_ header: EntryHeader) -> Int {
        if !header.isLong { return header.shortValueLength }
        return unsafe Int(base.load(fromByteOffset: header.keyOffset &- 4, as: UInt32.self))
    }

    /// Where the value lies.
    var valueRange: Range<Int> {
        @inline(__always) get {
            let header = header
            if !header.isLong {
                let start = header.shortKeyOffset &+ header.shortKeyLength
                return unsafe Range(uncheckedBounds: (start, start &+ header.shortValueLength))
            }
            let length = valueLength(header)
            let start = EntryHeader.valueOffset(
                flags: header.flags, keyLength: keyLength(header), valueLength: length)
            return unsafe Range(uncheckedBounds: (start, start &+ length))
        }
    }

    /// The bytes in use, which is what the block was asked for.
    var byteCount: Int { valueRange.upperBound &+ tagListBytes }

    @inline(__always) var keyBytes: UnsafeRawBufferPointer {
        let header = header
        return unsafe UnsafeRawBufferPointer(start: base + header.keyOffset, count: keyLength(header))
    }

    var valueBytes: UnsafeMutableRawBufferPointer {
        let range = valueRange
        return unsafe UnsafeMutableRawBufferPointer(start: base + range.lowerBound, count: range.count)
    }

    /// Whether the entry's key is these bytes. The length is compared first: it is in the line that is there.
    @inline(__always) func hasKey(_ key: RawSpan) -> Bool {
        let header = header
        if keyLength(header) != key.byteCount { return false }
        let own = unsafe UnsafeRawPointer(base + header.keyOffset)
        return unsafe key.withUnsafeBytes { unsafe Bytes.equal(own, $0.baseAddress ?? own, $0.count) }
    }

    /// `hasKey`, but false for a long entry.
    @inline(__always) func hasShortKey(_ key: RawSpan) -> Bool {
        let header = header
        guard !header.isLong, header.shortKeyLength == key.byteCount else { return false }
        let (own, count) = unsafe (UnsafeRawPointer(base + header.shortKeyOffset), key.byteCount)
        return unsafe key.withUnsafeBytes { unsafe Bytes.equalShort(own, $0.baseAddress ?? own, count) }
    }

    /// Writes the header, and the lengths where they need their own word. Key, value, expiry and version
    /// are the caller's.
    @inline(__always) func write(_ header: EntryHeader, keyLength: Int, valueLength: Int) {
        self.header = header
        if header.isLong {
            let at = header.keyOffset
            unsafe base.storeBytes(of: UInt32(keyLength), toByteOffset: at - 8, as: UInt32.self)
            unsafe base.storeBytes(of: UInt32(valueLength), toByteOffset: at - 4, as: UInt32.self)
        }
    }
}
