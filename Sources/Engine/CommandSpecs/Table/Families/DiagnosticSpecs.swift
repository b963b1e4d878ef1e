extension CommandTable {
    /// What was slow, and why.
    @_optimize(none) @CommandFamily static var diagnostics: [CommandSpec] {
        CommandSpec(.latency, "latency", -2, [], .server, since: "2.8.13")
            .summary("Looks at what made the server slow.", "As its subcommands")
            .subcommands {
                subcommand(
                    .latencyLatest, "latency|latest", 2, [.admin, .noScript, .loading, .stale], .server,
                    since: "2.8.13"
                )
                .summary("Shows the latest spike of every event.", "O(1)")
                .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
                subcommand(
                    .latencyHistory, "latency|history", 3, [.admin, .noScript, .loading, .stale], .server,
                    since: "2.8.13"
                )
                .summary("Lists the recorded spikes of one event.", "O(1)")
                .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
                .arguments(.string("event"))
                subcommand(
                    .latencyReset, "latency|reset", -2, [.admin, .noScript, .loading, .stale], .server,
                    since: "2.8.13"
                )
                .summary("Forgets the spikes of some or all events.", "O(1)")
                .tips("request_policy:all_nodes", "response_policy:agg_sum")
                .arguments(.string("event").optional.multiple)
                subcommand(
                    .latencyHistogram, "latency|histogram", -2, [.admin, .noScript, .loading, .stale],
                    .server, since: "7.0.0"
                )
                .summary(
                    "Shows how long commands took, as cumulative counts.",
                    "O(N) in the number of commands with data"
                )
                .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
                .arguments(.string("command").optional.multiple)
                subcommand(
                    .latencyGraph, "latency|graph", 3, [.admin, .noScript, .loading, .stale], .server,
                    since: "2.8.13"
                )
                .summary("Draws the recorded spikes of one event.", "O(1)")
                .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
                .arguments(.string("event"))
                subcommand(
                    .latencyDoctor, "latency|doctor", 2, [.admin, .noScript, .loading, .stale], .server,
                    since: "2.8.13"
                )
                .summary("Explains the recorded spikes in prose.", "O(1)")
                .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
                subcommand(.latencyHelp, "latency|help", 2, [.loading, .stale], .server, since: "2.8.13")
                    .summary("Lists the subcommands.", "O(1)")
            }

        CommandSpec(.commandlog, "commandlog", -2, [], .server, since: "8.1.0")
            .summary(
                "Looks at the logs of slow commands, large requests and large replies.", "As its subcommands"
            )
            .subcommands(commandLogSubcommands)

        CommandSpec(.slowlog, "slowlog", -2, [], .server, since: "2.2.12")
            .summary("Looks at the log of slow commands.", "As its subcommands")
            .subcommands {
                subcommand(
                    .slowlogGet, "slowlog|get", -2, [.admin, .loading, .stale], .server, since: "2.2.12"
                )
                .summary("Lists the latest slow commands.", "O(N) in the number of entries returned")
                .tips("request_policy:all_nodes", "nondeterministic_output")
                .history(("4.0.0", "Client address and name."))
                .arguments(.integer("count").optional)
                subcommand(
                    .slowlogLen, "slowlog|len", 2, [.admin, .loading, .stale], .server, since: "2.2.12"
                )
                .summary("Counts the entries of the log.", "O(1)")
                .tips("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output")
                subcommand(
                    .slowlogReset, "slowlog|reset", 2, [.admin, .loading, .stale], .server, since: "2.2.12"
                )
                .summary("Empties the log.", "O(N) in the number of entries")
                .tips("request_policy:all_nodes", "response_policy:all_succeeded")
                subcommand(.slowlogHelp, "slowlog|help", 2, [.loading, .stale], .server, since: "6.2.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }

    private static var logType: ArgumentSpec {
        .oneOf("type", .word("SLOW"), .word("LARGE-REQUEST"), .word("LARGE-REPLY"))
    }

    @_optimize(none) @CommandFamily private static var commandLogSubcommands: [CommandSpec] {
        subcommand(.commandlogGet, "commandlog|get", 4, [.admin, .loading, .stale], .server, since: "8.1.0")
            .summary("Lists the latest entries of a log.", "O(N) in the number of entries returned")
            .tips("request_policy:all_nodes", "nondeterministic_output")
            .arguments(.integer("count"), logType)
        subcommand(.commandlogLen, "commandlog|len", 3, [.admin, .loading, .stale], .server, since: "8.1.0")
            .summary("Counts the entries of a log.", "O(1)")
            .tips("request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output")
            .arguments(logType)
        subcommand(
            .commandlogReset, "commandlog|reset", 3, [.admin, .loading, .stale], .server, since: "8.1.0"
        )
        .summary("Empties a log.", "O(N) in the number of entries")
        .tips("request_policy:all_nodes", "response_policy:all_succeeded")
        .arguments(logType)
        subcommand(.commandlogHelp, "commandlog|help", 2, [.loading, .stale], .server, since: "8.1.0")
            .summary("Lists the subcommands.", "O(1)")
    }

    @_optimize(none) @CommandFamily static var hotKeysSubcommands: [CommandSpec] {
        subcommand(
            .hotkeysCount, "hotkeys|count", -2, [.noScript, .loading, .stale], .server, since: "0.2.0"
        )
        .summary("Lists so many of the most requested keys with their rates.", "O(N) in the number of cores")
        .also([.keyspace, .dangerous])
        .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
        .arguments(.integer("count"))
        subcommand(.hotkeysStart, "hotkeys|start", -2, [.admin, .noScript], .server, since: "8.6.0")
            .summary("Starts measuring keys by CPU time and network bytes.", "O(N) in the number of cores")
            .tips("request_policy:special")
            .arguments(
                .block("metrics", .integer("count"), .word("CPU").optional, .word("NET").optional).after(
                    "METRICS"),
                .integer("k").after("COUNT").optional, .integer("seconds").after("DURATION").optional,
                .integer("ratio").after("SAMPLE").optional,
                .block("slots", .integer("count"), .integer("slot").multiple).after("SLOTS").optional)
        subcommand(.hotkeysStop, "hotkeys|stop", 2, [.admin, .noScript], .server, since: "8.6.0")
            .summary("Stops measuring, and keeps the result.", "O(N) in the number of cores")
            .tips("request_policy:special")
        subcommand(.hotkeysGet, "hotkeys|get", 2, [.admin, .noScript], .server, since: "8.6.0")
            .summary("Returns the result of the current or last measurement.", "O(N) in the number of cores")
            .tips("nondeterministic_output", "request_policy:special", "response_policy:special")
        subcommand(.hotkeysReset, "hotkeys|reset", 2, [.admin, .noScript], .server, since: "8.6.0")
            .summary("Discards the result of a measurement that has stopped.", "O(N) in the number of cores")
            .tips("request_policy:special")
        subcommand(.hotkeysHelp, "hotkeys|help", 2, [.loading, .stale], .server, since: "8.6.1")
            .summary("Lists the subcommands.", "O(1)")
    }
}
