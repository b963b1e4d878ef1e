import Reactor
import Wire

/// Names a client of this core. A connection that later uses the same socket has another ID, so a stale one reaches nobody.
package typealias ClientID = SocketID

/// The place of a reply that is written later. The client's next commands wait until `Action.reply` fills it.
package struct PendingReply: Equatable, Sendable {
    package let client: ClientID
    package let ticket: UInt32
    package let version: RESPVersion

    package init(client: ClientID, ticket: UInt32, version: RESPVersion) {
        (self.client, self.ticket, self.version) = (client, ticket, version)
    }
}
