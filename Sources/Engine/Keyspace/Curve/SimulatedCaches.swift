import CacheTables
import Memory

/// Small caches of several sizes, which all get the requests for a sample of one shard's keys. Lives in that shard.
///
/// A key is in the sample if the low `shift` bits of its hash are zero, and each cache has that part of its size, as in SHARDS
/// (Waldspurger, Park, Garthwaite and Ahmad, FAST 2015). Reuse distances would only describe LRU; caches work for every policy.
///
/// The requests are those of the real cache's clients, who store a value after a miss. So the caches make up for the difference: a
/// smaller one that misses where the real one hits stores the key by itself, and a larger one that hits where the real one misses
/// ignores the store that follows.
struct SimulatedCaches: ~Copyable {
    let keys = Cells<SampledKey>(count: SampledKey.countMax) { index in
        SampledKey(next: index + 1 < SampledKey.countMax ? UInt16(index + 1) : SampledKey.none)
    }
    private let chains = Cells<UInt16>(count: SampledKey.countMax) { _ in SampledKey.none }
    private var firstFree: UInt16 = 0
    private(set) var keyCount = 0
    private(set) var keyBytes = 0
    private(set) var shift: Int
    /// A key has grown without a write, so the next one makes room in all caches.
    private var hasGrown = false
    /// Sampled reads so far.
    private var reads = 0
    var warmUp = CurveWarmUp()
    /// The shard's keys when `shift` was chosen.
    var shardKeysAtShift = 0
    let caches: Cells<SimulatedCache>
    /// By group: this shard's part of its limits.
    let limits: Cells<(max: Int, reserved: Int)>
    var hasReserves = false
    private var tags = SampledTags()
    var counts = CurveCounts()
    /// Where the scan is that brings in the keys which were there before; nil when it is over.
    var seeding: (database: Int, cursor: UInt64)?

    init(rules: EvictionRules, groups: Int, shift: Int, seed: UInt64) {
        self.shift = shift
        caches = Cells(count: CurveSizes.count) {
            SimulatedCache(rules: rules, groups: groups, seed: seed &+ 2 &* UInt64($0))
        }
        limits = Cells(count: groups) { _ in (.max, 0) }
    }

    var mask: UInt64 { 1 << UInt64(shift) - 1 }

    // MARK: Requests

    /// The bits of the hash that choose the sample stay as they are.
    static func id(_ hash: KeyHash, heap: Int) -> UInt64 {
        hash.rawValue ^ (UInt64(truncatingIfNeeded: heap) &* 0x9E37_79B9) << 32
    }

    /// - Parameter real: what the real cache holds; nil if it has missed.
    mutating func read(
        _ id: UInt64, heap: Int, group: Int, real: (bytes: Int, deadline: Int64)?, at now: UnixMillis
    ) {
        reads &+= 1
        if seeding == nil { noteReadForWarmUp() }
        var (key, hits) = (find(id), UInt8(0))
        if let key {
            var left = keys[key].holders
            while left != 0 {
                let size = left.trailingZeroBitCount
                left &= left &- 1
                let place = Int(keys[key].places[size])
                guard caches[size].residents[place].deadline >= now.rawValue else { continue }
                caches[size].touch(place, at: now, isWrite: false)
                hits |= 1 &<< size
            }
            keys[key].neededNoRefill = real == nil ? hits : 0
        }
        counts.noteRead(of: group, missed: ~hits, isRealMiss: real == nil, weight: Double(1 << shift))
        guard hits != .max else { return }
        if let known = key {
            remove(known, from: ~hits)
            // Without a holder it would leave the sample, and take its lifetime along.
            if real == nil, hits == 0 { return release(known) }
        }
        guard let real else { return }
        if key == nil {
            key = makeKey(id, heap: heap, group: group)
            if let key { setRealDeadline(real.deadline, of: key, at: now) }
        }
        guard let key else { return }
        resize(key, to: real.bytes)
        let (deadline, isBeyond) = now.rawValue.addingReportingOverflow(keys[key].lifetime)
        insert(key, into: ~hits, deadline: keys[key].deadline == .max || isBeyond ? .max : deadline, at: now)
        makeRoom(in: ~hits, after: group, at: now)
    }

