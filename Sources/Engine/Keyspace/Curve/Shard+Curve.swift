import Memory

// A shard's part of the hit-ratio curve: see `SimulatedCaches`. It needs `setKeyGroups`, be it with `other` alone.
extension Shard {
    @inline(__always) package var hasCurve: Bool { ledger.curves.count != 0 }

    /// Whether `seedCurve` has work left.
    package var isSeedingCurve: Bool { hasCurve && ledger.curves[0].seeding != nil }

    /// Starts anew, under the eviction rules in force.
    package mutating func startCurve(at now: UnixMillis) {
        precondition(ledger.isOn, "the curve counts by key group")
        var shift = keyCount > 0 ? SimulatedCaches.shiftMin(bytesPerKey: usedBytes / keyCount) : 0
        while keyCount >> shift >= SimulatedCaches.keysMax(shift: shift) { shift += 1 }
        let (rules, groups, seed) = (eviction.rules, ledger.rules.count, eviction.random())
        ledger.curves = Cells(count: 1) { _ in
            SimulatedCaches(rules: rules, groups: groups, shift: shift, seed: seed)
        }
        noteShift()
        // A core does not know the time before its first turn.
        ledger.curves[0].counts.restart(ledger.accounts, at: max(now, latest))
        if keyCount > 0 { ledger.curves[0].seeding = (0, 0) }
    }

    package mutating func stopCurve() {
        ledger.curves = Cells(count: 0) { _ in preconditionFailure("no cell is made") }
        ledger.sampleMask = .max
    }

    /// Gives the caches the sampled keys of so many buckets, so that they start as warm as the real one. Reads count from the end on.
    package mutating func seedCurve(buckets: Int, at now: UnixMillis) {
        guard hasCurve, let seeding = ledger.curves[0].seeding else { return }
        var cursor = seeding.cursor
        let goesOn = scan(seeding.database, from: &cursor, buckets: buckets)
        latest = now
        for index in ledger.search.ids.indices {
            let entry = Entry(ledger.search.ids[index].handle, arena.addresses)
            guard case let hash = hash(of: entry), isSampled(hash) else { continue }
            simulateWrite(
                hash, in: seeding.database, ledger.tree.group(of: entry.keyRun), bytes: bytes(of: entry),
                expiry: entry.header.isExpiring ? entry.expiry : nil, touching: false)
            simulateTags(of: entry, in: seeding.database, areNew: false)
        }
        let next = goesOn ? seeding.database : (seeding.database + 1..<databasesUsed).first
        ledger.curves[0].seeding = next.map { ($0, cursor) }
        if next == nil { ledger.curves[0].counts.restart(ledger.accounts, at: now) }
    }

    /// The bytes that this shard's keys could take at one of the `CurveSizes`.
    package mutating func setCurveCapacity(_ bytes: Int, at size: Int) {
        ledger.curves[0].caches[size].capacity = bytes
    }

    /// This shard's part of a group's limits.
    package mutating func setCurveLimits(ofGroup group: Int, max: Int, reserved: Int) {
        ledger.curves[0].limits[group] = (max, reserved)
        if reserved > 0 { ledger.curves[0].hasReserves = true }
    }

    /// For about once a millisecond while there are key groups.
    /// - Parameter halfLife: the sampled reads after which the curve's older ones count half.
    package mutating func tendGroups(halfLife: Int, at now: UnixMillis) {
        if eviction.clock == .history { ledger.timeline.note(ticks: eviction.history.ticks, at: now) }
        guard hasCurve else { return }
        ledger.curves[0].counts.fade(after: halfLife, ledger.accounts, at: now)
        endWarmUpIfDue(at: now)
        // The rate only falls. Where most keys have gone since, and hardly any are left to follow, the sample is made anew.
        if ledger.curves[0].keyCount < 128, keyCount < ledger.curves[0].shardKeysAtShift / 8 {
            startCurve(at: now)
        }
    }

    /// The largest size is four times the present one.
    private mutating func endWarmUpIfDue(at now: UnixMillis) {
        let warmUp = ledger.curves[0].warmUp
        let keys = ledger.curves[0].caches[CurveSizes.present].count << ledger.curves[0].shift
        guard !warmUp.isOver, warmUp.evictions > 3 * keys else { return }
        ledger.curves[0].warmUp.isOver = true
        if warmUp.matters { ledger.curves[0].counts.restart(ledger.accounts, at: now) }
    }

