import Commands
import Hooks
import Reactor

/// What a command, a transaction, a script or a woken client asks of the node.
package struct Demand {
    /// They decide which of the node's states refuse it.
    var flags: CommandFlags
    /// A refusal that those states do not express, such as a passive region's. It counts after them.
    var refusal: String?
    /// The flags by which a pause holds it; nil if none does.
    var pausesAs: CommandFlags?
    /// Bytes that it brings, if a limit is passed; otherwise nil.
    var bytesOverLimit: Int?
    /// The size of a large value under `noeviction`, which is let in only if it fits.
    var bytesToFit = 0
    /// The connection that can wait for eviction.
    var sender: ConnectionIndex?
    /// The bytes come from another node or a backup.
    var isCopy = false
    /// They come with a slot. Its former owner may have been a little above its limit.
    var isImport = false
    /// The key groups with limits that it adds data to, while a limit is in the way.
    var groups: [Int] = []
    /// It is a script that may compute its keys, and so add data to any group.
    var mayWriteAnyGroup = false
    /// Set if all of that data goes to one of them.
    var soleGroup: Int?
    /// It can store far more in that group than it has sent.
    var mayOutgrow = false

    init(
        flags: CommandFlags, refusal: String? = nil, pausesAs: CommandFlags? = nil, bytesOverLimit: Int? = nil
    ) {
        (self.flags, self.refusal, self.pausesAs, self.bytesOverLimit) = (
            flags, refusal, pausesAs, bytesOverLimit
        )
    }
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
    /// Nothing can be evicted for it: under `maxmemory`, or in a key group.
    case lacksMemory
    case groupIsFull(Int)
}
