/// What a command does with a key it names: the flags of a key spec.
@usableFromInline package struct KeyFlags: OptionSet, Hashable, Sendable {
    /// One bit a flag, in print order.
    @usableFromInline package let rawValue: UInt16

    /// The set with exactly these bits.
    @usableFromInline package init(rawValue: UInt16) { self.rawValue = rawValue }

    /// Reads the value.
    @inlinable package static var readOnly: KeyFlags { KeyFlags(rawValue: 1 << 0) }
    /// Reads and changes the value.
    @inlinable package static var readWrite: KeyFlags { KeyFlags(rawValue: 1 << 1) }
    /// Replaces the value without reading it.
    @inlinable package static var overwrite: KeyFlags { KeyFlags(rawValue: 1 << 2) }
    /// Removes the key.
    @inlinable package static var remove: KeyFlags { KeyFlags(rawValue: 1 << 3) }
    /// The reply tells something of the stored data.
    @inlinable package static var access: KeyFlags { KeyFlags(rawValue: 1 << 4) }
    /// What is stored may depend on the arguments.
    @inlinable package static var update: KeyFlags { KeyFlags(rawValue: 1 << 5) }
    /// Adds data and changes none that is there.
    @inlinable package static var insert: KeyFlags { KeyFlags(rawValue: 1 << 6) }
    /// Deletes data on purpose.
    @inlinable package static var delete: KeyFlags { KeyFlags(rawValue: 1 << 7) }
    /// The arguments decide which of the flags hold for one call (`CommandSpec.keys(in:)`).
    @inlinable package static var variable: KeyFlags { KeyFlags(rawValue: 1 << 8) }
    /// The spec may miss keys; COMMAND GETKEYS finds all.
    static var incomplete: KeyFlags { KeyFlags(rawValue: 1 << 10) }

    /// Not a key, but routed like one: a shard channel.
    package static var notKey: KeyFlags { KeyFlags(rawValue: 1 << 9) }

    static let names: [(KeyFlags, StaticString)] = [
        (.readOnly, "RO"), (.readWrite, "RW"), (.overwrite, "OW"), (.remove, "RM"), (.access, "access"),
        (.update, "update"), (.insert, "insert"), (.delete, "delete"), (.variable, "variable_flags"),
        (.notKey, "not_key"), (.incomplete, "incomplete"),
    ]
}

/// Where the keys of a command stand among its arguments, and what happens to them.
///
///     MSET key value key value          .from(1, step: 2, ...)
///     0    1   2     3   4
package struct KeySpec: Hashable, Sendable {
    /// Index of the first key; the command's name is argument 0.
    package var first: Int
    /// Index of the last key counted from the first one, or from the end if negative: -1 is the last argument.
    package var last: Int
    /// Distance between two keys.
    package var step: Int
    /// What the command does with them.
    package var flags: KeyFlags
    /// A remark for readers of COMMAND INFO.
    package var notes: String?
    /// If set, the keys follow this word, which is searched for from index `first`.
    var keyword: String?
    var search = Search.range

    /// How the keys are found from index `first`.
    enum Search: Hashable {
        case range
        /// That argument says how many keys follow it.
        case counted
        /// The first half of what follows STREAMS.
        case streams
        /// One key behind the last STORE or STOREDIST. `skipping` says how many values other options have.
        case option(skipping: [String: Int])
        /// The keys are not among the arguments.
        case undeclared
    }

    /// As many keys as the argument at an index says, right behind it.
    static func counted(at index: Int, step: Int = 1, _ flags: KeyFlags, notes: String? = nil) -> KeySpec {
        KeySpec(first: index, last: -1, step: step, flags: flags, notes: notes, search: .counted)
    }

    /// The streams of XREAD and XREADGROUP.
    static func streams(from index: Int, _ flags: KeyFlags) -> KeySpec {
        KeySpec(first: index, last: -1, step: 1, flags: flags, keyword: "STREAMS", search: .streams)
    }

    /// The keys that the patterns of SORT lead to.
    static func undeclared(_ flags: KeyFlags) -> KeySpec {
        KeySpec(first: 1, last: 0, step: 1, flags: flags, search: .undeclared)
    }

    /// Every argument but the name and the last one.
    static func allButLast(_ flags: KeyFlags) -> KeySpec {
        KeySpec(first: 1, last: -2, step: 1, flags: flags)
    }

    /// Whether clients have to ask COMMAND GETKEYS for these keys.
    var isUnknown: Bool { keyword == nil && search != .range && search != .counted }

    /// The key of a STORE or STOREDIST option. Without a keyword, clients cannot find it by a search.
    static func option(
        _ keyword: String?, from index: Int, skipping: [String: Int] = [:], _ flags: KeyFlags
    ) -> KeySpec {
        KeySpec(
            first: index, last: 0, step: 1, flags: flags, keyword: keyword,
            search: .option(skipping: skipping))
    }

    /// All arguments after a keyword.
    static func after(_ keyword: String, _ flags: KeyFlags) -> KeySpec {
        KeySpec(first: -2, last: -1, step: 1, flags: flags, notes: nil, keyword: keyword)
    }

    /// One key.
    static func at(_ index: Int, _ flags: KeyFlags, notes: String? = nil) -> KeySpec {
        KeySpec(first: index, last: 0, step: 1, flags: flags, notes: notes)
    }

    /// Keys from an index through the last argument.
    static func from(_ index: Int, step: Int = 1, _ flags: KeyFlags) -> KeySpec {
        KeySpec(first: index, last: -1, step: step, flags: flags, notes: nil)
    }

    /// Neighbouring keys.
    static func span(_ indices: ClosedRange<Int>, _ flags: KeyFlags) -> KeySpec {
        KeySpec(first: indices.lowerBound, last: indices.count - 1, step: 1, flags: flags, notes: nil)
    }
}

/// First key, last key and step: the three numbers of COMMAND INFO that cover all key specs of a command.
/// All zero for a command without keys; `last` counts from the end when negative.
@usableFromInline package struct KeyRange: Hashable, BitwiseCopyable, Sendable {
    /// Index of the first key.
    @usableFromInline package var first: Int16
    /// Index of the last key; -1 is the last argument.
    @usableFromInline package var last: Int16
    /// Distance between two keys.
    @usableFromInline package var step: Int16

    static let none = KeyRange(first: 0, last: 0, step: 0)

    init(first: Int16, last: Int16, step: Int16) {
        self.first = first
        self.last = last
        self.step = step
    }

    /// The smallest range that holds the keys at fixed positions of the specs, which stand in argument order.
    init(covering specs: [KeySpec]) {
        let specs = specs.filter { $0.keyword == nil && $0.search == .range }
        guard let head = specs.first, let tail = specs.last else {
            self = .none
            return
        }
        first = Int16(head.first)
        last = Int16(tail.last < 0 ? tail.last : tail.first + tail.last)
        step = Int16(specs.map(\.step).max() ?? 1)
    }
}
