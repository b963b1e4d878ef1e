import Memory

/// What a shard is made with.
package struct ShardConfiguration: Sendable {
    /// The secret of the key hash: random for each process.
    package var hashSeed: (UInt64, UInt64)
    /// How many databases.
    package var databaseCount = 16
    /// Address space to reserve; what is never used costs nothing. Up to 32 GiB a handle counts 8 bytes, up to
    /// 64 GiB 16, and so on: a larger reserve makes small entries a little larger.
    package var arenaBytes = 32 << 30
    /// Bytes of it that writes may use; nil for all. The rest is for what is there already: loaded at a start, or under another
    /// name, it may lie less densely than it did.
    package var limitBytes: Int?
    /// The NUMA node to take memory from; nil for wherever the core's first touch puts it.
    package var numaNode: Int?
    /// Whether a thread puts 2 MiB pages ahead of what is used: lookups among millions of keys
    /// cost about a third less.
    package var hugePages = true
    /// What that thread does first.
    package var placePageFeeder: @Sendable () -> Void = {}
    /// The wall clock at start, in microseconds: versions count on from it, so that those of an earlier run do
    /// not come again.
    package var startMicros: UInt64

    /// A configuration with the defaults for everything else.
    package init(hashSeed: (UInt64, UInt64), startMicros: UInt64) {
        self.hashSeed = hashSeed
        self.startMicros = startMicros
    }
}
