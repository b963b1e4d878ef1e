import CommandSpecs

extension CommandFlags {
    /// The flags of work that no state refuses.
    @inlinable package static var unrefused: CommandFlags { [.allowBusy, .loading, .stale] }

    /// The flags of a write by a script that has been admitted.
    @inlinable package static var scriptWrite: CommandFlags { unrefused.union(.write) }

    /// The flags of a transaction after it has queued a command: it is refused whenever one of its commands would be.
    package func including(_ command: CommandFlags) -> CommandFlags {
        intersection(command.union(.write)).union(command.intersection(.write))
    }
}
