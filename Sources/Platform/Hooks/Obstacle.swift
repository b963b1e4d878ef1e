import Commands

/// A state of the node that refuses some commands.
package enum Obstacle: CaseIterable {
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
    package func obstacle(to flags: CommandFlags) -> Obstacle? {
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
    package static var unrefused: CommandFlags { [.allowBusy, .loading, .stale] }

    /// The flags of a write by a script that has been admitted.
    package static var scriptWrite: CommandFlags { unrefused.union(.write) }

    /// The flags of a transaction after it has queued a command: it is refused whenever one of its commands would be.
    package func including(_ command: CommandFlags) -> CommandFlags {
        intersection(command.union(.write)).union(command.intersection(.write))
    }
}
