extension CommandTable {
    /// Several commands as one step.
    @_optimize(none) @CommandFamily static var transactions: [CommandSpec] {
        CommandSpec(
            .discard, "discard", 1, [.noScript, .loading, .stale, .fast, .allowBusy], .transactions,
            since: "2.0.0"
        )
        .summary("Forgets what was queued since MULTI.", "O(N) in the number of queued commands")

        CommandSpec(
            .exec, "exec", 1, [.noScript, .loading, .stale, .skipSlowlog], .transactions, since: "1.2.0"
        )
        .summary("Runs what was queued since MULTI as one step.", "That of the queued commands")

        CommandSpec(
            .multi, "multi", 1, [.noScript, .loading, .stale, .fast, .allowBusy], .transactions,
            since: "1.2.0"
        )
        .summary("Queues the commands that follow until EXEC.", "O(1)")

        CommandSpec(
            .unwatch, "unwatch", 1, [.noScript, .loading, .stale, .fast, .allowBusy], .transactions,
            since: "2.2.0"
        )
        .summary("Forgets what WATCH noted.", "O(1)")

        CommandSpec(
            .watch, "watch", -2, [.noScript, .loading, .stale, .fast, .allowBusy], .transactions,
            since: "2.2.0"
        )
        .summary("Makes the next EXEC do nothing if one of the keys changes before it.", "O(1) for each key")
        .keys(.from(1, .readOnly))
        .route(.connection)
        .arguments(.key().multiple)
    }
}
