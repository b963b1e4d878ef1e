import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor

/// What a command, a transaction, a script or a woken client asks of the node.
package struct Demand {
    /// They decide which of the node's states refuse it.
    var flags: CommandFlags
    /// A refusal that those states do not express, such as a passive region's. It counts after them.
    var refusal: String?
    /// The flags by which a pause holds it; nil if none does.
    var pausesAs: CommandFlags?
    /// What it asks of the memory limits, if one may be in its way.
    var write: PendingWrite?
    /// The connection that can wait for eviction.
    var sender: ConnectionIndex?
    /// It waits for every group that is above its limit, as a script must that may compute its keys.
    var mayWriteAnyGroup = false
}

/// The limit that has refused a write.
package struct MemoryRefusal {
    let limit: KeyScope
    /// It could never hold the value.
    let isHopeless: Bool

    init(by limit: KeyScope, isHopeless: Bool = false) { (self.limit, self.isHopeless) = (limit, isHopeless) }
}

/// Whether work may run now.
package enum Admission {
    case admitted
    case refused(String)
    /// It waits for the end of a pause.
    case paused
    /// It is tried again in the next turn: other cores are evicting, or a script is not overdue yet.
    /// - Parameter place: among the connections that are tried then; nil for the last.
    case later(place: Int? = nil)
    case lacksMemory(MemoryRefusal)
}
