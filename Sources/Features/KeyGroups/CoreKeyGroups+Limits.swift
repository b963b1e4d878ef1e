import Hooks
import Keyspace
import Reactor
import Wire

/// Whether the groups of a write have room for it.
package enum GroupRoom: Equatable {
    case made
    /// The write has to be tried again in a later turn.
    case later
    /// The error reply.
    case refused(String)
}

// Keeping each group below its `max`, and telling the shard which groups are within their reserve. See `GroupBoard`.
extension CoreKeyGroups {
    /// A group that can evict takes writes until it is one part in so many above its `max`; beyond that they wait.
    private static var slack: Int { 32 }
    /// It is brought down to one part in so many below.
    private static var headroom: Int { 256 }
    /// What a turn's slice may take while writes wait for it.
    private static var strainedMicros: Int64 { 1000 }
    /// A slice gives up on a group after it has found so many of its victims in use.
    private static var skippedMax: Int { 16 }

    // MARK: Publishing

    mutating func enforceLimits(
        on shard: inout Shard, locks: some KeyLocks, mayEvict: Bool, at now: UnixMillis
    ) {
        guard let board else { return }
        while let group = shard.takeChangedGroup() { review(group, on: &shard, mayEvict: mayEvict) }
        if mayEvict, board.debtors[id.index].isSet.load(ordering: .relaxed) {
            payDebts(on: &shard, locks: locks, board, at: now)
        }
        beginTurn(of: &shard)
    }

    /// Publishes this core's part of a group, and draws the consequences of the total.
    mutating func review(_ group: Int, on shard: inout Shard, mayEvict: Bool) {
        guard let board else { return }
        let (account, held) = (board.accounts[group], shard.footprint(ofGroup: group))
        let (maxBytes, reserved) = (rules[group].maxBytes, rules[group].reservedBytes)
        publish((held.bytes, held.evictable(by: terms.eviction.policy)), of: group, to: account)
        // In this order: a core publishes what it has freed before it settles its debt.
        let owed = account.owed.load(ordering: .acquiring)
        let total = max(held.bytes, account.bytes.load(ordering: .relaxed))
        let canEvict = account.evictable.load(ordering: .relaxed) > 0
        let most = maxBytes == 0 ? Int.max : maxBytes + (canEvict ? maxBytes / Self.slack : 0)
        // Each core may lose its part of what the group has beyond its reserve.
        let floor =
            reserved == 0
            ? -1
            : total <= reserved
                ? held.bytes + reserved - total : Int(Double(held.bytes) * Double(reserved) / Double(total))
        shard.setBounds(ofGroup: group, floor: floor, ceiling: most - (total - held.bytes))
        board.setStrained(total > most, account)
        guard mayEvict, canEvict, maxBytes > 0, total - owed > maxBytes else { return }
        // A large excess goes in rounds, each by fresh shares.
        let wanted = min(total - maxBytes + maxBytes / Self.headroom, total / 8 + 1) - owed
        if wanted > 0 { deal(wanted, ifOwed: owed, of: account, board) }
    }

    mutating func publish(_ part: (bytes: Int, evictable: Int), of group: Int, to account: GroupBoard.Account)
    {
        let old = exchange(&published[group], with: part)
        if part.bytes != old.bytes { account.bytes.add(part.bytes - old.bytes, ordering: .relaxed) }
        guard part.evictable != old.evictable else { return }
        account.parts[id.index].evictable.store(part.evictable, ordering: .relaxed)
        account.evictable.add(part.evictable - old.evictable, ordering: .relaxed)
    }

    // MARK: Debts

    /// Of the cores that see one excess, one deals it out. No portion is smaller than an average key, since a key goes as a whole.
    private mutating func deal(
        _ bytes: Int, ifOwed owed: Int, of account: GroupBoard.Account, _ board: GroupBoard
    ) {
        let keys = account.evictable.load(ordering: .relaxed)
        guard keys > 0,
            account.owed.compareExchange(expected: owed, desired: owed + bytes, ordering: .relaxed).exchanged
        else { return }
        let portion = max(1, account.bytes.load(ordering: .relaxed) / keys, bytes / min(16, node.coreCount))
        var left = bytes
        while left > 0 {
            let (core, amount) = (drawCore(among: keys, of: account), left < 2 * portion ? left : portion)
            account.parts[core].debt.add(amount, ordering: .relaxed)
            board.debtors[core].isSet.store(true, ordering: .sequentiallyConsistent)
            if core != id.index, !debtors.contains(CoreID(core)) { debtors.append(CoreID(core)) }
            left -= amount
        }
    }

    /// A core, as likely as it has keys. Steps of the golden ratio cover them more evenly than random numbers do.
    private mutating func drawCore(among keys: Int, of account: GroupBoard.Account) -> Int {
        place &+= 0x9E37_79B9
        var rank = Int(Double(place) * 0x1p-32 * Double(keys))
        for core in account.parts.indices {
            rank -= account.parts[core].evictable.load(ordering: .relaxed)
            if rank < 0 { return core }
        }
        return id.index
    }

    /// This core has freed so much of its debt, or gives it up.
    func settleDebt(_ bytes: Int, to account: GroupBoard.Account) {
        let paid = min(bytes, account.parts[id.index].debt.load(ordering: .relaxed))
        account.parts[id.index].debt.subtract(paid, ordering: .relaxed)
        account.owed.subtract(paid, ordering: .releasing)
    }

