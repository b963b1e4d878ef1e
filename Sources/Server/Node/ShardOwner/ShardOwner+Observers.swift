import Bounds
import CacheTables
import Commands
import Hooks
import Reactor

// Whether tracking and keyspace events follow the writes, and whose writes they are.
extension ShardOwner {
    /// For NOLOOP: the writes until `endAttribution` are this client's.
    @inline(__always)
    mutating func attributeWrites(to socket: SocketID, on core: CoreID) {
        if shard.observation.isActive { shard.observation.author = ClientAddress(socket, on: core) }
    }

    @inline(__always)
    mutating func attribute(_ request: HopRequest, _ call: borrowing Call, of core: CoreID) {
        guard shard.observation.isActive, !request.isAttributed else { return }
        switch request.asker {
        case .connection(let socket, _), .share(let socket, _, _, _): attributeWrites(to: socket, on: core)
        default: return
        }
        if request.isTracked { shard.rememberKeys(of: call) }
    }

    @inline(__always)
    mutating func endAttribution() { shard.observation.author = nil }

    /// A fence does not order keyspace events and invalidations, which the earlier writes have yet to cause. And a large message is
    /// not kept for the replicas meanwhile.
    func mayOvertakeReplies(_ call: borrowing Call) -> Bool {
        !writesCausePushes && call.arguments.bytes.byteCount <= Bound.varied(8 << 10, atLeast: 16)
    }

    var writesCausePushes: Bool { shard.eventClasses.rawValue != 0 || shard.observation.tracking.hasClients }

    /// Whether a step may go on without this core's mail. Invalidations, keyspace events and a region's stamps have to leave ahead of it,
    /// and read copies are revoked only when the mail is prepared.
    func isUnobserved(_ base: borrowing CoreBase) -> Bool {
        shard.eventClasses.rawValue == 0 && shard.observation.copied.count == 0 && base.mayLendShard
    }
}
