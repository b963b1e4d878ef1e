import Commands
import Hooks
import KeyGroups
import Reactor
import Wire

extension CoreState {
    /// As for `maxmemory`: data is loaded whole and evicted afterwards, and while clients are paused no key changes.
    private var mayEvictForGroups: Bool { !conditions.contains(.loading) && !pause.isTimed }

    var hasKeyGroupWork: Bool { keyGroups.hasWork(mayEvict: mayEvictForGroups) }

    mutating func runKeyGroupsFeature() {
        guard keyGroups.isInUse else { return }
        let use = CoreKeyGroups.NodeUse(bytes: pressure.used, clientBytes: memory.clientBytes * coreCount)
        keyGroups.run(on: &shard, locks: ordering.locks, mayEvict: mayEvictForGroups, use: use, at: moment)
    }

    mutating func applyKeyGroupSettings() {
        let terms = CoreKeyGroups.Terms(
            tuning.keyGroups, limit: tuning.maxMemory, eviction: tuning.eviction,
            evictionCycles: tuning.evictionCycles, isReplica: replication.isReplica)
        keyGroups.apply(terms, on: &shard, at: now)
        active.insert(.keyGroups)
    }

    /// The groups with limits that a command may add data to, and the size of its value if it has one key.
    func groupsWritten(by command: CommandID, _ arguments: Arguments) -> (groups: [Int], valueBytes: Int) {
        guard keyGroups.hasLimits else { return ([], 0) }
        let keys = command.grownKeyIndices(in: arguments)
        let bytes = keys.count == 1 ? arguments.byteCount + command.unpackedBytes(in: arguments) : 0
        return (keyGroups.limitedGroups(of: keys, in: arguments, on: shard), bytes)
    }

    /// The error for a command that a key group has no room for, however long it waits.
    func groupRefusal(of command: CommandID, _ arguments: Arguments) -> String? {
        let (groups, bytes) = groupsWritten(by: command, arguments)
        if case .refused(let error) = keyGroups.room(in: groups, valueBytes: bytes, on: shard) {
            return error
        }
        return nil
    }

    /// MEMORY SAMPLE count [VALUES bytes]
    mutating func memorySample(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let sample = KeySample(call.arguments, reply: &connections[index].reply) else { return .goOn }
        let visibility = visibility(to: connections[index].socket)
        return askAllCores(for: index) {
            sample.take(
                from: $0.shard, amongCores: $0.coreCount, lengths: $0.tuning.values.compression.lengths,
                at: $0.now, revealing: { visibility.reveals($0, in: $1) },
                revealingValue: { visibility.revealsValue(of: $0, in: $1) })
        } finish: { _, cores, reply in
            sample.write(cores, to: &reply)
        }
    }

    /// MEMORY CURVE [group]
    mutating func memoryCurve(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let words = (2..<call.arguments.count).map { call.arguments[$0].text }
        return askAllCores(for: index) {
            $0.keyGroups.report(of: $0.shard, at: $0.now)
        } finish: { _, cores, reply in
            KeyGroupReport(cores).writeCurve(words, to: &reply)
        }
    }
}