    /// Nil without a curve, and while it is seeded.
    package func curveSample(at now: UnixMillis) -> CurveSample? {
        guard hasCurve, !isSeedingCurve else { return nil }
        let counts = ledger.curves[0].counts
        var sample = CurveSample(
            groups: ledger.rules.indices.map { counts.traffic(of: $0, events(ofGroup: $0)) },
            seconds: counts.seconds(at: now), keysPerSample: 1 << ledger.curves[0].shift)
        sample.isWarmingUp = ledger.curves[0].warmUp.matters
        return sample
    }

    // MARK: Requests

    @inline(__always) private func isSampled(_ hash: KeyHash) -> Bool {
        hash.rawValue & ledger.sampleMask == 0 && hasCurve
    }

    @inline(never)
    mutating func simulateHit(_ id: EntryID, _ hash: KeyHash, _ group: Int, at now: UnixMillis) {
        guard hasCurve else { return }
        let (entry, heap) = (Entry(id.handle, arena.addresses), arena.heap(of: id.handle))
        let real = (bytes(of: entry), entry.header.isExpiring ? entry.expiry.rawValue : .max)
        ledger.curves[0].read(
            SimulatedCaches.id(hash, heap: heap), heap: heap, group: group, real: real, at: now)
        simulateTags(of: entry, in: Int(databaseOfHeap[heap]), areNew: false)
        limitSample()
    }

    @inline(never)
    mutating func simulateMiss(_ hash: KeyHash, in database: Int, _ group: Int, at now: UnixMillis) {
        guard hasCurve else { return }
        let heap = databases[database].heap
        ledger.curves[0].read(
            SimulatedCaches.id(hash, heap: heap), heap: heap, group: group, real: nil, at: now)
    }

    @inline(__always)
    mutating func simulateWrite(
        _ hash: KeyHash, in database: Int, _ group: Int, bytes: Int, expiry: UnixMillis?,
        touching: Bool = true
    ) {
        guard isSampled(hash) else { return }
        let heap = databases[database].heap
        ledger.curves[0].write(
            SimulatedCaches.id(hash, heap: heap), heap: heap, group: group, bytes: bytes,
            deadline: expiry?.rawValue ?? .max, touching: touching, at: latest)
        limitSample()
    }

    @inline(never) mutating func simulateExpiry(of entry: Entry, in database: Int, _ expiry: UnixMillis?) {
        guard hasCurve, case let hash = hash(of: entry), isSampled(hash) else { return }
        let id = SimulatedCaches.id(hash, heap: databases[database].heap)
        ledger.curves[0].setDeadline(expiry?.rawValue ?? .max, of: id, at: latest)
    }

    /// For a change that may be no write, such as compression.
    mutating func simulateResize(of entry: Entry, in database: Int, to bytes: Int) {
        guard case let hash = hash(of: entry), isSampled(hash) else { return }
        ledger.curves[0].setBytes(bytes, of: SimulatedCaches.id(hash, heap: databases[database].heap))
    }

    mutating func simulateRemoval(_ hash: KeyHash, in database: Int) {
        if isSampled(hash) {
            ledger.curves[0].remove(SimulatedCaches.id(hash, heap: databases[database].heap))
        }
    }

    mutating func simulateTags(of entry: Entry, in database: Int, areNew: Bool) {
        guard entry.header.hasTagList, case let hash = hash(of: entry), isSampled(hash) else { return }
        let id = SimulatedCaches.id(hash, heap: databases[database].heap)
        ledger.curves[0].setTags(tags(of: entry), of: id, replacing: areNew)
    }

    mutating func simulateFlush(of database: Int) {
        guard hasCurve, database < databasesUsed else { return }
        let heap = databases[database].heap
        ledger.curves[0].removeAll { $0.heap == heap }
    }

    @inline(__always) private mutating func limitSample() {
        guard ledger.curves[0].isTooDense else { return }
        ledger.curves[0].thinOut()
        noteShift()
    }

    private mutating func noteShift() {
        ledger.sampleMask = ledger.curves[0].mask
        ledger.curves[0].shardKeysAtShift = keyCount
    }
}
