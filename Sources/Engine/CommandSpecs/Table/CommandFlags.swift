/// What a command may do and when it may run: the flags of COMMAND INFO, under Redis's names.
@usableFromInline package struct CommandFlags: OptionSet, Hashable, BitwiseCopyable, Sendable {
    /// One bit a flag; the order is the order in which COMMAND INFO prints them.
    @usableFromInline package let rawValue: UInt32

    /// The set with exactly these bits.
    @inlinable
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    /// May change data.
    @inlinable package static var write: CommandFlags { CommandFlags(rawValue: 1 << 0) }
    /// Reads data and never changes it.
    @inlinable package static var readonly: CommandFlags { CommandFlags(rawValue: 1 << 1) }
    /// Refused while memory is above `maxmemory` and nothing can be evicted.
    @inlinable package static var denyOOM: CommandFlags { CommandFlags(rawValue: 1 << 2) }
    /// For operators.
    @inlinable package static var admin: CommandFlags { CommandFlags(rawValue: 1 << 3) }
    /// Part of publish and subscribe.
    @inlinable package static var pubsub: CommandFlags { CommandFlags(rawValue: 1 << 4) }
    /// Not callable from scripts.
    @inlinable package static var noScript: CommandFlags { CommandFlags(rawValue: 1 << 5) }
    /// May keep its client waiting.
    @inlinable package static var blocking: CommandFlags { CommandFlags(rawValue: 1 << 6) }
    /// Answers while the data set is being loaded.
    @inlinable package static var loading: CommandFlags { CommandFlags(rawValue: 1 << 7) }
    /// Answers on a replica whose data is stale.
    @inlinable package static var stale: CommandFlags { CommandFlags(rawValue: 1 << 8) }
    /// Not shown by MONITOR.
    @inlinable package static var skipMonitor: CommandFlags { CommandFlags(rawValue: 1 << 9) }
    /// Not kept in the slow log.
    @inlinable package static var skipSlowlog: CommandFlags { CommandFlags(rawValue: 1 << 10) }
    /// Takes the place of ASKING on an importing node.
    @inlinable package static var asking: CommandFlags { CommandFlags(rawValue: 1 << 11) }
    /// Constant or logarithmic time.
    @inlinable package static var fast: CommandFlags { CommandFlags(rawValue: 1 << 12) }
    /// Allowed before authentication.
    @inlinable package static var noAuth: CommandFlags { CommandFlags(rawValue: 1 << 13) }
    /// A valid call may name no key at all.
    @inlinable package static var noMandatoryKeys: CommandFlags { CommandFlags(rawValue: 1 << 14) }
    /// Refused while a replica swaps in a new data set.
    @inlinable package static var noAsyncLoading: CommandFlags { CommandFlags(rawValue: 1 << 15) }
    /// Refused inside MULTI.
    @inlinable package static var noMulti: CommandFlags { CommandFlags(rawValue: 1 << 16) }
    /// Keys are not at fixed positions.
    @inlinable package static var movableKeys: CommandFlags { CommandFlags(rawValue: 1 << 17) }
    /// Answers while a script overstays its time.
    @inlinable package static var allowBusy: CommandFlags { CommandFlags(rawValue: 1 << 18) }
    /// Can add data without `denyOOM`, or has a subcommand that can: it waits for eviction, but is not refused for that flag. COMMAND INFO does not show it.
    @inlinable package static var grows: CommandFlags { CommandFlags(rawValue: 1 << 19) }
    /// Either of the two with which a command asks the memory limits.
    @inlinable package static var addingData: CommandFlags { [.denyOOM, .grows] }

    /// Flags with their names, in print order.
    static let names: [(CommandFlags, StaticString)] = [
        (.write, "write"), (.readonly, "readonly"), (.denyOOM, "denyoom"), (.admin, "admin"),
        (.pubsub, "pubsub"), (.noScript, "noscript"), (.blocking, "blocking"), (.loading, "loading"),
        (.stale, "stale"), (.skipMonitor, "skip_monitor"), (.skipSlowlog, "skip_slowlog"),
        (.asking, "asking"), (.fast, "fast"), (.noAuth, "no_auth"),
        (.noMandatoryKeys, "no_mandatory_keys"), (.noAsyncLoading, "no_async_loading"),
        (.noMulti, "no_multi"), (.movableKeys, "movablekeys"), (.allowBusy, "allow_busy"),
    ]
}

/// The families of access control: what `+@string` or `-@dangerous` names.
package struct CommandCategories: OptionSet, Hashable, Sendable {
    /// One bit a category; the order is the order in which COMMAND INFO prints them.
    package let rawValue: UInt32

    /// The set with exactly these bits.
    package init(rawValue: UInt32) { self.rawValue = rawValue }

    static let keyspace = CommandCategories(rawValue: 1 << 0)
    static let read = CommandCategories(rawValue: 1 << 1)
    static let write = CommandCategories(rawValue: 1 << 2)
    static let set = CommandCategories(rawValue: 1 << 3)
    static let sortedSet = CommandCategories(rawValue: 1 << 4)
    static let list = CommandCategories(rawValue: 1 << 5)
    static let hash = CommandCategories(rawValue: 1 << 6)
    static let hyperloglog = CommandCategories(rawValue: 1 << 9)
    static let geo = CommandCategories(rawValue: 1 << 10)
    static let stream = CommandCategories(rawValue: 1 << 11)
    static let string = CommandCategories(rawValue: 1 << 7)
    static let bitmap = CommandCategories(rawValue: 1 << 8)
    static let pubsub = CommandCategories(rawValue: 1 << 12)
    static let admin = CommandCategories(rawValue: 1 << 13)
    static let fast = CommandCategories(rawValue: 1 << 14)
    static let slow = CommandCategories(rawValue: 1 << 15)
    static let blocking = CommandCategories(rawValue: 1 << 16)
    static let dangerous = CommandCategories(rawValue: 1 << 17)
    static let connection = CommandCategories(rawValue: 1 << 18)
    static let transaction = CommandCategories(rawValue: 1 << 19)
    static let scripting = CommandCategories(rawValue: 1 << 20)

    /// Every category with its name, in print order. Those without commands yet are known names all the same:
    /// `COMMAND LIST FILTERBY ACLCAT geo` is an empty list, not an error.
    package static let names: [(category: CommandCategories, name: StaticString)] = {
        let inOrder: [StaticString] = [
            "keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap",
            "hyperloglog", "geo", "stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous",
            "connection", "transaction", "scripting",
        ]
        return inOrder.enumerated().map { (CommandCategories(rawValue: 1 << UInt32($0)), $1) }
    }()

    /// What follows from the flags alone: a write is in @write, an admin command is dangerous, and every command
    /// is either fast or slow.
    static func implied(by flags: CommandFlags) -> CommandCategories {
        var categories: CommandCategories = flags.contains(.fast) ? .fast : .slow
        if flags.contains(.write) { categories.insert(.write) }
        if flags.contains(.readonly) { categories.insert(.read) }
        if flags.contains(.admin) { categories.formUnion([.admin, .dangerous]) }
        if flags.contains(.pubsub) { categories.insert(.pubsub) }
        if flags.contains(.blocking) { categories.insert(.blocking) }
        return categories
    }
}
