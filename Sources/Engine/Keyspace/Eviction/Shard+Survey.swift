import Memory

/// What the policy in force knows of a key: its access clock, or its deadline. Every shard of a node gives it the same score.
package struct EvictionMark: Sendable, Equatable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A key that was drawn at random from those that may be evicted.
package struct SurveyedKey: Sendable {
    package let mark: EvictionMark
    package let bytes: Int

    package init(mark: EvictionMark, bytes: Int) { (self.mark, self.bytes) = (mark, bytes) }
}

// What lets the shards of a node compare their keys.
extension Shard {
    /// Replaces `keys` by a sample of about `count` evictable keys, 64 at most. In a small shard a key may be drawn twice.
    package mutating func survey(_ count: Int, into keys: inout [SurveyedKey]) {
        keys.removeAll(keepingCapacity: true)
        var sample = eviction.lendSample()
        defer { eviction.giveBack(sample) }
        var left = count
        while left > 0, let database = randomDatabase() {
            let wanted = eviction.lottery.hasChoice ? 1 : left
            sample.removeAll()
            take(wanted, from: database, into: &sample)
            sample.prefetch(arena.addresses)
            for index in 0..<sample.count {
                let entry = Entry(sample[index], arena.addresses)
                // Unsafe: read at once; the entry is live.
                if holdsInternalKeys, unsafe isInternal(RawSpan(_unsafeBytes: entry.keyBytes)) { continue }
                // The bytes that evicting the key would free. Its place in the hash table is not among them.
                let bytes = arena.blockBytes(for: entry.byteCount) + entry.treeBytes
                keys.append(SurveyedKey(mark: mark(of: entry), bytes: bytes))
            }
            left -= wanted
        }
    }

    func mark(of entry: Entry) -> EvictionMark {
        guard eviction.rules.policy == .volatileTTL else {
            return EvictionMark(rawValue: UInt64(entry.header.clock))
        }
        return EvictionMark(rawValue: UInt64(max(0, entry.expiry.rawValue)))
    }

    /// How good a victim a key with this mark is: more is better.
    package func score(of mark: EvictionMark, at now: UnixMillis) -> UInt64 {
        switch eviction.rules.policy.measure {
        case .nothing, .chance: 0
        case .timeLeft: .max - mark.rawValue
        case .recency, .frequency, .history: score(UInt32(truncatingIfNeeded: mark.rawValue), at: now)
        }
    }

    /// The number of keys among which one victim is chosen. `volatile-ttl` chooses among all keys of a shard, which the survey approximates
    /// with 16.
    package var keysPerVictim: Int {
        switch eviction.rules.policy.measure {
        case .nothing, .chance: 1
        case .timeLeft: 16
        case .recency, .frequency, .history: eviction.samples
        }
    }

    // MARK: allkeys-s3fifo

    /// Adds this shard's insertions to the node's time, and takes over what the other shards have added.
    package mutating func exchangeHistory(with node: NodeHistory, keysElsewhere: Int) {
        eviction.history.exchange(with: node, ownKeys: keyCount, keysElsewhere: keysElsewhere)
    }

    /// Whether a key with this mark has not been used since it came.
    package static func isNewcomer(_ mark: EvictionMark) -> Bool {
        mark.rawValue & UInt64(AccessHistory.newcomer) != 0
    }
}
