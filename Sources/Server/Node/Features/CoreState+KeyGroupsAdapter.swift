import Commands
import Hooks
import KeyGroups
import Reactor
import Wire

extension CoreState {
    mutating func runKeyGroupsFeature() {
        guard keyGroups.isInUse else { return }
        let use = CoreKeyGroups.NodeUse(bytes: pressure.used, clientBytes: memory.clientBytes * coreCount)
        keyGroups.run(on: &shard, use: use, at: moment)
    }

    mutating func applyKeyGroupSettings() {
        let terms = CoreKeyGroups.Terms(
            tuning.keyGroups, limit: tuning.maxMemory, eviction: tuning.eviction,
            isReplica: mode.isReplica)
        keyGroups.apply(terms, on: &shard, at: now)
        memory.followGroups(of: &shard, isEnforcing: !mode.isReplica, at: instant)
        active.insert(.keyGroups)
        active.insert(.memory)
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
