import BasicContainers
import Buffers
import Commands
import Hooks
import Wire

// `pipeline-order`: in which order other clients see the commands of one pipeline take effect.
extension CoreState {
    /// Whether a request may be dispatched while earlier ones of its connection may still be running on other cores.
    @inline(__always)
    mutating func keepsOrder(_ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments)
        -> Bool
    {
        guard let command = request.command else { return true }
        let profile = commands.profile(of: command)
        if tuning.hasStrictOrder { return keepsStrictOrder(index, profile, arguments) }
        if profile.flags.contains(.write) || command == .exec { requestFence() }
        return true
    }

    /// Whoever sees an effect of this turn also sees what this core has asked of others so far (`PostOffice`).
    @inline(__always)
    mutating func requestFence() {
        if coreCount > 1, tuning.ordersMultiShardCalls { office.needsFence = true }
    }

    /// Only single-key commands for one and the same core may be outstanding together: that core keeps their order.
    @inline(never)
    private mutating func keepsStrictOrder(
        _ index: ConnectionIndex, _ profile: CommandProfile, _ arguments: Arguments
    )
        -> Bool
    {
        let flags = connections[index].flags
        // It waits anyway, or belongs to a transaction, whose keys nobody else can look at.
        if flags.contains(anyOf: [.refusing, .executing]) { return true }
        var core: CoreID?
        if case .firstKey = profile.route, Int(profile.keys.first) < arguments.count {
            core = owner(of: arguments[Int(profile.keys.first)])
        }
        guard connections[index].order.isEmpty else {
            return core != nil && core == connections[index].awaitedCore
        }
        connections[index].awaitedCore = core
        return true
    }
}
