import Wire

// The bytes of a state, in stamp tables and on region links. Numbers are little-endian.
//
//     flags (1) | stamp (12) | [expiry stamp (12)] | [deadline (8)] | [tag (8)] | [count (4) | { created (12) | updated (8) | total (8) }] | [value]
//
// A stamp table leaves the value out, since the key holds it.
extension MergeState {
    private struct Flags: OptionSet {
        let rawValue: UInt8
        static let value = Flags(rawValue: 1)
        static let expiryStamp = Flags(rawValue: 2)
        static let deadline = Flags(rawValue: 4)
        static let tag = Flags(rawValue: 8)
        static let contributions = Flags(rawValue: 16)
        static let local = Flags(rawValue: 32)
    }

    /// Whether stored bytes come from a write in this region, which the other regions must hear of.
    package static func isLocal(_ bytes: RawSpan) -> Bool {
        bytes.byteCount > 0 && Flags(rawValue: bytes.byte(at: 0)).contains(.local)
    }

    /// Whether stored bytes and the key's value together are the whole state, as a link sends it.
    package static func isPlainValue(_ bytes: RawSpan) -> Bool {
        bytes.byteCount > 0
            && Flags(rawValue: bytes.byte(at: 0)).intersection([.value, .contributions]) == .value
    }

    /// Whether the bytes that a link sends say only that the key is gone.
    package static func isDeletion(_ bytes: RawSpan) -> Bool {
        bytes.byteCount > 0 && Flags(rawValue: bytes.byte(at: 0)).isDisjoint(with: [.value, .contributions])
    }

    package func encoded(withValue: Bool, isLocal: Bool = false) -> ByteBuffer {
        var flags: Flags = isLocal ? .local : []
        if value != nil { flags.insert(.value) }
        if expiryStamp != stamp { flags.insert(.expiryStamp) }
        if deadline != nil { flags.insert(.deadline) }
        if tag != 0 { flags.insert(.tag) }
        if !contributions.isEmpty { flags.insert(.contributions) }
        var bytes = ByteBuffer()
        bytes.append(flags.rawValue)
        bytes.append(stamp)
        if flags.contains(.expiryStamp) { bytes.append(expiryStamp) }
        if let deadline { bytes.append(word: UInt64(bitPattern: deadline), length: 8) }
        if tag != 0 { bytes.append(word: tag, length: 8) }
        if !contributions.isEmpty { bytes.append(word: UInt64(contributions.count), length: 4) }
        for contribution in contributions {
            bytes.append(contribution.created)
            bytes.append(word: contribution.updated, length: 8)
            bytes.append(word: UInt64(bitPattern: contribution.total), length: 8)
        }
        if withValue, let value { bytes.append(value) }
        return bytes
    }

    /// Nil for malformed bytes.
    package init?(_ bytes: RawSpan) {
        self.init()
        var (offset, isShort) = (0, false)
        func number(_ length: Int) -> UInt64 {
            isShort = isShort || offset + length > bytes.byteCount
            if isShort { return 0 }
            offset += length
            return length == 8
                ? bytes.word(at: offset - 8)
                : length == 4 ? bytes.halfWord(at: offset - 4) : UInt64(bytes.byte(at: offset - 1))
        }
        func nextStamp() -> Stamp { Stamp(time: number(8), writer: UInt32(number(4))) }

        let flags = Flags(rawValue: UInt8(number(1)))
        stamp = nextStamp()
        expiryStamp = flags.contains(.expiryStamp) ? nextStamp() : stamp
        if flags.contains(.deadline) { deadline = Int64(bitPattern: number(8)) }
        if flags.contains(.tag) { tag = number(8) }
        for _ in 0..<(flags.contains(.contributions) ? number(4) : 0) {
            let next = Contribution(
                created: nextStamp(), updated: number(8), total: Int64(bitPattern: number(8)))
            guard !isShort, next.created > contributions.last?.created ?? stamp else { return nil }
            contributions.append(next)
        }
        guard !isShort, flags.rawValue < 64, latest < 1 << 63,
            flags.contains(.value) || offset == bytes.byteCount
        else {
            return nil
        }
        if flags.contains(.value) { value = bytes.from(offset).copied() }
    }
}

extension ByteBuffer {
    fileprivate mutating func append(_ stamp: Stamp) {
        append(word: stamp.time, length: 8)
        append(word: UInt64(stamp.writer), length: 4)
    }
}
