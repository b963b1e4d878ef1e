/// What one shard knows of its key groups (`key-group`), and its part of the hit-ratio curve. Lives in that shard.
///
/// A key's group is not stored: it follows from the name. So when the prefixes change, the counts start from nothing, and a scan adds
/// the keys in the background. A key's place in a scan depends only on its hash. Changes of the keys behind the cursor are booked, and
/// those of the others are not, since the scan will see their result. The counts are exact as soon as it ends.
struct GroupLedger: ~Copyable {
    /// One group on this shard.
    struct Account {
        var events = GroupEvents()
        var held = Footprint()
        /// What `held.bytes` lacks to follow only real changes: those of keys that await the recount, less the keys that it has found.
        var recountCorrection = 0
        /// With no more bytes than this, it loses no key to the node's eviction. Below 0 without a reserve.
        var floor = -1
        /// With more bytes than this, writes have to ask first.
        var ceiling = Int.max
        /// Above so many bytes the core has to look at the group again.
        var alarm = Int.max
        /// Its bytes on the other shards.
        var elsewhere = 0
        var isLimited = false
        var isProtected = false
        /// It is in `changed`.
        var hasChanged = false
    }

    /// One database's part of the accounts, which a flush takes away.
    struct Part {
        /// By group; empty until the database has had a key.
        var held: [Footprint] = []
        /// The cursor of the recount; the largest number when that is over.
        var cursor = UInt64.max
    }

    /// While this is false nothing else here is used.
    var isOn = false
    /// A group may be above its `max`, so a write has to be admitted.
    var isStrained = false
    /// An entry of no more bytes than this fits into every group.
    var entryBytesSure = Int.max
    /// The collection that has last grown beyond its group's `max`.
    var outgrown: (key: [UInt8], database: DatabaseIndex)?
    /// A key whose hash has none of these bits is in the curve's sample.
    var sampleMask = UInt64.max
    var tree = PrefixTree([])
    var accounts = Cells<Account>(count: 0) { _ in Account() }
    var parts = Cells<Part>(count: 0) { _ in Part() }
    /// The databases whose recount is not over.
    var uncountedDatabases = 0
    /// The sum of the groups that are protected.
    var protected = Footprint()
    var bytes = 0
    /// `Shard.changes` before the last write, by which a command's second step is known.
    var changesAtWrite = UInt64.max
    /// The groups with limits whose keys have changed since the core last asked. Bound: each once.
    var changed: [Int] = []
    var rules: [KeyGroupRule] = []
    var generation = 0
    var search = GroupSearch(groups: 0)
    var timeline = TickTimeline()
    /// None or one.
    var curves = Cells<SimulatedCaches>(count: 0) { _ in preconditionFailure("no cell is made") }

    /// Whether eviction has to look at the group of each key.
    @inline(__always) var mayProtect: Bool { protected.keys > 0 || uncountedDatabases > 0 }

    @inline(__always) mutating func book(_ change: Footprint, to group: Int, in database: Int) {
        if parts[database].held.isEmpty {
            parts[database].held = Array(repeating: Footprint(), count: accounts.count)
        }
        parts[database].held[group] += change
        add(change, to: group)
    }

    @inline(__always) private mutating func add(_ change: Footprint, to group: Int) {
        accounts[group].held += change
        bytes &+= change.bytes
        guard accounts[group].isLimited else { return }
        if accounts[group].isProtected { protected += change }
        if accounts[group].held.bytes > accounts[group].alarm { isStrained = true }
        updateProtection(of: group)
        guard !accounts[group].hasChanged else { return }
        accounts[group].hasChanged = true
        changed.append(group)
    }

    @inline(__always) mutating func updateProtection(of group: Int) {
        let held = accounts[group].held
        guard accounts[group].isProtected != (held.bytes <= accounts[group].floor) else { return }
        accounts[group].isProtected.toggle()
        protected += accounts[group].isProtected ? held : -held
    }

    /// The database has no keys any more.
    mutating func clear(_ database: Int) {
        for (group, held) in parts[database].held.enumerated() where held.keys > 0 { add(-held, to: group) }
        if parts[database].cursor != .max { uncountedDatabases -= 1 }
        parts[database] = Part()
    }

    /// The protected keys of one database.
    func protected(in database: Int) -> Footprint {
        var sum = Footprint()
        for (group, held) in parts[database].held.enumerated() where accounts[group].isProtected {
            sum += held
        }
        return sum
    }
}
