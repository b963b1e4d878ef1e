import Buffers
import Commands
import Hooks
import Reactor
import Wire

// Questions about what a connection has in flight. Only `CoreState.schedule` changes that.
extension Clients {
    /// What `Pipeline` has to know of a connection and its core, apart from the shards.
    @inline(__always)
    func orderFacts(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Pipeline.Facts {
        Pipeline.Facts(
            core: base.id, hasPeers: base.coreCount > 1, awaitsReplies: !connections[index].order.isEmpty,
            isStrict: base.tuning.hasStrictOrder, holdsKeys: connections[index].flags.contains(.executing))
    }

    /// Whether a request for this core's shard would travel, behind the connection's earlier ones.
    func followsMail(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        connections[index].pipeline.followsMail(orderFacts(index, base))
    }

    package func mayReportInPipeline(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        base.coreCount > 1 && connections[index].flags.isDisjoint(with: [.executing, .primaryLink])
            && (connections[index].order.isEmpty || connections[index].pipeline.isScanning)
    }

    /// Replies cannot be held back once they are asked for.
    package func hasRoomForReport(_ index: ConnectionIndex, isLarge: Bool) -> Bool {
        connections[index].order.count < (isLarge ? 32 : 256)
    }

    /// Whether a read goes to its owners in batches, so that they can enter its keys when they run it.
    func travelsInWave(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile,
        _ base: borrowing CoreBase
    )
        -> Bool
    {
        let isInWave = followsMail(index, base)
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