    /// A cache that is half empty at its first read has lost no keys that a larger one would have.
    private mutating func noteReadForWarmUp() {
        let (bytes, capacity) = (caches[CurveSizes.present].bytes, caches[CurveSizes.present].capacity)
        if warmUp.reads == 0, bytes == 0 || capacity < .max && bytes <= capacity >> shift / 2 {
            warmUp.isOver = true
        }
        warmUp.reads += 1 << shift
    }

    mutating func write(
        _ id: UInt64, heap: Int, group: Int, bytes: Int, deadline: Int64, touching: Bool, at now: UnixMillis
    ) {
        guard let key = find(id) ?? makeKey(id, heap: heap, group: group) else { return }
        let holders = keys[key].holders
        let written = holders & ~keys[key].neededNoRefill
        keys[key].neededNoRefill = 0
        let mayHaveGrown = exchange(&hasGrown, with: false) || bytes > keys[key].bytes
        resize(key, to: bytes)
        renew(key, in: written, deadline: deadline, at: now)
        for size in 0..<CurveSizes.count where touching && written >> size & 1 != 0 {
            caches[size].touch(Int(keys[key].places[size]), at: now, isWrite: true)
        }
        insert(key, into: ~holders, deadline: deadline, at: now)
        makeRoom(in: mayHaveGrown ? .max : ~holders, after: group, at: now)
    }

    mutating func setDeadline(_ deadline: Int64, of id: UInt64, at now: UnixMillis) {
        if let key = find(id) { renew(key, in: keys[key].holders, deadline: deadline, at: now) }
    }

    mutating func setBytes(_ bytes: Int, of id: UInt64) {
        guard let key = find(id) else { return }
        if bytes > keys[key].bytes { hasGrown = true }
        resize(key, to: bytes)
    }

    /// A write that finds its key missing just after a read did is the refill, and no deletion.
    mutating func remove(_ id: UInt64) {
        guard let key = find(id), keys[key].neededNoRefill == 0 else { return }
        remove(key, from: .max)
        release(key)
    }

    /// - Parameter replacing: they are new; otherwise those that are known stay.
    mutating func setTags(_ names: TagList, of id: UInt64, replacing: Bool) {
        guard let key = find(id), replacing || !tags.has(key) else { return }
        tags.set(names, of: key, heap: Int(keys[key].heap))
    }

    mutating func invalidate(_ invalidation: TagInvalidation, heap: Int) {
        guard !invalidation.isSoft, !tags.isEmpty else { return }
        for key in tags.keys(coveredBy: invalidation, heap: heap) {
            remove(key, from: .max)
            release(key)
        }
    }

    mutating func removeAll(where goes: (SampledKey) -> Bool) {
        for key in 0..<keys.count where keyCount > 0 && keys[key].holders != 0 && goes(keys[key]) {
            remove(key, from: .max)
            release(key)
        }
    }

    /// A write that leaves the real deadline alone leaves the others alone too.
    private mutating func renew(_ key: Int, in sizes: UInt8, deadline: Int64, at now: UnixMillis) {
        guard deadline != keys[key].deadline else { return }
        setRealDeadline(deadline, of: key, at: now)
        for size in 0..<CurveSizes.count where sizes >> size & 1 != 0 {
            caches[size].setDeadline(deadline, at: Int(keys[key].places[size]))
        }
    }

    private mutating func setRealDeadline(_ deadline: Int64, of key: Int, at now: UnixMillis) {
        (keys[key].deadline, keys[key].lifetime) = (deadline, max(deadline, now.rawValue) &- now.rawValue)
    }

    // MARK: The rate

    /// The `shift` from which on the simulation costs little beside the requests. Those for large values take longer, and fewer of
    /// those values fit, so more of them are followed.
    static func shiftMin(bytesPerKey: Int) -> Int {
        bytesPerKey >= 32 << 10
            ? 0 : bytesPerKey >= 8 << 10 ? 1 : bytesPerKey >= 2 << 10 ? 2 : bytesPerKey >= 256 ? 3 : 4
    }

    /// While the rate is high, a smaller sample has to do.
    static func keysMax(shift: Int) -> Int { shift < 5 ? SampledKey.countMax / 4 : SampledKey.countMax - 1 }

