import Access
import Bounds
import Hooks
import Reactor

/// A core's part in a transaction that changes the node, such as `MULTI; CLIENT UNPAUSE; REPLICAOF; EXEC`.
///
/// Locks on keys cannot make that atomic: a request is admitted before it waits for its keys, and a role follows some turns after
/// its command. So no other client's request is admitted meanwhile:
///
/// 1. Every core pauses its clients, and the requests that it has admitted finish.
/// 2. EXEC is admitted again, and runs. Each of its commands reaches all cores before the next begins.
/// 3. The first core waits until the node has the role that it was given.
/// 4. Every core lets its clients go on.
package struct NodeChange {
    /// Who may connect, and as whom.
    package struct EntryRules {
        package let users: UserTable
        let isProtected: Bool
        let maxClients: Int

        init(_ tuning: borrowing CoreTuning) {
            (users, isProtected, maxClients) = (tuning.access.users, tuning.isProtected, tuning.maxClients)
        }
    }

    /// A configuration or ACL file that takes longer lets the other clients go on.
    package static var fileWaitMillisMax: UInt64 { Bound.fixed(1000, .notSimulated) }

    /// What holds for other connections until the change is complete. On every core.
    package var rulesBefore: EntryRules?
    /// On the core of the transaction's client, during step 2.
    package var running: (client: SocketID, transaction: Transaction)?
    /// The count of executed commands while the transaction waits for a file, and the end of its time for that.
    package var fileWait: (executed: Int, deadline: Instant)?
    /// On the first core, during step 3.
    package var awaitsRole = false
}
