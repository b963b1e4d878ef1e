import Wire

/// Identifies the key of a lease. Keys whose seeded 64-bit hashes collide share a lease, which only makes one wait for the other.
package struct LeaseName: Hashable, Sendable {
    package let hash: UInt64
    package let database: Int

    package init(hash: UInt64, database: Int) { (self.hash, self.database) = (hash, database) }
}

/// The right to store one key. Times are milliseconds since 1970.
package struct Lease: Sendable {
    package enum Kind: Sendable {
        /// Of `LEASE.GET`, or a Memcached placeholder.
        case explicit
        /// Of a plain read under `stampede-prefix`: the key was missing, or is about to expire.
        case miss, earlyMiss
    }

    /// 0 stands for a Memcached client's placeholder, which no `LEASE.SET` can fulfil.
    package let token: Int64
    package let grantedAt: Int64
    package fileprivate(set) var deadline: Int64
    let slot: Int
    var hasWaiters = false
    var kind = Kind.explicit
    /// The first `keyBytesMax` bytes of its key.
    var key: [UInt8] = []
    /// Plain reads that were given a miss beside the holder, and how many of them because the load was overdue.
    var extraLoaders: Int32 = 0
    var overdueMisses: Int32 = 0
    /// Milliseconds from the grant to the first overdue miss. That reader may be the holder, which has not begun to load before.
    var waitedMillis: Int32 = 0

    var loadBegan: Int64 { grantedAt + Int64(waitedMillis) }

    static var keyBytesMax: Int { 256 }

    /// Of a key that was cut, only the pattern's leading text can be compared.
    fileprivate func mayMatch(_ pattern: [UInt8], compiled glob: Glob) -> Bool {
        guard key.count == Self.keyBytesMax else { return glob.matches(key.span.raw) }
        return zip(pattern.prefix { !"*?[\\".utf8.contains($0) }, key).allSatisfy(==)
    }

    /// A clock that is set back ends the lease instead of prolonging it.
    func isLive(at now: Int64) -> Bool { now < deadline && now >= grantedAt - 1000 }
}

/// The lease counters of `INFO`.
package struct LeaseCounts: Sendable {
    package var granted = 0
    package var fulfilled = 0
    package var released = 0
    package var expired = 0
    package var voided = 0
    package var setsRefused = 0
    package var staleReplies = 0
    package var busyReplies = 0

    package init() {}
}

