import Commands
import Hooks
import Keyspace
import MemoryBudget
import Persistence
import Reactor
import Service
import Wire

extension CoreState {
    /// The one place that decides whether work may run. Its callers differ only in what they demand and how they report the answer.
    package mutating func admit(_ demand: Demand) -> Admission {
        if let obstacle = base.conditions.obstacle(to: demand.flags) {
            return error(for: obstacle).map { .refused($0) } ?? .later()
        }
        if let refusal = demand.refusal { return .refused(refusal) }
        if snapshots.isWalking, demand.flags.union(demand.pausesAs ?? []).contains(.write) { weighHeld() }
        if let flags = demand.pausesAs, pause.holds(flags) { return .paused }
        guard var write = demand.write else { return .admitted }
        // During CLIENT PAUSE, keys are evicted only for the writes that were under way when it began.
        if pause.isTimed { (write.keepsKeys, write.isRefusable) = (true, false) }
        let earlier = demand.sender.flatMap { own.memory.takeMarks(of: $0.offset, on: own.shard) }
        var marks = earlier ?? WaitingWrites.Marks()
        let waits = demand.mayWriteAnyGroup && !write.keepsKeys && waitsForAnyGroup(marks: &marks)
        let admission = waits ? .later() : askLimits(for: write, marks: &marks)
        guard case .later = admission, let sender = demand.sender else { return admission }
        return .later(place: own.memory.waiting.keep(marks, of: sender.offset, hasWaited: earlier != nil))
    }

    /// Such work is refused only when it writes to a group that is full.
    private mutating func waitsForAnyGroup(marks: inout WaitingWrites.Marks) -> Bool {
        own.memory.overfullGroups(on: &own.shard).contains {
            askLimit(.group($0), for: PendingWrite(.request), marks: &marks) == .wait
        }
    }

    /// The demand of work with these flags, which a passive region refuses if it writes.
    package func demand(_ flags: CommandFlags, pausesAs: CommandFlags? = nil) -> Demand {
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
        case .later(let place): return clients.postpone(index, at: place)
        case .lacksMemory(let refusal):
            // A link's later transactions must not be applied without this one.
            let endsLink = clients.connections[index].flags.isSuperset(of: [.regionLink, .inTransaction])
            let progress = refuse(index, name ?? StatIndex(command), with: own.error(for: refusal))
            guard endsLink else { return progress }
            clients.closeAfterReply(index)
            return .stopAfter
        }
    }

    /// The error reply for an obstacle. Nil while a script is not overdue yet.
    private func error(for obstacle: Obstacle) -> String? {
        switch obstacle {
        case .busyScript: base.node.scripting.running.busyError
        case .loading: "\(Refusal.loading)"
        case .cannotLog: "MISCONF Errors writing to the AOF file: \(errorName(aof.refusal))"
        case .readOnlyReplica: "READONLY You can't write against a read only replica."
        case .lacksReplicas: "NOREPLICAS Not enough good replicas to write."
        case .staleReplica: "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'."
        case .cannotPersist: "\(Refusal.cannotPersist)"
        }
    }
}

// Which memory limits are in a request's way. `askLimits` deals with them.
extension CoreState {
    /// Whether a request brings data from another node or a backup.
    @inline(__always)
    func isCopy(_ index: ConnectionIndex, _ command: CommandID) -> Bool {
        if command == .restore || command == .restoreAsking { return true }
        guard cluster.isOn else { return false }
        return clients.connections[index].id == cluster.routes.importClient
            || clients.connections[index].flags.intersection([.sendsCopies, .regionLink]) == .sendsCopies
    }
}
