import CacheTables
import Reactor

/// What a step of SCAN has found on the shards that it has come to the end of, or RANDOMKEY on those that have answered.
struct ScanFound {
    struct Step: FlatMapKey {
        private let socket: SocketID
        private let ticket: UInt32

        init(socket: SocketID, ticket: UInt32) { (self.socket, self.ticket) = (socket, ticket) }

        var mapHash: UInt64 { UInt64(socket.slot) << 32 | UInt64(ticket) }
    }

    var count = 0
    /// As bulks.
    var keys: [UInt8] = []
    /// Those that RANDOMKEY waits for.
    var shardsLeft = 0

    init() {}
}
