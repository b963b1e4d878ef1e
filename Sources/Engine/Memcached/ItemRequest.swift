import Wire

/// A command on one key.
@usableFromInline @frozen
package enum ItemVerb: UInt8, CaseIterable, Sendable {
    case get, set, mg, ms, gets, add, replace, append, prepend, cas, delete, incr, decr, touch, gat, gats, md,
        ma, me

    /// Each name as an integer, first letter highest.
    private static let names = allCases.map { verb in
        (word: "\(verb)".utf8.reduce(UInt64(1)) { $0 << 8 | UInt64($1) }, verb: verb)
    }

    package init?(_ name: RawSpan) {
        if name.spells("get", foldingCase: false) {
            self = .get
        } else if name.spells("set", foldingCase: false) {
            self = .set
        } else {
            self.init(rare: name)
        }
    }

    @inline(never)
    private init?(rare name: RawSpan) {
        guard name.byteCount < 8 else { return nil }
        var word: UInt64 = 1
        for index in 0..<name.byteCount { word = word << 8 | UInt64(name.byte(at: index)) }
        guard let found = Self.names.first(where: { $0.word == word }) else { return nil }
        self = found.verb
    }

    package var isMeta: Bool { self == .mg || self == .ms || self == .md || self == .ma || self == .me }

    /// Which token after the key is the length of the data block; nil without such a block.
    package var lengthIndex: Int? {
        switch self {
        case .set, .add, .replace, .append, .prepend, .cas: 2
        case .ms: 0
        default: nil
        }
    }
}

