// A string that is not in use can be kept compressed. Keyspace knows the layout and no algorithm: a feature supplies frames and
// their decoders. `Shard.value(of:)` unpacks, so whoever reads a string gets its plain bytes.
//
// The encodings that no `Encoding` has say where a string stands:
//
//     form         encoding   becomes
//     fresh        0...2      compressed, or warm at its first aging sweep
//     warm         6          compressed if its idle mark lasts from one aging sweep to the next
//     compressed   5          warm when it is read often or changed in place
//     rejected     7          compressed only with a new dictionary; warm when it is changed in place
//
// A store makes every string fresh.

/// Turns the frames that were made with one dictionary into plain bytes. Used by whichever core has the shard.
package protocol ValueDecoder: AnyObject {
    /// Decoders with the same number are interchangeable.
    var number: Int { get }
    /// Fills all of `plain`.
    func decode(_ frame: RawSpan, into plain: inout MutableRawSpan)
}

extension EntryHeader {
    enum Form: UInt64 { case compressed = 5, warm = 6, rejected = 7 }

    /// Nil for a fresh string, and for a collection.
    var form: Form? { Form(rawValue: word & 15) }
    var isCompressed: Bool { word & 15 == Form.compressed.rawValue }

    /// One test for the usual string. The bit that all forms share stands in for `isCompressed`.
    var isShortAndPlain: Bool { word & (4 | UInt64(Self.long) << 8) == 0 }
    /// The same of a string that is too short to be pinned, in one test.
    var isPlainStringToCopy: Bool {
        word & (0xF4 | UInt64(Self.long) << 8 | ~UInt64(truncatingIfNeeded: ValuePin.byteCountMin &- 1) << 48)
            == 0
    }
    /// One test for the usual entry, which has no trees, no tag list, no decoder and no fields with deadlines.
    var mayHoldReferences: Bool { word & (4 | 8 | UInt64(Self.tagList) << 8) != 0 }

    var isIdle: Bool {
        get { flags & Self.idle != 0 }
        set { flags = newValue ? flags | Self.idle : flags & ~Self.idle }
    }

    mutating func setForm(_ form: Form) { word = word & ~15 | form.rawValue }
}

/// The value of a compressed entry, looked at through its address.
///
/// ```
///  0         1                        2                5
///  | decoder | encoding 2 | reads 6 | plain length 24 | frame ...
/// ```
struct CompressedValue {
    static var headerBytes: Int { 5 }
    static var readsMax: Int { 63 }

    private let start: Address
    let byteCount: Int

    init(_ entry: Entry) { (start, byteCount) = (entry.valueAddress, entry.valueLength) }

    /// Its place in `CompressedValues.decoders`.
    var decoder: Int { Int(start[0]) }
    var frame: ByteRun { ByteRun(start + Self.headerBytes, byteCount - Self.headerBytes) }
    var plainLength: Int { Int(start.load(UInt32.self, at: 1).littleEndian >> 8) }

    /// That of the plain string.
    var encoding: Encoding {
        get { Encoding(rawValue: start[1] >> 6) ?? .raw }
        nonmutating set { start[1] = newValue.rawValue << 6 | start[1] & 63 }
    }

    /// Since the last aging sweep.
    var reads: Int {
        get { Int(start[1] & 63) }
        nonmutating set { start[1] = start[1] & ~63 | UInt8(min(newValue, Self.readsMax)) }
    }

    func write(frame: ByteRun, decoder: Int, plainLength: Int, encoding: Encoding) {
        start[0] = UInt8(decoder)
        start.store((UInt32(plainLength) << 8 | UInt32(encoding.rawValue) << 6).littleEndian, at: 1)
        (start + Self.headerBytes).copy(from: frame.start, count: frame.count)
    }
}
