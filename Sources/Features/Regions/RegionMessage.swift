import Commands
import Hooks
import Reactor

package typealias RegionActions = Actions<RegionMessage, RegionRequest>

/// What the cores of a node in a region tell each other.
package enum RegionMessage: Sendable {
    // To the first core.
    case change(RoleChange)
    case heartbeat(RegionHello, nowMillis: Int64)
    case roleFileWritten(DiskError?)
    /// A core has put its part of an export into the journal.
    case exported(number: Int, by: CoreID, RegionExporter.Position?)
    /// All cores have the new role, and the writes admitted under the old one are done.
    case activated(RegionCaller)

    // To every core.
    /// If a REGION HELLO waits for the view, the core confirms it to that client's core.
    case adopt(RegionView, confirmingTo: RegionCaller?)
    /// The body of the step that waits for writes. It does nothing.
    case barrier
    case export(ExportJob)

    // To the core of a client that waits.
    case adopted(PendingReply)
    /// The reply to REGION ACTIVATE.
    case answer(PendingReply, error: String?)
}

/// What only Node can do for a region.
package enum RegionRequest {
    /// Writes are refused for another reason, or not any more.
    case recheckBlockedClients
    /// The journal has more than one turn reads.
    case continueNextTurn
    /// Read the pieces of a large key from its shard.
    case drive(KeySender)
    /// Call `readExport` and `finishExport` at once.
    case export(ExportJob)
}

/// A client, on any core, that waits for a reply.
package struct RegionCaller: Sendable {
    let core: CoreID
    let pending: PendingReply
}

/// A reason to change the role or the claims.
package enum RoleChange: Sendable {
    case activate(RegionRole, RegionCaller)
    /// An incoming link knows a newer role, or claims slots.
    case hello(RegionHello, client: UInt64, RegionCaller)
    /// A peer has reported its role to an outgoing link.
    case heard(RegionRole, from: String)
}

/// An export that every core takes part in.
package struct ExportJob: Sendable {
    let number: Int
    let peer: String
    let export: RegionExport
}