/// A parsed command on one key. Text commands are expressed in the terms of the meta commands.
@usableFromInline
package struct ItemRequest {
    /// What a request may do, and so which RESP command carries it.
    @usableFromInline @frozen
    package enum Access: UInt8 {
        case read
        /// Changes or removes an existing key; allowed above `maxmemory`.
        case alter
        case store

        package var command: StaticString {
            switch self {
            case .read: "MCREAD"
            case .alter: "MCALTER"
            case .store: "MCSTORE"
            }
        }
    }

    package let verb: ItemVerb
    /// The text command that `ms` or `ma` stands for; otherwise `verb`.
    package private(set) var mode: ItemVerb
    package private(set) var clientFlags: UInt32 = 0
    /// The bytes that `ms` announces.
    private(set) var dataLength: UInt32 = 0
    package private(set) var exptime: Int64?
    /// The `exptime` of a key that is created on a miss.
    package private(set) var createExptime: Int64?
    /// A key that expires before this `exptime` is due for recaching.
    package private(set) var recacheExptime: Int64?
    package private(set) var cas: UInt64?
    /// The CAS token that the key gets if the request changes it.
    package private(set) var newCAS: Int64?
    package private(set) var delta: UInt64 = 1
    package private(set) var initial: UInt64 = 0
    /// One bit per meta flag: all that are given, and those before `T`.
    private var letters: UInt64 = 0
    private var lettersBeforeTouch: UInt64 = 0

    package func has(_ flag: Unicode.Scalar) -> Bool { letters & Self.bit(flag) != 0 }

    /// Whether the options of a read have the flag `q`, which marks one key of a batch.
    package static func isQuiet(options: RawSpan) -> Bool {
        var tokens = Tokens()
        while let token = tokens.next(in: options) {
            if options.byte(at: token.lowerBound) == UInt8(ascii: "q") { return true }
        }
        return false
    }

    /// Flags take effect from left to right: one that precedes `T` sees the old expiry.
    package func hasBeforeTouch(_ flag: Unicode.Scalar) -> Bool { lettersBeforeTouch & Self.bit(flag) != 0 }

    private static func bit(_ flag: Unicode.Scalar) -> UInt64 { 1 &<< UInt64(flag.value & 63) }

    /// The flag `B`, which clients cannot send: the request stands for a binary one. It wins no lease, and only a plain
    /// `set` removes the old value on failure.
    package var isBinary: Bool { has("B") }

    /// Whether the key's old value is removed if this one is too large or finds no memory, as in memcached.
    package var removesOnFailure: Bool { verb == .set || verb == .ms && (mode == .set || !isBinary) }

    /// Whether a full node has more to do than refuse it: remove the old value, serve a hit, or change a counter that is there.
    package var runsWithoutMemory: Bool {
        removesOnFailure || verb == .mg || verb == .incr || verb == .decr || verb == .ma
    }

    package var access: Access {
        switch verb {
        case .get, .gets, .me: .read
        case .mg: has("N") ? .store : has("T") || has("R") ? .alter : .read
        case .delete, .touch, .gat, .gats, .md: .alter
        default: .store
        }
    }

    /// - Parameter options: the command line after the key; for `gat` and `gats`, the `exptime`.
    package init(_ verb: ItemVerb, options: RawSpan) throws(RequestError) {
        self.verb = verb
        mode = verb == .ms ? .set : verb == .ma ? .incr : verb
        if verb == .get || verb == .gets { return }
        guard options.byteCount <= MemcachedProtocol.optionBytesMax else { throw .lineTooLong }
        guard verb.isMeta else {
            try readText(options)
            return
        }
        var tokens = Tokens()
        if verb == .ms {
            guard let length: UInt32 = tokens.number(in: options) else { throw .format }
            dataLength = length
        }
        while let token = tokens.next(in: options) {
            try read(Unicode.Scalar(options.byte(at: token.lowerBound)), options.extracting(token).from(1))
        }
    }

    private mutating func readText(_ options: RawSpan) throws(RequestError) {
        let (count, isSilent) = Tokens.survey(options)
        let required = verb == .cas ? 4 : verb.lengthIndex == nil ? 1 : 3
        guard count <= required + 1, count >= required || verb == .delete else { throw .unknown }
        var tokens = Tokens()
        switch verb {
        case .delete:
            // Old clients send a hold time of 0.
            let extra = count - (isSilent ? 1 : 0)
            guard extra == 0 || extra == 1 && tokens.number(in: options) == UInt8(0) else {
                throw .deleteFormat
            }
        case .incr, .decr:
            guard let amount: UInt64 = tokens.number(in: options) else { throw .delta }
            delta = amount
        case .touch, .gat, .gats:
            guard let time: Int64 = tokens.number(in: options) else { throw .exptime }
            exptime = time
        default:
            guard let flags: UInt32 = tokens.number(in: options),
                let time: Int64 = tokens.number(in: options),
                tokens.number(in: options) as UInt32? != nil
            else { throw .format }
            (clientFlags, exptime) = (flags, time)
            guard verb == .cas else { return }
            guard let version: UInt64 = tokens.number(in: options) else { throw .format }
            cas = version
        }
    }

    private mutating func read(_ flag: Unicode.Scalar, _ token: RawSpan) throws(RequestError) {
        guard Self.letters(of: verb) & Self.bit(flag) != 0, "A"..."z" ~= flag else { throw .invalidFlag }
        switch flag {
        case "b", "c", "f", "h", "k", "l", "q", "s", "t", "u", "v", "x", "B", "I", "L", "P": break
        case "O": if token.byteCount > 32 { throw .opaque }
        case "C": cas = try Self.number(token) as UInt64
        case "D": delta = try Self.number(token)
        case "E":
            guard let version = Int64(exactly: try Self.number(token) as UInt64) else { throw .token }
            newCAS = version
        case "F": clientFlags = try Self.number(token)
        case "J": initial = try Self.number(token)
        case "M": try readMode(token)
        case "N": createExptime = try Self.number(token) as Int64
        case "R": recacheExptime = try Self.number(token) as Int64
        case "T":
            exptime = try Self.number(token) as Int64
            lettersBeforeTouch = letters
        default: throw .invalidFlag
        }
        if has(flag) { throw .duplicateFlag }
        letters |= Self.bit(flag)
    }

    /// A flag of another command is refused, since it would be ignored. `L` and `P` are hints for proxies.
    private static let lettersByVerb = [
        "bcfhklqstuvBCENORT", "bcksqBCEFIMNOT", "bkqxCEFIOT", "bckqtvCDEJMNOT", "b",
    ].map {
        ($0 + "LP").unicodeScalars.reduce(0 as UInt64) { $0 | bit($1) }
    }

    private static func letters(of verb: ItemVerb) -> UInt64 {
        lettersByVerb[verb == .mg ? 0 : verb == .ms ? 1 : verb == .md ? 2 : verb == .ma ? 3 : 4]
    }

    private mutating func readMode(_ token: RawSpan) throws(RequestError) {
        guard token.byteCount == 1 else { throw .mode }
        switch (verb, Unicode.Scalar(token.byte(at: 0))) {
        case (.ms, "S"): mode = .set
        case (.ms, "E"): mode = .add
        case (.ms, "R"): mode = .replace
        case (.ms, "A"): mode = .append
        case (.ms, "P"): mode = .prepend
        case (.ma, "I"), (.ma, "+"): mode = .incr
        case (.ma, "D"), (.ma, "-"): mode = .decr
        default: throw .mode
        }
    }

    private static func number<Number: FixedWidthInteger>(_ token: RawSpan) throws(RequestError) -> Number {
        guard let number: Number = Tokens.number(token) else { throw .token }
        return number
    }
}
