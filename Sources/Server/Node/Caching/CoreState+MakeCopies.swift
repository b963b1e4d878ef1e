import CacheTables
import Configuration
import Hooks
import Keyspace
import Reactor
import Wire

// The owner's side of read copies. Every core enters a new copy into its table, from then on revokes it for the writes that it
// dispatches, and acknowledges it. The copy becomes valid after the last acknowledgement. Those travel behind what their cores have
// sent to the owner before, so each write that was dispatched without knowledge of the copy has by then changed the key or locked
// it, and both revoke.
extension CoreState {
    /// How often a busy core tells the sketch and the eviction policy of the reads that copies have served.
    private static var countMillis: Int { 10 }

    private var copyLimits: CopyLimits { CopyLimits(coreCount: coreCount, maxMemory: tuning.maxMemory) }

    /// At the end of a window of the sketch, and when settings change.
    mutating func chooseCopiedKeys() {
        var candidates: [(key: HotKey, hash: UInt64)] = []
        let limits = copyLimits
        if coreCount > 1, tuning.caching.copiesHotKeys {
            for hot in hotKeys(onlyHot: true) {
                guard let entry = findString(hot.key, in: hot.database),
                    shard.value(of: entry).byteCount <= limits.bytes
                else { continue }
                let key = hot.key
                candidates.append((hot, shard.hash(key.span.raw).rawValue))
            }
        }
        shard.observation.copied.choose(candidates, limits: limits)
        caching.copies.table.sweep()
        if caching.copies.table.isEmpty { caching.copies.forwarded = [] }
    }

    /// At the end of each turn of a core that has such keys, before its mail leaves: no other core has heard yet that a
    /// multi-shard call holds its keys here.
    @inline(never)
    mutating func tendCopies() {
        let millis = Int(instant.nanoseconds / 1_000_000)
        let isCounting = millis >= caching.copies.nextCount || instant >= caching.windowEnd
        if isCounting { caching.copies.nextCount = millis + Self.countMillis }
        for index in 0..<Int(shard.observation.copied.count) {
            if isLocked(shard.observation.copied.items[index].hash) {
                shard.observation.copied.items[index].copy?.revoke()
                continue
            }
            if isCounting || shard.observation.copied.items[index].copy?.isRevoked == true {
                countReads(index)
            }
            if shard.observation.copied.isDue(index, at: millis) { makeCopy(index, at: millis) }
        }
    }

    private func isLocked(_ hash: UInt64) -> Bool {
        !ordering.locks.isIdle && ordering.locks.isLocked(.init(hash: hash))
    }

    private mutating func countReads(_ index: Int) {
        let reads = shard.observation.copied.takeReads(index)
        guard reads > 0 else { return }
        let item = shard.observation.copied.items[index]
        let key = item.key
        shard.noteCopyReads(
            reads, of: key.span.raw, in: DatabaseIndex(number: item.database), at: now)
    }

    private mutating func findString(_ key: [UInt8], in database: Int) -> EntryID? {
        let index = DatabaseIndex(number: database)
        let found = shard.find(key.span.raw, shard.hash(key.span.raw), in: index, at: now, .peek)
        return found.flatMap { shard.kind(of: $0) == .string ? $0 : nil }
    }

    private mutating func makeCopy(_ index: Int, at millis: Int) {
        let item = shard.observation.copied.items[index]
        guard !conditions.contains(.loading), !isStopping,
            let entry = findString(item.key, in: item.database),
            shard.observation.copied.hasRoom(for: shard.value(of: entry).byteCount, limits: copyLimits)
        else { return shard.observation.copied.postpone(index, at: millis) }
        let copy = ReadCopy(
            key: item.key, hash: item.hash, database: item.database, value: shard.value(of: entry).copied(),
            expiry: shard.expiry(of: entry)?.rawValue, owner: id.index, coreCount: coreCount)
        shard.observation.copied.begin(index, copy)
        caching.copies.copiesMade += 1
        caching.copies.table.insert(copy, on: id.index)
        for core in 0..<coreCount where core != id.index {
            tell(CoreID(core)) { state in
                state.caching.copies.table.insert(copy, on: state.id.index)
                state.tell(CoreID(copy.owner)) { $0.takeAcknowledgement(of: copy) }
            }
        }
    }

    private mutating func takeAcknowledgement(of copy: ReadCopy) {
        guard shard.observation.copied.acknowledge(copy) else { return }
        // Behind the owner's mail to itself, which may hold a write of its own clients.
        tell(id) { $0.isLocked(copy.hash) ? copy.revoke() : copy.activate() }
    }
}
