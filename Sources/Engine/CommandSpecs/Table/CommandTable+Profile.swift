import Wire

/// What dispatch needs to know of a command, in one read of at most sixteen bytes.
///
///     | flags 4 | first 2 | last 2 | step 2 | arity 2 | route 2 | propagation 1 |
@usableFromInline package struct CommandProfile: BitwiseCopyable, Sendable {
    /// What it may do and when it may run.
    @usableFromInline package let flags: CommandFlags
    /// Where its keys are; for a container, where those of its subcommands are.
    @usableFromInline package let keys: KeyRange
    /// Number of arguments, the name included; negative where that is the least number.
    @usableFromInline package let arity: Int16
    /// Where it runs.
    package let route: Route
    /// How it appears in the journal.
    @usableFromInline package let propagation: Propagation

    init(_ spec: CommandSpec) {
        // A container that runs on a shard writes if one of its subcommands does.
        let writing = spec.route == .connection ? [] : spec.subcommands.filter { $0.flags.contains(.write) }
        let grows = spec.subcommands.contains { $0.flags.contains(.denyOOM) }
        flags = spec.flags.union(writing.isEmpty ? [] : .write).union(grows ? .grows : [])
        arity = Int16(spec.arity)
        route = spec.route
        propagation = writing.first?.propagation ?? spec.propagation
        let inside = spec.subcommands.lazy.map(\.keyRange).first { $0 != .none }
        keys = spec.route == .connection ? .none : inside ?? spec.keyRange
    }

    /// Says whether a call with this many arguments is acceptable.
    @inlinable
    package func accepts(argumentCount: Int) -> Bool {
        _fastPath(argumentCount == Int(arity)) || arity < 0 && argumentCount &+ Int(arity) >= 0
    }

    /// Whether a full node refuses a request: its command has `denyOOM`, or its subcommand.
    @inlinable @inline(__always)
    package func deniesOOM(_ command: CommandID, _ arguments: borrowing Arguments) -> Bool {
        flags.contains(.denyOOM) || flags.contains(.grows) && Self.subcommandDeniesOOM(command, arguments)
    }

    @usableFromInline @inline(never)
    static func subcommandDeniesOOM(_ command: CommandID, _ arguments: borrowing Arguments) -> Bool {
        guard command.isContainer, let id = CommandTable.namedSubcommand(of: command, arguments) else {
            return false
        }
        return CommandTable.spec(of: id).flags.contains(.denyOOM)
    }

    /// Says whether every key has what belongs to it. MSET with an odd one out must not be split over shards: any
    /// one shard answers it with the error.
    @inlinable
    package func pairsUp(argumentCount: Int) -> Bool {
        keys.step < 2 || (argumentCount - Int(keys.first)) % Int(keys.step) == 0
    }

    /// The indices of the keys at fixed positions in a call with this many arguments; empty where it names none.
    @inlinable @inline(__always)
    package func keyIndices(argumentCount: Int) -> KeyIndices {
        guard keys.first > 0, Int(keys.first) < argumentCount else {
            return KeyIndices(first: 0, end: 0, step: 1)
        }
        let last = keys.last < 0 ? argumentCount + Int(keys.last) : min(Int(keys.last), argumentCount - 1)
        return KeyIndices(first: Int(keys.first), end: last + 1, step: Int(keys.step))
    }
}

/// The argument indices of a call's keys.
@usableFromInline @frozen package struct KeyIndices: RandomAccessCollection, BitwiseCopyable, Sendable {
    @usableFromInline let first: Int
    @usableFromInline let end: Int
    @usableFromInline let step: Int
    /// How many lie from `first` to `end`.
    @usableFromInline let runCount: Int
    /// A key in front of the others, or 0.
    @usableFromInline var leading = 0

    static var none: KeyIndices { KeyIndices(first: 0, end: 0, step: 1) }

    @inlinable @inline(__always)
    init(first: Int, end: Int, step: Int) {
        self.first = first
        self.end = end
        self.step = step
        // A division is slow.
        let span = Swift.max(0, end - first)
        runCount = step == 1 ? span : step == 2 ? (span + 1) >> 1 : (span + step - 1) / step
    }

    /// Position of the first key among the keys.
    @inlinable package var startIndex: Int { 0 }
    /// Number of keys.
    @inlinable package var endIndex: Int { runCount &+ (leading > 0 ? 1 : 0) }
    /// The argument index of the key at this position among the keys.
    @inlinable package subscript(position: Int) -> Int {
        leading == 0 ? first &+ position &* step : position == 0 ? leading : first &+ (position &- 1) &* step
    }
}

extension CommandTable {
    /// The profile of a command.
    @inlinable @inline(__always)
    package static func profile(of id: CommandID) -> CommandProfile { index.profile(of: id) }
}
