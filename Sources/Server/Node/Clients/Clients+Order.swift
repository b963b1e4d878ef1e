import Buffers
import Commands
import Hooks
import Reactor
import Wire

// `pipeline-order`: in which order other clients see the commands of one pipeline take effect.
extension Clients {
    /// Whether all of a connection's requests take effect in their order. Nobody can look at the keys of a transaction that is executing.
    @inline(__always)
    func keepsOneOrder(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        base.tuning.hasStrictOrder && !connections[index].flags.contains(.executing)
    }

    /// - Parameter keys: nil for all there are.
    func verdict(on keys: [LockKey]?, of index: ConnectionIndex, _ base: borrowing CoreBase)
        -> Dependencies.Verdict
    {
        guard connections[index].flags.contains(.hasDependencies), base.tuning.followsDependencies else {
            return .now
        }
        return dependencies[connections[index].dependencies].verdict(on: keys)
    }

    /// The number of the connection's dependencies, to note one more.
    @inline(__always)
    mutating func openDependencies(_ index: ConnectionIndex) -> UInt32 {
        if connections[index].beginDependencies() {
            connections[index].dependencies = dependencies.open(
                at: connections[index].order.headTicket)
        }
        return connections[index].dependencies
    }

    /// - Parameter ticket: nil for that of the request that takes its place next.
    mutating func noteStep(
        of index: ConnectionIndex, on keys: [LockKey]?, ticket: UInt32? = nil, _ base: borrowing CoreBase
    ) {
        let (number, ticket) = (openDependencies(index), ticket ?? connections[index].order.nextTicket)
        dependencies[number].noteStep(on: keepsOneOrder(index, base) ? nil : keys, ticket: ticket)
    }

    package func mayReportInPipeline(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        let flags = connections[index].flags
        guard base.coreCount > 1, base.tuning.followsDependencies,
            flags.isDisjoint(with: [.executing, .primaryLink])
        else { return false }
        return connections[index].order.isEmpty
            || flags.contains(.hasDependencies)
                && dependencies[connections[index].dependencies].isScanning
    }

    /// Replies cannot be held back once they are asked for.
    package func hasRoomForReport(_ index: ConnectionIndex, isLarge: Bool) -> Bool {
        connections[index].order.count < (isLarge ? 32 : 256)
    }

    /// Whether a refusal may not hold once the client's earlier requests have run: they may free memory, or be the script that keeps the node busy.
    func dependsOnEarlierRequests(
        _ admission: Admission, of index: ConnectionIndex, _ base: borrowing CoreBase
    ) -> Bool {
        guard !connections[index].order.isEmpty, !connections[index].flags.contains(.executing) else {
            return false
        }
        return switch admission {
        case .lacksMemory: true
        case .refused: base.conditions.contains(.busyScript)
        case .admitted, .paused, .later: false
        }
    }

    mutating func awaitScan(_ index: ConnectionIndex) -> UInt32 {
        let (ticket, number) = (awaitPlace(index), openDependencies(index))
        dependencies[number].noteScan(ticket: ticket)
        return ticket
    }

    /// Whether a read goes to its owners in batches, so that they can enter its keys when they run it.
    func travelsInWave(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile,
        _ base: borrowing CoreBase
    )
        -> Bool
    {
        let isInWave = connections[index].flags.contains(.inWave)
        if case .eachKey = profile.route {
            return isInWave || base.division(of: call, profile) != .whole(core: base.id.index)
        }
        return profile.route == .firstKey && profile.keys.first == 1 && call.command != .leaseGet
            && (isInWave || base.owner(of: call.arguments[1]) != base.id)
    }

    /// On the origin, with the reply to a result. The window at most doubles with each round trip.
    mutating func openResultWindow(of client: SocketID, to most: Int) {
        guard isCurrent(client) else { return }
        connections[client.index].resultWindow = UInt16(
            clamping: min(most, Int(connections[client.index].resultWindow) + 1))
    }
}
