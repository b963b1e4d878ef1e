import Buffers
import Commands
import Hooks
import Reactor
import Wire

// `pipeline-order`: in which order other clients see the commands of one pipeline take effect.
extension Clients {
    /// Whether a request may be dispatched while earlier ones of its connection may still be running on other cores.
    @inline(__always)
    mutating func keepsOrder(
        _ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments, _ base: inout CoreBase
    )
        -> Bool
    {
        guard let command = request.command else { return true }
        let profile = base.commands.profile(of: command)
        if base.tuning.hasStrictOrder { return keepsStrictOrder(index, profile, arguments, base) }
        if profile.flags.contains(.write) || command == .exec { base.requestFence() }
        return true
    }

    /// Only single-key commands for one and the same core may be outstanding together: that core keeps their order.
    @inline(never)
    private mutating func keepsStrictOrder(
        _ index: ConnectionIndex, _ profile: CommandProfile, _ arguments: Arguments,
        _ base: borrowing CoreBase
    )
        -> Bool
    {
        let flags = connections[index].flags
        // It waits anyway, or belongs to a transaction, whose keys nobody else can look at.
        if flags.contains(anyOf: [.refusing, .executing]) { return true }
        var core: CoreID?
        if case .firstKey = profile.route, Int(profile.keys.first) < arguments.count {
            core = base.owner(of: arguments[Int(profile.keys.first)])
        }
        guard connections[index].order.isEmpty else {
            return core != nil && core == connections[index].awaitedCore
        }
        connections[index].awaitedCore = core
        return true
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
    mutating func noteStep(of index: ConnectionIndex, on keys: [LockKey]?, ticket: UInt32? = nil) {
        let (number, ticket) = (openDependencies(index), ticket ?? connections[index].order.nextTicket)
        dependencies[number].noteStep(on: keys, ticket: ticket)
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
        case .lacksMemory, .groupIsFull: true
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
