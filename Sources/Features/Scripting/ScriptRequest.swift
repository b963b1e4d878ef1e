import Access
import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// An admitted EVAL or FCALL, apart from its arguments.
package struct ScriptRequest: Sendable {
    package let script: Script
    package let command: CommandID
    package let keyCount: Int
    package let database: DatabaseIndex
    package let version: RESPVersion
    package let flags: CallFlags
    package let origin: CoreID
    package let caller: SocketID
    /// Whose permissions its commands need; nil if that user may do everything.
    package var user: User?
    /// The place of its reply, if that is not written at once.
    package var ticket: UInt32 = 0
    /// It may use the shards of other cores, which are locked for it.
    package var isExclusive = false
    /// The node was above `maxmemory`, with nothing to evict.
    package var lacksMemory = false
    /// The largest reply that the caller's limits allow; 0 if it has none.
    package var replyBytesMax = 0
    /// The keys that it reads are registered for the caller's CLIENT TRACKING.
    package var tracksReads = false
    /// An error from its run is sent as a bulk error.
    package var marksError = false
    /// Its slot is being moved: it is redirected if its keys are not here.
    package var checksKeys: (isOnCorePort: Bool, usesOtherPort: Bool)?
    /// Set if the node owned the script's slot when it was sent to another core, or had to wait for a lock.
    package var ownedRoute: RoutingTable.Request?

    package init(
        script: Script, command: CommandID, keyCount: Int, database: DatabaseIndex, version: RESPVersion,
        flags: CallFlags, origin: CoreID, caller: SocketID
    ) {
        (self.script, self.command, self.keyCount, self.database) = (script, command, keyCount, database)
        (self.version, self.flags, self.origin, self.caller) = (version, flags, origin, caller)
    }

    package var isReadOnly: Bool {
        script.flags.contains(.noWrites) || command == .evalRO || command == .evalshaRO || command == .fcallRO
    }
}