    /// Evicts for a slice of time. The groups take turns in going first.
    private mutating func payDebts(
        on shard: inout Shard, locks: some KeyLocks, _ board: GroupBoard, at now: UnixMillis
    ) {
        let isStrained = board.strainedCount.load(ordering: .relaxed) > 0
        let cycles = max(terms.evictionCycles, isStrained ? Cycles.ticks(micros: Self.strainedMicros) : 0)
        let (began, flag) = (Cycles.now(), board.debtors[id.index])
        _ = flag.isSet.exchange(false, ordering: .sequentiallyConsistent)
        for _ in limited.indices {
            nextDebt = (nextDebt + 1) % limited.count
            let group = limited[nextDebt]
            let account = board.accounts[group]
            guard case let debt = account.parts[id.index].debt.load(ordering: .relaxed), debt > 0 else {
                continue
            }
            let freed = evict(debt, of: group, from: &shard, locks: locks, at: now) {
                Cycles.now() &- began >= cycles
            }
            let held = shard.footprint(ofGroup: group)
            let evictable = held.evictable(by: terms.eviction.policy)
            publish((held.bytes, evictable), of: group, to: account)
            settleDebt(evictable == 0 ? debt : min(debt, freed), to: account)
            review(group, on: &shard, mayEvict: true)
            let isOver = Cycles.now() &- began >= cycles
            if isOver || freed < debt && evictable > 0 { flag.isSet.store(true, ordering: .relaxed) }
            if isOver { return }
        }
    }

    /// Returns the bytes freed. A locked key stays until its transaction is over.
    private func evict(
        _ bytes: Int, of group: Int, from shard: inout Shard, locks: some KeyLocks, at now: UnixMillis,
        isOver: () -> Bool
    ) -> Int {
        let before = shard.footprint(ofGroup: group).bytes
        var skipped = 0
        repeat {
            let held = shard.footprint(ofGroup: group)
            let evictable = held.evictable(by: terms.eviction.policy)
            guard before - held.bytes < bytes, evictable > 0, skipped < Self.skippedMax else { break }
            guard let victim = shard.chooseVictim(inGroup: group, at: now) else { continue }
            if !locks.isIdle, locks.isLocked(hash: shard.hash(of: victim).rawValue) {
                skipped += 1
            } else {
                shard.evict(victim)
            }
        } while !isOver()
        return before - shard.footprint(ofGroup: group).bytes
    }

    // MARK: Before a write

    /// The groups with limits among those of some arguments, which are keys.
    package func limitedGroups(
        of keys: some Sequence<Int>, in arguments: Arguments, on shard: borrowing Shard
    )
        -> [Int]
    {
        guard hasLimits else { return [] }
        var groups: [Int] = []
        for index in keys {
            let group = shard.keyGroup(of: arguments[index])
            if rules[group].isLimited, !groups.contains(group) { groups.append(group) }
        }
        return groups
    }

    /// Whether a write to these groups may run.
    /// - Parameter valueBytes: what it brings, if all of that goes into one key.
    package func room(in groups: [Int], valueBytes: Int = 0, on shard: borrowing Shard) -> GroupRoom {
        guard let board else { return .made }
        var room = GroupRoom.made
        for group in groups where rules[group].maxBytes > 0 {
            let (rule, account, held) = (rules[group], board.accounts[group], shard.footprint(ofGroup: group))
            // It would cost every other key of the group, and then go itself.
            guard valueBytes <= rule.maxBytes else {
                return .refused("OOM the value is larger than the 'max' of key group '\(rule.name)'.")
            }
            let total = account.bytes.load(ordering: .relaxed) - published[group].bytes + held.bytes
            guard total > rule.maxBytes else { continue }
            let elsewhere = account.evictable.load(ordering: .relaxed) - published[group].evictable
            guard elsewhere + held.evictable(by: terms.eviction.policy) > 0 else {
                return .refused(
                    "OOM command not allowed when key group '\(rule.name)' uses more than its 'max'.")
            }
            if total > rule.maxBytes + rule.maxBytes / Self.slack { room = .later }
        }
        return room
    }

    /// The group with limits that all of these arguments belong to, if there is one.
    package func soleGroup(of keys: [Int], in arguments: Arguments, on shard: borrowing Shard) -> Int? {
        guard let first = keys.first else { return nil }
        let group = shard.keyGroup(of: arguments[first])
        for index in keys.dropFirst() where shard.keyGroup(of: arguments[index]) != group { return nil }
        return rules[group].isLimited ? group : nil
    }

    /// What a write to these groups cannot evict, because other groups have reserved it.
    package func reservedBytes(besides groups: [Int]) -> Int {
        guard let board else { return 0 }
        return limited.filter { !groups.contains($0) }.reduce(0) {
            $0 + min(rules[$1].reservedBytes, board.accounts[$1].bytes.load(ordering: .relaxed))
        }
    }

    /// The node is above `maxmemory` by `excess`, and all keys that could go are reserved. Then a group pays for its own write, and not
    /// for the excess, which others may have caused. Only a small one, as rounding leaves it, is worked off too.
    /// Nil if the group has no key to evict.
    package mutating func evictOwnKeys(of group: Int?, for bytes: Int, excess: Int) -> GroupRoom? {
        guard let board, let group, board.accounts[group].evictable.load(ordering: .relaxed) > 0 else {
            return nil
        }
        let (account, near) = (board.accounts[group], terms.limit / 64)
        let owed = account.owed.load(ordering: .acquiring)
        guard owed <= near else { return .later }
        deal(bytes + (excess <= near ? min(excess, bytes) : 0), ifOwed: owed, of: account, board)
        return .made
    }
}
