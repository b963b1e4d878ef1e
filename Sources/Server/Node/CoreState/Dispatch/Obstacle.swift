import Commands
import Hooks

/// A state of the node that refuses some commands.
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
