import Memory

extension SimulatedCaches {
    /// Bound: what is left over goes with the next request.
    private static var victimsMax: Int { 64 }
    /// Residents whose deadlines are looked at for each one that comes in.
    private static var sweepLength: Int { 16 }

    /// Brings some caches, and a group in them, back within their limits.
    mutating func makeRoom(in sizes: UInt8, after group: Int, at now: UnixMillis) {
        var left = sizes
        while left != 0 {
            let size = left.trailingZeroBitCount
            left &= left &- 1
            if caches[size].expiringCount > 0 { sweep(size, at: now) }
            for _ in 0..<Self.victimsMax {
                let isGroupOver = caches[size].groupBytes[group] > limits[group].max >> shift
                guard isGroupOver || caches[size].bytes > caches[size].capacity >> shift,
                    let key = isGroupOver
                        ? victim(in: size, ofGroup: group, at: now) : victim(in: size, at: now)
                else { break }
                if size == CurveSizes.present, !isGroupOver { warmUp.evictions += 1 << shift }
                evict(key, from: size)
            }
        }
    }

    private mutating func sweep(_ size: Int, at now: UnixMillis) {
        var place = caches[size].sweep
        for _ in 0..<Self.sweepLength {
            if place >= caches[size].count { place = 0 }
            guard caches[size].count > 0, caches[size].residents[place].deadline < now.rawValue else {
                place += 1
                continue
            }
            drop(Int(caches[size].residents[place].key), from: size)
        }
        caches[size].sweep = place
    }

    private mutating func evict(_ key: Int, from size: Int) {
        if caches[size].eviction.clock == .history {
            let clock = caches[size].residents[Int(keys[key].places[size])].clock
            let count = caches[size].count
            caches[size].eviction.leaveGhost(KeyHash(rawValue: keys[key].id), clock: clock, keys: count)
        }
        drop(key, from: size)
    }

    private mutating func drop(_ key: Int, from size: Int) {
        remove(key, from: 1 << size)
        if keys[key].holders == 0 { release(key) }
    }

    @inline(__always) private func mayEvict(_ resident: SimulatedCache.Resident, in size: Int) -> Bool {
        resident.deadline != .max || !caches[size].eviction.rules.policy.isVolatile
    }

    @inline(__always) private func isProtected(_ group: UInt16, in size: Int) -> Bool {
        hasReserves && caches[size].groupBytes[Int(group)] <= limits[Int(group)].reserved >> shift
    }

    /// As the shard chooses: the best of a pool, which each choice adds some samples to.
    private mutating func victim(in size: Int, at now: UnixMillis) -> Int? {
        guard caches[size].count > 0 else { return nil }
        var (wanted, looks) = (caches[size].eviction.samples, 256)
        while wanted > 0, looks > 0 {
            looks -= 1
            let place = caches[size].randomPlace()
            let resident = caches[size].residents[place]
            guard mayEvict(resident, in: size), !isProtected(resident.group, in: size) else { continue }
            wanted -= 1
            let score = caches[size].score(resident, at: now)
            guard caches[size].eviction.pool.admits(score) else { continue }
            caches[size].eviction.pool.insert(
                EvictionPool.Candidate(
                    score: score, hash: KeyHash(rawValue: keys[Int(resident.key)].id),
                    handle: Handle(rawValue: UInt32(resident.key)), database: 0))
        }
        while let candidate = caches[size].eviction.pool.takeBest() {
            let key = Int(candidate.handle.rawValue)
            guard keys[key].id == candidate.hash.rawValue, keys[key].holders >> size & 1 != 0,
                case let resident = caches[size].residents[Int(keys[key].places[size])],
                mayEvict(resident, in: size), !isProtected(resident.group, in: size),
                caches[size].score(resident, at: now) >= candidate.score
            else { continue }
            return key
        }
        return nil
    }

    /// The best of twice the samples, which is about as good as what a pool gives.
    private mutating func victim(in size: Int, ofGroup group: Int, at now: UnixMillis) -> Int? {
        var best: (key: Int, score: UInt64)?
        var (wanted, place) = (2 * caches[size].eviction.samples, caches[size].randomPlace())
        for _ in 0..<caches[size].count {
            place = place + 1 < caches[size].count ? place + 1 : 0
            let resident = caches[size].residents[place]
            guard resident.group == group, mayEvict(resident, in: size) else { continue }
            wanted -= 1
            let score = caches[size].score(resident, at: now)
            if score >= best?.score ?? 0 { best = (Int(resident.key), score) }
            if wanted == 0 { break }
        }
        return best?.key
    }
}
