import Keyspace
import Wire

extension MultiKey {
    /// BITOP AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE destination key [key ...]
    static func bitop(
        _ call: borrowing Call, _ images: [KeyImage], reply: inout ReplyWriter
    ) throws(CommandError) -> [KeyWrite] {
        let verb = try BitVerb(of: call)
        let sources = images.dropFirst()
        guard sources.allSatisfy({ $0.kind == nil || $0.kind == .string }) else { throw .wrongKind }
        let result = verb.join(sources.map(\.bytes))
        reply.integer(result.count)
        if result.isEmpty { return [.remove(2, in: call.database)] }
        return [KeyWrite(keyIndex: 2, database: call.database, change: .store(result, .raw, .clear))]
    }
}

extension Shard {
    /// What BITOP makes of some of its sources: one string, however many they are. Each is read where it lies.
    mutating func joined(_ call: borrowing Call, _ keys: some Collection<Int>) -> KeyImage {
        guard let verb = try? BitVerb(of: call) else { return .missing }
        var joined = JoinedBits(verb.comparesFirst ? .or : verb, length: longest(call, keys))
        for index in keys {
            let key = call.arguments[index]
            guard let id = find(key, hash(key), in: call.database, at: call.now, call.reading) else {
                joined.add(RawSpan())
                continue
            }
            guard kind(of: id) == .string else { return KeyImage(kind: kind(of: id)) }
            joined.add(value(of: id))
        }
        return KeyImage(kind: .string, bytes: joined.bytes + joined.repeated)
    }

    private mutating func longest(_ call: borrowing Call, _ keys: some Collection<Int>) -> Int {
        var longest = 0
        for index in keys {
            let key = call.arguments[index]
            guard let id = find(key, hash(key), in: call.database, at: call.now, .peek) else { continue }
            longest = max(longest, value(of: id).byteCount)
        }
        return longest
    }
}

/// What BITOP does to the bytes at one position. Strings that end early go on with zeros.
enum BitVerb: Equatable {
    case and, or, xor, not
    /// Bits of the first source that no other has; bits of any other that the first lacks; bits of the first and any other.
    case diff, diff1, andOr
    /// Bits of exactly one source.
    case one

    /// The first source is set against the union of the others.
    var comparesFirst: Bool { self == .diff || self == .diff1 || self == .andOr }

    /// Redis 7.0 does not know it.
    var isNewer: Bool { comparesFirst || self == .one }

    /// What the call asks for, if it may.
    init(of call: borrowing Call) throws(CommandError) {
        try self.init(call.arguments[1])
        guard self != .not || call.arguments.count == 4 else { throw .bitopNot }
        guard comparesFirst, call.arguments.count == 4 else { return }
        throw .message(
            self == .diff
                ? "ERR BITOP DIFF must be called with at least two source keys."
                : self == .diff1
                    ? "ERR BITOP DIFF1 must be called with at least two source keys."
                    : "ERR BITOP ANDOR must be called with at least two source keys.")
    }

    /// The one that is called so.
    init(_ word: RawSpan) throws(CommandError) {
        if word.spells("and") {
            self = .and
        } else if word.spells("or") {
            self = .or
        } else if word.spells("xor") {
            self = .xor
        } else if word.spells("not") {
            self = .not
        } else if word.spells("diff") {
            self = .diff
        } else if word.spells("diff1") {
            self = .diff1
        } else if word.spells("andor") {
            self = .andOr
        } else if word.spells("one") {
            self = .one
        } else {
            throw .syntax
        }
    }

    /// Joins what the shards have made of their sources.
    func join(_ strings: [[UInt8]]) -> [UInt8] {
        if self == .one { return Self.joinSingles(strings) }
        if comparesFirst, let first = strings.first {
            var joined = JoinedBits(self, length: strings.lazy.map(\.count).max() ?? 0)
            let others = BitVerb.or.join(Array(strings.dropFirst()))
            let (kept, mask) = self == .diff1 ? (others, first) : (first, others)
            joined.add(kept.span.raw)
            joined.add(mask.span.raw)
            return joined.bytes
        }
        guard strings.count > 1 else { return strings.first ?? [] }
        var joined = JoinedBits(self, length: strings.lazy.map(\.count).max() ?? 0)
        for string in strings { joined.add(string.span.raw) }
        return joined.bytes
    }

    /// ONE. Each shard's string has two halves: the bits of any of its sources, and those of several.
    private static func joinSingles(_ strings: [[UInt8]]) -> [UInt8] {
        let length = (strings.lazy.map(\.count).max() ?? 0) / 2
        var (any, several) = (JoinedBits(.one, length: length), JoinedBits(.or, length: length))
        for string in strings {
            any.add(string.span.raw.extracting(0..<string.count / 2))
            several.add(string.span.raw.from(string.count / 2))
        }
        let repeated = any.repeated
        several.add(repeated.span.raw)
        return BitVerb.diff.join([any.bytes, several.bytes])
    }
}

/// Strings joined bit by bit, one after the other, into bytes as long as the longest.
struct JoinedBits {
    let verb: BitVerb
    private(set) var bytes: [UInt8]
    /// For ONE: the bits that several strings have. `bytes` holds those of any.
    private(set) var repeated: [UInt8]
    private var isEmpty = true

    init(_ verb: BitVerb, length: Int) {
        self.verb = verb
        bytes = [UInt8](repeating: 0, count: length)
        repeated = verb == .one ? bytes : []
    }

    /// One more string, which is no longer than the longest.
    mutating func add(_ string: RawSpan) {
        // To the zeros that are there at first OR copies a string.
        switch isEmpty && verb != .not ? .or : verb {
        case .and, .andOr:
            join(string, &)
            for index in string.byteCount..<bytes.count { bytes[index] = 0 }
        case .or: join(string, |)
        case .xor: join(string, ^)
        case .not: join(string) { ~$1 }
        case .diff, .diff1: join(string) { $0 & ~$1 }
        case .one:
            for index in 0..<string.byteCount { repeated[index] |= bytes[index] & string.byte(at: index) }
            join(string, |)
        }
        isEmpty = false
    }

    /// By words: a value may have half a gigabyte.
    @inline(__always)
    private mutating func join(_ string: RawSpan, _ operation: (UInt64, UInt64) -> UInt64) {
        var span = bytes.mutableSpan
        var mine = span.raw
        let words = string.byteCount & ~7
        for offset in stride(from: 0, to: words, by: 8) {
            let word = operation(mine.bytes.word(at: offset), string.word(at: offset))
            mine.storeBytes(of: word.littleEndian, toByteOffset: offset, as: UInt64.self)
        }
        for offset in words..<string.byteCount {
            let byte = operation(UInt64(mine.bytes.byte(at: offset)), UInt64(string.byte(at: offset)))
            mine.storeBytes(of: UInt8(truncatingIfNeeded: byte), toByteOffset: offset, as: UInt8.self)
        }
    }
}