/// The leases of one shard: at most one per key, and `countMax` in all.
package struct LeaseTable {
    /// The longest lease, and the longest wait for one.
    package static var millisMax: Int64 { 3_600_000 }

    package var countMax = 100_000
    package var counts = LeaseCounts()
    /// Leases that have ended while clients waited for them. Taken every turn.
    package var ended: [LeaseName] = []
    /// The error for a `LEASE.GET` that would get a lease, while no client can write here.
    package var refusal: String?
    package var stampede = StampedeTable()
    /// How many of the leases belong to plain reads.
    package private(set) var implicitCount = 0
    private var leases = LeaseMap<Lease>()
    private var keyBytes = 0
    private var strays = StrayLoaders()
    package private(set) var lastToken: Int64 = 0
    /// No lease that a sweep has seen, or that is newer, ends before this.
    private var earliestDeadline = Int64.max
    private var sweptAt = Int64.min

    package init() {}

    package var count: Int { leases.count }
    package var isEmpty: Bool { leases.isEmpty }
    package var byteCount: Int {
        leases.byteCount + stampede.byteCount + strays.byteCount + keyBytes
    }
    /// Whether a client may be loading a key, under a lease or after its end.
    package var hasLoaders: Bool { !leases.isEmpty || !strays.isEmpty }
    /// Whether `noteWrite` has to hear of writes.
    package var watchesWrites: Bool { hasLoaders || stampede.hasUnfilled }

    /// False if the key certainly has no lease, which saves hashing it.
    package func mayConcern(_ key: RawSpan) -> Bool {
        leases.count > implicitCount || stampede.prefixes.contains(key)
    }

    package func lease(on name: LeaseName, at now: Int64) -> Lease? {
        leases[name].flatMap { $0.isLive(at: now) ? $0 : nil }
    }

    /// Leases a key that has no live lease. Returns the token, or nil if the table is full.
    ///
    /// Tokens follow the clock and stay below 2^53 until 2089. Their random part keeps a token of a former primary from matching.
    package mutating func grant(
        _ name: LeaseName, key: RawSpan, kind: Lease.Kind = .explicit, slot: Int, millis: Int64,
        at now: Int64,
        random: UInt64
    ) -> Int64? {
        let millisOf2020: Int64 = 1_577_836_800_000
        let token = max(lastToken + 1, max(0, now - millisOf2020) << 12 | Int64(random & 0x7FF))
        let lease = Lease(
            token: token, grantedAt: now, deadline: now + millis, slot: slot, kind: kind,
            key: key.extracting(first: Lease.keyBytesMax).copied())
        guard insert(lease, name, at: now) else { return nil }
        lastToken = token
        if kind == .explicit { counts.granted += 1 }
        return token
    }

    /// Has the end of the key's lease reported in `ended`. Without a live lease, records that of a Memcached placeholder.
    package mutating func expectEnd(of name: LeaseName, slot: Int, by deadline: Int64, at now: Int64) {
        if lease(on: name, at: now) == nil {
            _ = insert(Lease(token: 0, grantedAt: now, deadline: deadline, slot: slot), name, at: now)
        }
        leases[name]?.hasWaiters = true
    }

    /// The key's lease, if it is live and has this token.
    package func lease(on name: LeaseName, token: Int64, at now: Int64) -> Lease? {
        lease(on: name, at: now).flatMap { token > 0 && $0.token == token ? $0 : nil }
    }

    /// Moves the end of a lease to `millis` from now. False if the token is no longer valid.
    package mutating func extend(_ name: LeaseName, token: Int64, millis: Int64, at now: Int64) -> Bool {
        guard lease(on: name, token: token, at: now) != nil else { return false }
        leases[name]?.deadline = now + millis
        earliestDeadline = min(earliestDeadline, now + millis)
        return true
    }

    package mutating func fulfil(_ name: LeaseName) { if remove(name) { counts.fulfilled += 1 } }
    package mutating func release(_ name: LeaseName) { if remove(name) { counts.released += 1 } }

    package mutating func void(_ name: LeaseName) {
        if let lease = end(name) { strays.void(name, ending: lease) }
    }

    /// Returns the lease if it belonged to plain reads.
    @discardableResult
    private mutating func end(_ name: LeaseName) -> Lease? {
        let plain = leases[name].flatMap { $0.kind == .explicit ? nil : $0 }
        if let plain { strays.add(plain, of: name, countMax: stampede.countMax) }
        if remove(name) { counts.voided += 1 }
        return plain
    }

    /// Whether a loader whose lease was voided may still write the key.
    package func hasStrayLoader(_ name: LeaseName, at now: Int64) -> Bool { strays.mayWrite(name, at: now) }

    /// Whether the key's value may be from such a loader, and older than a read that is still waiting.
    package func hasStrayValue(_ name: LeaseName, at now: Int64) -> Bool {
        strays.mayHaveWritten(name, waitMillis: stampede.leaseMillis, at: now)
    }

    /// The token under which the oldest of the plain reads that are loading the key got its miss.
    package func oldestPlainToken(of name: LeaseName, at now: Int64) -> Int64? {
        strays.oldestToken(of: name, at: now)
            ?? lease(on: name, at: now).flatMap { $0.kind == .explicit ? nil : $0.token }
    }

    /// A plain read of a leased key has been given the miss.
    package mutating func addLoader(of name: LeaseName, isOverdue: Bool, at now: Int64) {
        guard var lease = leases[name], lease.extraLoaders < .max else { return }
        lease.extraLoaders += 1
        if isOverdue {
            if lease.overdueMisses == 0 { lease.waitedMillis = Int32(clamping: now - lease.grantedAt) }
            lease.overdueMisses += 1
        }
        leases[name] = lease
    }

    package mutating func release(_ name: LeaseName, token: Int64) {
        if leases[name]?.token == token { release(name) }
    }

    /// A write names the key, which ends its lease.
    /// - Parameter prefix: the index of the key's `stampede-prefix`.
    package mutating func noteWrite(
        of name: LeaseName, prefix: Int?, _ write: StampedeTable.Write, at now: Int64
    ) {
        removeIfExpired(name, at: now)
        let lease = leases[name].flatMap { $0.kind == .explicit ? nil : $0 }
        if lease != nil { stampede.counts.fills += 1 }
        guard write != .other, let prefix else {
            stampede.noteWrite(of: name)
            return strays.void(name, ending: end(name))
        }
        if strays.mayWrite(name, at: now) {
            // It is unknown whose load this was.
            stampede.noteWrite(of: name)
        } else {
            stampede.noteFill(
                of: name, prefix: prefix, under: lease, replacesValue: write == .replacement, at: now)
        }
        end(name)
        strays.noteStore(of: name)
    }

    /// Other prefixes end the leases of plain reads.
    package mutating func setStampedePrefixes(_ prefixes: StampedePrefixes) {
        guard prefixes != stampede.prefixes else { return }
        for (name, lease) in leases.all where lease.kind != .explicit { end(name) }
        strays = StrayLoaders()
        stampede.reset(prefixes: prefixes)
    }

    /// A replica keeps the leases of plain reads: the write that ends one arrives from its primary.
    package mutating func voidExplicit() {
        guard leases.count > implicitCount else { return }
        for (name, lease) in leases.all where lease.kind == .explicit { void(name) }
    }

    package mutating func removeIfExpired(_ name: LeaseName, at now: Int64) {
        guard let lease = leases[name], !lease.isLive(at: now) else { return }
        if remove(name) { counts.expired += 1 }
        guard lease.kind == .miss else { return }
        stampede.counts.unfilled += 1
        stampede.markUnfilled(name, since: lease.loadBegan, at: now)
    }

    /// The keys are served in another role or place. That says nothing against the rows that plain readers are loading.
    package mutating func voidAll(where isLost: (_ database: Int, _ slot: Int) -> Bool) {
        for name in leases.all.compactMap({ isLost($0.key.database, $0.value.slot) ? $0.key : nil }) {
            end(name)
        }
    }

    /// All keys of a database, or with nil of all databases, are invalidated.
    package mutating func voidAll(in database: Int?) {
        for name in leases.all.map(\.key) where name.database == database ?? name.database { void(name) }
        strays.voidAll(in: database)
    }

    /// The keys of a database that match one of the patterns are invalidated.
    package mutating func voidAll(in database: Int, matching patterns: [[UInt8]]) {
        let globs = patterns.map { Glob($0.span.raw) }
        for (name, lease) in leases.all where name.database == database {
            if zip(patterns, globs).contains(where: lease.mayMatch) { void(name) }
        }
        // Their keys are not known, and they hold no lease that could be lost.
        strays.voidAll(in: database)
    }

    /// Whether `sweep` has more slices to do before it has seen everything once.
    package var isSweeping: Bool { leases.isSweeping || strays.isSweeping }

    /// Removes the expired among a slice of the leases, and shrinks the table once it is nearly empty.
    package mutating func sweep(at now: Int64) {
        let begins = !isSweeping
        let isDue = begins && now >= earliestDeadline
        if begins { stampede.sweep(at: now) }
        if isDue { (sweptAt, earliestDeadline) = (now, .max) }
        if isDue || leases.isSweeping {
            var (expired, earliest) = ([LeaseName](), earliestDeadline)
            leases.sweepSlice {
                if $1.isLive(at: now) { earliest = min(earliest, $1.deadline) } else { expired.append($0) }
            }
            earliestDeadline = earliest
            for name in expired { removeIfExpired(name, at: now) }
        }
        // Gives the parts back.
        if leases.isEmpty { leases = LeaseMap() }
        if begins || strays.isSweeping { strays.sweep(waitMillis: stampede.leaseMillis, at: now) }
    }

    private mutating func insert(_ lease: Lease, _ name: LeaseName, at now: Int64) -> Bool {
        removeIfExpired(name, at: now)
        if remove(name) { counts.expired += 1 }
        // A full table begins ten sweeps a second at most, and sweeps only until it has room.
        if leases.count >= countMax, now >= sweptAt + 100 { sweep(at: now) }
        while leases.count >= countMax, isSweeping { sweep(at: now) }
        guard leases.count < countMax else { return false }
        if lease.kind != .explicit {
            guard implicitCount < stampede.countMax else { return false }
            implicitCount += 1
        }
        leases[name] = lease
        keyBytes += lease.key.count
        earliestDeadline = min(earliestDeadline, lease.deadline)
        return true
    }

    /// Returns whether a token of `LEASE.GET` has become invalid.
    private mutating func remove(_ name: LeaseName) -> Bool {
        guard let lease = leases.removeValue(forKey: name) else { return false }
        keyBytes -= lease.key.count
        if lease.hasWaiters { ended.append(name) }
        if lease.kind != .explicit { implicitCount -= 1 }
        return lease.token > 0 && lease.kind == .explicit
    }
}
