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
}
