import Commands
import Hooks

/// A state of the node that refuses some commands.
///
/// `Conditions.obstacle(to:)` is the only place that decides which. Commands, EXEC, scripts, woken clients and delayed flushes
/// all ask it, and differ only in the flags that they ask with and in how they report the answer.
enum Obstacle: CaseIterable {
    case busyScript
    case loading
    case cannotLog
    case readOnlyReplica
    case lacksReplicas
    case staleReplica
    case cannotPersist
}

extension Conditions {
    /// What refuses a command with these flags; nil if nothing does.
    func obstacle(to flags: CommandFlags) -> Obstacle? {
        let writes = flags.contains(.write)
        if contains(.busyScript), !flags.contains(.allowBusy) { return .busyScript }
        if contains(.loading), !flags.contains(.loading) { return .loading }
        if contains(.cannotLog), writes { return .cannotLog }
        if contains(.readOnlyReplica), writes { return .readOnlyReplica }
        if contains(.lacksReplicas), writes { return .lacksReplicas }
        if contains(.staleReplica), !flags.contains(.stale) { return .staleReplica }
        if contains(.cannotPersist), writes { return .cannotPersist }
        return nil
    }
}

extension CommandFlags {
    /// The flags of work that no state refuses.
    static var unrefused: CommandFlags { [.allowBusy, .loading, .stale] }

    /// The flags of a write by a script that has been admitted.
    static var scriptWrite: CommandFlags { unrefused.union(.write) }

    /// The flags of a transaction after it has queued a command: it is refused whenever one of its commands would be.
    func including(_ command: CommandFlags) -> CommandFlags {
        intersection(command.union(.write)).union(command.intersection(.write))
    }
}