    /// The first few keys say little about the size of the others, unless there are no others.
    var isTooDense: Bool {
        guard keyCount < Self.keysMax(shift: shift) else { return shift < 32 }
        return shift < 4 && (keyCount >= 16 || keyCount > 0 && reads > 4096)
            && shift < Self.shiftMin(bytesPerKey: keyBytes / keyCount)
    }

    /// Goes on with half of the sample.
    mutating func thinOut() {
        shift += 1
        let mask = mask
        removeAll { $0.id & mask != 0 }
        for size in 0..<caches.count { caches[size].eviction.history.resize(keys: caches[size].count) }
    }

    // MARK: The sampled keys

    @inline(__always) private static func chain(_ id: UInt64) -> Int {
        Int(truncatingIfNeeded: id >> 40) & (SampledKey.countMax - 1)
    }

    @inline(__always) private func find(_ id: UInt64) -> Int? {
        var key = chains[Self.chain(id)]
        while key != SampledKey.none {
            if keys[Int(key)].id == id { return Int(key) }
            key = keys[Int(key)].next
        }
        return nil
    }

    /// Nil if the sample is full, which `thinOut` prevents.
    private mutating func makeKey(_ id: UInt64, heap: Int, group: Int) -> Int? {
        guard firstFree != SampledKey.none else { return nil }
        let key = Int(firstFree)
        firstFree = keys[key].next
        keys[key] = SampledKey(id: id, next: chains[Self.chain(id)], group: UInt16(group), heap: UInt16(heap))
        chains[Self.chain(id)] = UInt16(key)
        keyCount += 1
        return key
    }

    /// Takes a key that no cache holds out of the sample.
    mutating func release(_ key: Int) {
        if !tags.isEmpty { tags.remove(key) }
        let (chain, next) = (Self.chain(keys[key].id), keys[key].next)
        if chains[chain] == key {
            chains[chain] = next
        } else {
            var before = Int(chains[chain])
            while keys[before].next != key { before = Int(keys[before].next) }
            keys[before].next = next
        }
        (keys[key].next, firstFree) = (firstFree, UInt16(key))
        (keyCount, keyBytes) = (keyCount - 1, keyBytes - keys[key].bytes)
    }

    private mutating func resize(_ key: Int, to bytes: Int) {
        let change = bytes - keys[key].bytes
        guard change != 0 else { return }
        (keys[key].bytes, keyBytes) = (bytes, keyBytes + change)
        for size in 0..<CurveSizes.count where keys[key].holders >> size & 1 != 0 {
            caches[size].add(bytes: change, to: keys[key].group)
        }
    }

    private mutating func insert(_ key: Int, into sizes: UInt8, deadline: Int64, at now: UnixMillis) {
        var left = sizes
        while left != 0 {
            let size = left.trailingZeroBitCount
            left &= left &- 1
            let (place, group) = (caches[size].count, keys[key].group)
            let clock = caches[size].eviction.clockOfNew(
                KeyHash(rawValue: keys[key].id), keys: place, at: now)
            caches[size].residents[place] = SimulatedCache.Resident(
                clock: clock, key: UInt16(key), group: group)
            caches[size].setDeadline(deadline, at: place)
            caches[size].tally(1, withClock: clock)
            caches[size].add(bytes: keys[key].bytes, to: group)
            keys[key].places[size] = UInt16(place)
        }
        keys[key].holders |= sizes
    }

    mutating func remove(_ key: Int, from sizes: UInt8) {
        var left = sizes & keys[key].holders
        keys[key].holders &= ~sizes
        keys[key].neededNoRefill &= ~sizes
        while left != 0 {
            let size = left.trailingZeroBitCount
            left &= left &- 1
            let place = Int(keys[key].places[size])
            caches[size].setDeadline(.max, at: place)
            caches[size].add(bytes: -keys[key].bytes, to: keys[key].group)
            caches[size].tally(-1, withClock: caches[size].residents[place].clock)
            let last = caches[size].residents[caches[size].count]
            caches[size].residents[place] = last
            keys[Int(last.key)].places[size] = UInt16(place)
        }
    }
}
