import CacheTables
import Reactor

/// What a step of SCAN has found on the shards that it has come to the end of.
package struct ScanFound {
    package struct Step: FlatMapKey {
        private let socket: SocketID
        private let ticket: UInt32

        package init(socket: SocketID, ticket: UInt32) { (self.socket, self.ticket) = (socket, ticket) }

        package var mapHash: UInt64 { UInt64(socket.slot) << 32 | UInt64(ticket) }
    }

    package var count = 0
    /// As bulks.
    package var keys: [UInt8] = []

    package init() {}
}
