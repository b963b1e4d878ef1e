import CommandSpecs
import Keyspace
import Reactor
import Wire

/// One core's evictors of the key groups that have limits. Lives on that core.
///
/// A turn looks only at the groups that have changed here or have been dealt a debt, and at a few others in rotation.
package struct GroupLimits {
    /// Some group has limits.
    package internal(set) var isInUse = false
    /// And writes have to keep them. A replica only counts: its primary evicts for it.
    package internal(set) var areEnforced = false
    /// The totals lack keys that some core has yet to count under these rules, so even a full group may seem to have room.
    package internal(set) var areIncomplete = false
    /// This core is one of `SharedGroupLimits.countedCores`.
    var isCountedHere = false

    package internal(set) var rules: [KeyGroupRule] = [] {
        didSet { alone = rules.indices.map { [$0] } }
    }
    /// By group: a list of that group alone, so that a write of one key allocates none.
    private var alone: [[Int]] = []
    /// `Shard.keyGroupGeneration` of those.
    var generation = 0
    /// Nil unless `isInUse`.
    var shared: SharedGroupLimits?
    /// The groups that have limits.
    var limited: [Int] = []
    /// By group.
    var evictors: [Evictor?] = []
    /// The groups that get a slice next, each once.
    private(set) var due: [Int] = []
    var isDue: [Bool] = []
    /// Where among `limited` the rotation is, and when it goes on.
    var nextInRotation = 0
    var nextRotation = Instant.past

    mutating func enqueue(_ group: Int) {
        if !exchange(&isDue[group], with: true) { due.append(group) }
    }

    /// The first so many have had their slice. They stay in the queue, at its end, if `staysDue`.
    mutating func finish(_ count: Int, staysDue: (Evictor) -> Bool) {
        for group in due[..<count] { isDue[group] = evictors[group].map(staysDue) ?? false }
        for place in 0..<count where isDue[due[place]] { due.append(due[place]) }
        due.removeFirst(count)
    }

    // MARK: Before a write

    /// The groups with limits among those of some arguments, which are keys.
    package func limitedGroups(of keys: KeyIndices, in arguments: Arguments, on shard: borrowing Shard)
        -> [Int]
    {
        guard areEnforced else { return [] }
        var groups: [Int] = []
        for index in keys {
            let group = shard.keyGroup(of: arguments[index])
            guard rules[group].isLimited, !groups.contains(group) else { continue }
            if groups.isEmpty { groups = alone[group] } else { groups.append(group) }
        }
        return groups
    }

    /// The group with limits that all of these arguments belong to, if there is one.
    package func soleGroup(of keys: KeyIndices, in arguments: Arguments, on shard: borrowing Shard) -> Int? {
        guard let first = keys.first else { return nil }
        let group = shard.keyGroup(of: arguments[first])
        for index in keys.dropFirst() where shard.keyGroup(of: arguments[index]) != group { return nil }
        return rules[group].isLimited ? group : nil
    }

    /// What a write to these groups cannot evict, because other groups have reserved it.
    package func reservedBytes(besides groups: [Int], on shard: borrowing Shard) -> Int {
        guard areEnforced else { return 0 }
        var bytes = 0
        for group in limited where !groups.contains(group) {
            bytes += min(rules[group].reservedBytes, shard.nodeBytes(ofGroup: group))
        }
        return bytes
    }
}
