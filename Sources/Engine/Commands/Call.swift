import Keyspace
import Wire

/// One command on its way to a shard, with everything its outcome depends on: same call, same shard, same reply.
/// Not copyable: it is lent down the whole way, and a copy would cost more than a lookup.
@usableFromInline @frozen package struct Call: ~Copyable, ~Escapable {
    /// Which command.
    @usableFromInline package let command: CommandID
    /// Its arguments; the name is argument 0.
    @usableFromInline package let arguments: Arguments
    /// The hash of its first key; any value for a command without keys.
    @usableFromInline package let hash: KeyHash
    /// The database the connection has selected.
    @usableFromInline package let database: DatabaseIndex
    /// The time at which the command happens: a key has expired if its deadline is earlier.
    @usableFromInline package let now: UnixMillis
    /// Circumstances beyond the arguments.
    @usableFromInline package var flags: CallFlags
    /// How much later than `now` it runs, because it has had to wait. Its TTLs count from then.
    @usableFromInline package var lateMillis: Int32 = 0
    /// Bytes a string may have at most: `proto-max-bulk-len`.
    @usableFromInline package var stringLengthMax: Int
    /// How many databases the node has.
    @usableFromInline package var databaseCount: Int
    /// Where chance comes from (RANDOMKEY).
    @usableFromInline package var random: UInt64
    /// The node's `maxmemory`; 0 if it has none.
    @usableFromInline var maxMemory = 0
    /// `knownSlot`, or the largest number. The initial value of an optional would cost other modules a call.
    @usableFromInline var slotNumber: UInt16 = 0xFFFF

    /// The slot of its first key, if that has been computed.
    @inlinable package var knownSlot: Slot? {
        get { slotNumber != 0xFFFF ? Slot(slotNumber) : nil }
        set { slotNumber = newValue?.rawValue ?? 0xFFFF }
    }

    /// A call; `stringLengthMax` is 512 MiB unless configured.
    @_lifetime(copy arguments)
    package init(
        _ command: CommandID, _ arguments: Arguments, hash: KeyHash, database: DatabaseIndex, now: UnixMillis,
        flags: CallFlags = [], stringLengthMax: Int = 512 << 20, databaseCount: Int = 16,
        random: UInt64 = 0
    ) {
        self.command = command
        self.arguments = arguments
        self.hash = hash
        self.database = database
        self.now = now
        self.flags = flags
        self.stringLengthMax = stringLengthMax
        self.databaseCount = databaseCount
        self.random = random
    }

    /// A call on a node with this `maxmemory`.
    @_lifetime(copy arguments)
    @inlinable @inline(__always)
    package init(
        _ command: CommandID, _ arguments: Arguments, hash: KeyHash, database: DatabaseIndex, now: UnixMillis,
        lateMillis: Int32 = 0, flags: CallFlags, stringLengthMax: Int, databaseCount: Int, random: UInt64 = 0,
        maxMemory: Int, slot: Slot? = nil
    ) {
        self.slotNumber = slot?.rawValue ?? 0xFFFF
        self.lateMillis = lateMillis
        self.command = command
        self.arguments = arguments
        self.hash = hash
        self.database = database
        self.now = now
        self.flags = flags
        self.stringLengthMax = stringLengthMax
        self.databaseCount = databaseCount
        self.random = random
        self.maxMemory = maxMemory
    }

    /// Without it, each call is destroyed through a value witness, although there is nothing to do.
    @inlinable deinit {}

    /// A larger value can never fit, so a command refuses to build it. Values up to 1 MiB always pass, for transactions and
    /// scripts that may run on a full node. What a primary or the AOF has stored is never refused.
    var storedBytesMax: Int {
        maxMemory == 0 || flags.contains(.replays) ? .max : Thresholds(maxMemory).largestValue
    }
}

/// Circumstances of a call beyond its arguments.
@usableFromInline package struct CallFlags: OptionSet, BitwiseCopyable, Sendable {
    /// One bit a circumstance.
    @usableFromInline package let rawValue: UInt8

    /// The set with exactly these bits.
    @inlinable package init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The client asked not to touch access times (CLIENT NO-TOUCH).
    @inlinable package static var noTouch: CallFlags { CallFlags(rawValue: 1 << 0) }
    /// The call comes from a log: its time may be long past and must not decide anything.
    @inlinable package static var replays: CallFlags { CallFlags(rawValue: 1 << 2) }
    /// Belongs to a transaction, which holds all keys of its commands: nobody is waited for.
    @inlinable package static var holdsKeys: CallFlags { CallFlags(rawValue: 1 << 3) }
    /// The eviction policy in force keeps access frequencies instead of access times.
    @inlinable package static var tracksFrequency: CallFlags { CallFlags(rawValue: 1 << 1) }
}

extension Call {
    /// The first key of most commands.
    @inline(__always)
    var key: RawSpan {
        @_lifetime(copy self)
        get { arguments[1] }
    }

    /// An argument that must be an integer.
    @inline(__always)
    func integer(at index: Int) throws(CommandError) -> Int64 {
        guard let value = Decimal.parse(arguments[index]) else { throw .notInteger }
        return value
    }

    /// An argument that must be a 32-bit integer.
    func narrowInteger(at index: Int, else error: CommandError? = nil) throws(CommandError) -> Int {
        guard let value = Decimal.parse(arguments[index]) else { throw error ?? .notInteger }
        guard let narrow = Int32(exactly: value) else { throw error ?? .outOfIntRange }
        return Int(narrow)
    }

    /// The Unix time in milliseconds at which the call runs. What is left of a TTL is measured from it.
    var presentMillis: Int64 { now.rawValue &+ Int64(lateMillis) }

    /// The Unix time in milliseconds from which a TTL counts. A TTL that is not positive has to be over at `now`.
    func start(ofTTL ttl: Int64) -> Int64 { ttl > 0 ? presentMillis : now.rawValue }

    /// Whether a key that is to expire then is gone at once. Not where a log is replayed: what follows there may prolong it.
    func isOver(_ deadline: UnixMillis, on shard: borrowing Shard) -> Bool {
        deadline <= now && !flags.contains(.replays) && !shard.keepsPastDeadlines
    }

    /// How long a string may grow. Another node has accepted a replayed write under its own `proto-max-bulk-len`.
    var stringLimit: Int { flags.contains(.replays) ? max(stringLengthMax, Int(Int32.max)) : stringLengthMax }

    /// An argument that must name a database.
    func databaseIndex(at index: Int) throws(CommandError) -> DatabaseIndex {
        let number = try narrowInteger(at: index)
        guard 0..<databaseCount ~= number else { throw .databaseOutOfRange }
        return DatabaseIndex(number: number)
    }
}

extension Call {
    /// The arguments that are its keys.
    package var keyIndices: KeyIndices { command.keyIndices(in: arguments) }
}

extension CommandError {
    /// Not inlined, so that a command that succeeds prepares nothing for it.
    @inline(never) func write(for call: borrowing Call, reply: inout ReplyWriter) {
        write(for: call.command, call.arguments, reply: &reply)
    }
}
