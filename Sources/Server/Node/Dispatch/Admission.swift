import Commands
import Hooks
import Keyspace
import MemoryBudget
import Persistence
import Reactor
import Service

extension CoreState {
    /// The one place that decides whether work may run. Its callers differ only in what they demand and how they report the answer.
    mutating func admit(_ demand: Demand) -> Admission {
        if let obstacle = conditions.obstacle(to: demand.flags) {
            return error(for: obstacle).map { .refused($0) } ?? .later
        }
        if let refusal = demand.refusal { return .refused(refusal) }
        if snapshots.isWalking, demand.flags.union(demand.pausesAs ?? []).contains(.write) { weighHeld() }
        if let flags = demand.pausesAs, pause.holds(flags) { return .paused }
        // Nothing is evicted during CLIENT PAUSE.
        guard let bytes = demand.bytesOverLimit, !pause.isTimed else { return .admitted }
        for group in demand.groups {
            let room = makeRoom(for: bytes, in: .group(group), isCopy: demand.isCopy)
            if room == .none, demand.isImport, memory.groups.isNearItsMax(group, on: shard) { continue }
            guard room == .made else { return room == .later ? .later : .groupIsFull(group) }
        }
        var room = makeRoom(for: bytes, isCopy: demand.isCopy)
        if room == .none, let group = demand.soleGroup {
            room = memory.evictOwnKeys(of: group, for: bytes, on: &shard, at: moment)
        }
        return room == .made ? .admitted : room == .later ? .later : .lacksMemory
    }

    /// The demand of work with these flags, which a passive region refuses if it writes.
    func demand(_ flags: CommandFlags, pausesAs: CommandFlags? = nil) -> Demand {
        Demand(flags: flags, refusal: flags.contains(.write) ? regions.writeRefusal : nil, pausesAs: pausesAs)
    }

    /// Makes a client wait, or tells it why its request does not run. Nil if it was admitted.
    mutating func report(
        _ admission: Admission, to index: ConnectionIndex, _ command: CommandID, as name: StatIndex? = nil
    )
        -> Progress?
    {
        switch admission {
        case .admitted: return nil
        case .refused(let error): return refuse(index, name ?? StatIndex(command), with: error)
        case .paused: return waitForEndOfPause(index, command)
        case .later: return postpone(index)
        case .lacksMemory: return refuse(index, StatIndex(command), with: "\(Refusal.outOfMemory)")
        case .groupIsFull(let group):
            return refuse(index, name ?? StatIndex(command), with: memory.groups.refusalOfFull(group))
        }
    }

    /// The error reply for an obstacle. Nil while a script is not overdue yet.
    private func error(for obstacle: Obstacle) -> String? {
        switch obstacle {
        case .busyScript: node.scripting.running.busyError
        case .loading: "\(Refusal.loading)"
        case .cannotLog: "MISCONF Errors writing to the AOF file: \(errorName(aof.refusal))"
        case .readOnlyReplica: "READONLY You can't write against a read only replica."
        case .lacksReplicas: "NOREPLICAS Not enough good replicas to write."
        case .staleReplica: "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
        case .cannotPersist: "\(Refusal.cannotPersist)"
        }
    }
}
