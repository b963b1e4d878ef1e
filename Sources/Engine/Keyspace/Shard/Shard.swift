import Memory

/// One core's keys and values: its databases over one arena. Lives on one core; others reach it by hop.
///
/// Every call is a function of the shard and its arguments; time comes in as `at now`. A value that does not fit the
/// arena is an answer (nil), not a trap, and leaves everything as it was.
///
/// The verbs are in files of their own: `Shard+Find`, `+Prefetch`, `+Store`, `+TakeBack`, `+Load`, `+Expiry`, `+Versions`,
/// `+Watch`, `+Move`, `+Scan`, `+Flush`, `+Views`, `+Check`; those of eviction and of compaction in the folders beside this one.
@usableFromInline @safe package struct Shard: ~Copyable {
    var arena: Arena
    let hasher: KeyHasher
    /// For the members of collections, whose scan cursors show hashes.
    let memberHasher: KeyHasher
    package var packingLimits = PackingLimits()
    /// For streams that have none of their own yet.
    package var idempotenceLimits = IdempotenceLimits()
    #if DEBUG
        package var witness: (any ShardWitness)?
    #endif
    var loose = LooseBlocks()
    var movedKeys: [MovedKey] = []
    /// How many databases there are.
    package let databaseCount: Int
    let databases: Databases
    /// No database from this number on has ever held a key, so expiry and eviction skip them.
    var databasesUsed = 1
    /// By heap: the database that has it, or had it last.
    var databaseOfHeap: [UInt16]
    /// Keys of all databases.
    package internal(set) var keyCount = 0
    /// Those of them that expire.
    var expiringKeyCount = 0

    /// Free memory beyond this goes back to the kernel.
    var spareBytesMax = Int.max
    var compaction = CompactionState()
    var shrinking = ShrinkState()
    /// How and what it evicts.
    var eviction: EvictionState
    /// The snapshot under way, if there is one.
    var snapshot = SnapshotState()
    /// The next version to give out.
    var nextVersion: UInt64
    /// A version taken when a client last chose one (`chooseVersion`).
    var lastChoice: UInt64 = 0
    /// Entries in no table that may come back (`storeForNow`).
    var entriesAside = 0
    /// Bytes of their blocks. They count as little as what a store replaces at once.
    var entryBytesAside = 0
    /// The latest time a call brought.
    var latest: UnixMillis
    /// While it is not nil, GET, MGET and MCREAD pin large values and add them here.
    package var pins: [PlacedPin]?
    /// Values that would take a buffer of replies beyond this are pinned although they are not large.
    package var copiedBytesMax = Int.max
    /// Pinned values do not count against the limit of the reply that is being written.
    package var arePinsFree = false
    /// While a log is replayed nothing expires: what expired then is in the log as a removal, and what was prolonged then
    /// must live until the log says so.
    package var isReplaying = false {
        didSet { arena.exceedsLimit = isReplaying }
    }
    /// Header flags of new entries: `own` while values are not shared (`sharesNumbers`), `tagged` during a store with a tag.
    var newFlags: UInt8 = 0
    /// What has expired stays where it lies, though nobody finds it: while clients are paused nothing changes.
    package var keepsExpired = false
    /// A deadline that has passed is stored like any other, and deletes nothing.
    package var keepsPastDeadlines = false
    /// The data is a copy: CAS versions are not replicated, so none is given out.
    package var isReplica = false {
        didSet { if !isReplica { servesLocalClient = false } }
    }
    /// On a replica, writes come from one of its own clients, and not from its primary or a file.
    package var servesLocalClient = false
    /// A client has set a deadline here while this was a replica.
    var hasLocalDeadlines = false
    /// Keys removed by the shard itself that somebody still has to hear of.
    var removals = RemovalNotes()
    package var observation = KeyObservation()
    /// The events since the core last took them, which it does every turn.
    package var events: [KeyEvent] = []
    package var awaited = AwaitedKeys()
    var absences = Absences()
    var groups = KeyGroupCounts()
    var ledger = GroupLedger()
    var transfers = TransferState()
    package var tagging = TagState()
    let compressed = CompressedValues()
    /// Versions that `noteGrowth` and `noteZeros` have given, and those before.
    var growths: [UInt64: UInt64] = [:]
    /// Which database the next expiry slice starts with.
    var expiryTurn = 0
    /// When `expire` has work next: exact when it ended, and no later than what has been scheduled since.
    var workDue: UnixMillis?

    /// Logical writes so far: stores, removals, expiry changes, keys flushed.
    package internal(set) var changes: UInt64 = 0
    /// Reads that found their key.
    package internal(set) var hits: UInt64 = 0
    /// Reads that did not.
    package internal(set) var misses: UInt64 = 0
    /// Keys whose time was over and that were removed.
    package internal(set) var expired: UInt64 = 0
    /// Keys that eviction removed.
    package internal(set) var evicted: UInt64 = 0
    /// Hash fields whose time was over and that were removed.
    package internal(set) var expiredFields: UInt64 = 0
    package var itemCounts = ItemCounts()
    /// What a read counts. It is set back if the read has to run again.
    package var hitCounts: (hits: UInt64, misses: UInt64, items: ItemCounts) {
        get { (hits, misses, itemCounts) }
        set { (hits, misses, itemCounts) = newValue }
    }
    var cachedCounts = CachedCounts()

    /// An empty shard; nil where the kernel refuses the address space.
    package init?(_ configuration: ShardConfiguration) {
        let count = configuration.databaseCount
        precondition(count >= 1 && count <= DatabaseIndex.countMax, "a shard has 1 to 16384 databases")
        guard
            let arena = Arena(
                byteCount: configuration.arenaBytes, limit: configuration.limitBytes,
                heaps: Shard.heapCount(databases: count),
                numaNode: configuration.numaNode,
                hugePages: configuration.hugePages, placePageFeeder: configuration.placePageFeeder)
        else { return nil }
        self.arena = arena
        hasher = KeyHasher(seed: configuration.hashSeed)
        memberHasher = KeyHasher(seed: (configuration.hashSeed.1, ~configuration.hashSeed.0))
        databaseCount = count
        databases = Databases(count: count)
        databaseOfHeap = (0..<Shard.heapCount(databases: count)).map { UInt16($0 % count) }
        eviction = EvictionState(seed: configuration.hashSeed.0 ^ configuration.hashSeed.1)
        snapshot.spareHeaps = Array(count..<Shard.heapCount(databases: count))
        nextVersion = Self.firstVersion(startMicros: configuration.startMicros)
        latest = UnixMillis(rawValue: Int64(clamping: configuration.startMicros / 1000))
    }

    deinit { databases.free() }

    /// A heap for each database and a spare one for each that is flushed during a snapshot. The arena needs one more.
    private static func heapCount(databases: Int) -> Int { min(2 * databases, 32767) }

    /// Bytes of all blocks: entries, segments, directories; and what is remembered of evicted keys. What
    /// maxmemory is compared with. What is flushed counts no more, although a snapshot may need it for a while: else nobody
    /// could write after FLUSHALL until it is done.
    package var usedBytes: Int {
        arena.usedBytes + eviction.byteCount - snapshot.bytesAside - entryBytesAside - loose.bytes
    }
    /// At most so much memory stands behind the arena and what is remembered of evicted keys.
    package var committedBytes: Int {
        arena.committedBytes + eviction.byteCount - snapshot.bytesAside - entryBytesAside - loose.bytes
    }
    /// Bytes that the shard may hold. What is loaded, or moves within it, may go beyond them.
    package var limitBytes: Int { arena.limitBytes }
    /// Bytes of them that hold nothing; below zero where something went beyond them.
    package var roomBytes: Int { arena.roomBytes }
    /// Bytes of pages that hold blocks, the waste between blocks included.
    @usableFromInline package var heldBytes: Int {
        arena.heldBytes + eviction.byteCount - snapshot.bytesAside - entryBytesAside - loose.bytes
    }

    /// Bytes of them that were never used: certain room, in one piece. There may be more where keys were removed.
    @usableFromInline package var untouchedBytes: Int { arena.untouchedBytes }
    /// What the arena keeps about its blocks, beside them.
    package var bookkeepingBytes: Int { arena.bookkeepingBytes }
}
