extension CommandTable {
    private static var script: CommandFlags {
        [.noScript, .stale, .skipMonitor, .noMandatoryKeys, .movableKeys]
    }
    private static var readingScript: CommandFlags { script.union(.readonly) }

    /// Lua scripts and functions.
    @_optimize(none) @CommandFamily static var scripting: [CommandSpec] {
        CommandSpec(.eval, "eval", -3, script, .scripting, since: "2.6.0")
            .summary("Runs a Lua script atomically.", "As the script")
            .running("script", keys: [.readWrite, .access, .update])

        CommandSpec(.evalRO, "eval_ro", -3, readingScript, .scripting, since: "7.0.0")
            .summary("Runs a Lua script that may not write.", "As the script")
            .running("script", keys: [.readOnly, .access])

        CommandSpec(.evalsha, "evalsha", -3, script, .scripting, since: "2.6.0")
            .summary("Runs a cached script by its SHA-1.", "As the script")
            .running("sha1", keys: [.readWrite, .access, .update])

        CommandSpec(.evalshaRO, "evalsha_ro", -3, readingScript, .scripting, since: "7.0.0")
            .summary("Runs a cached script that may not write.", "As the script")
            .running("sha1", keys: [.readOnly, .access])

        CommandSpec(.fcall, "fcall", -3, script, .scripting, since: "7.0.0")
            .summary("Runs a function atomically.", "As the script")
            .running("function", keys: [.readWrite, .access, .update])

        CommandSpec(.fcallRO, "fcall_ro", -3, readingScript, .scripting, since: "7.0.0")
            .summary("Runs a function that has the no-writes flag.", "As the script")
            .running("function", keys: [.readOnly, .access])

        CommandSpec(.script, "script", -2, [], .scripting, since: "2.6.0")
            .summary("Manages the script cache.", "As its subcommands")
            .categories([])
            .subcommands {
                subcommand(.scriptExists, "script|exists", -3, [.noScript], .scripting, since: "2.6.0")
                    .summary("Says which scripts are cached.", "O(N) in the number of arguments")
                    .tips("request_policy:all_shards", "response_policy:agg_logical_and")
                    .arguments(.string("sha1").multiple)
                subcommand(.scriptFlush, "script|flush", -2, [.noScript], .scripting, since: "2.6.0")
                    .summary("Empties the script cache.", "O(N) in the number of scripts")
                    .tips("request_policy:all_nodes", "response_policy:all_succeeded")
                    .arguments(.oneOf("async", .word("ASYNC"), .word("SYNC")).optional)
                subcommand(
                    .scriptKill, "script|kill", 2, [.noScript, .allowBusy], .scripting, since: "2.6.0"
                )
                .summary("Ends a running script that has not written.", "O(1)")
                .tips("request_policy:all_shards", "response_policy:one_succeeded")
                subcommand(.scriptLoad, "script|load", 3, [.noScript, .stale], .scripting, since: "2.6.0")
                    .summary("Caches a script and returns its SHA-1.", "O(N) in the length of the script")
                    .tips("request_policy:all_nodes", "response_policy:all_succeeded")
                    .arguments(.string("script"))
                subcommand(.scriptShow, "script|show", 3, [.noScript, .stale], .scripting, since: "8.0.0")
                    .summary("Returns the text of a cached script.", "O(N) in the length of the script")
                    .arguments(.string("sha1"))
                subcommand(.scriptHelp, "script|help", 2, [.loading, .stale], .scripting, since: "5.0.0")
                    .summary("Lists the subcommands.", "O(1)")
            }

        CommandSpec(.function, "function", -2, [], .scripting, since: "7.0.0")
            .summary("Manages server-side functions.", "As its subcommands")
            .categories([])
            .subcommands {
                subcommand(
                    .functionDelete, "function|delete", 3, [.write, .noScript], .scripting, since: "7.0.0",
                    propagates: .verbatim
                )
                .summary("Removes a library and its functions.", "O(N) in the number of functions")
                .tips("request_policy:all_shards", "response_policy:all_succeeded")
                .arguments(.string("library-name"))
                subcommand(.functionDump, "function|dump", 2, [.noScript], .scripting, since: "7.0.0")
                    .summary("Serializes all libraries.", "O(N) in the number of functions")
                subcommand(
                    .functionFlush, "function|flush", -2, [.write, .noScript], .scripting, since: "7.0.0",
                    propagates: .verbatim
                )
                .summary("Removes every function.", "O(N) in the number of functions")
                .tips("request_policy:all_shards", "response_policy:all_succeeded")
                .arguments(.oneOf("async", .word("ASYNC"), .word("SYNC")).optional)
                subcommand(
                    .functionKill, "function|kill", 2, [.noScript, .allowBusy], .scripting, since: "7.0.0"
                )
                .summary("Ends a running function that has not written.", "O(1)")
                .tips("request_policy:all_shards", "response_policy:one_succeeded")
                subcommand(.functionList, "function|list", -2, [.noScript], .scripting, since: "7.0.0")
                    .summary(
                        "Describes the libraries and their functions.", "O(N) in the number of functions"
                    )
                    .tips("nondeterministic_output_order")
                    .arguments(
                        .string("library-name-pattern").after("LIBRARYNAME").optional,
                        .word("WITHCODE").optional)
                subcommand(
                    .functionLoad, "function|load", -3, [.write, .denyOOM, .noScript], .scripting,
                    since: "7.0.0", propagates: .verbatim
                )
                .summary("Loads a library of functions.", "O(N) in the length of the code")
                .tips("request_policy:all_shards", "response_policy:all_succeeded")
                .arguments(.word("REPLACE").optional, .string("function-code"))
                subcommand(
                    .functionRestore, "function|restore", -3, [.write, .denyOOM, .noScript], .scripting,
                    since: "7.0.0", propagates: .verbatim
                )
                .summary("Loads the libraries of a FUNCTION DUMP payload.", "O(N) in the number of functions")
                .tips("request_policy:all_shards", "response_policy:all_succeeded")
                .arguments(
                    .string("serialized-value"),
                    .oneOf("policy", .word("FLUSH"), .word("APPEND"), .word("REPLACE")).optional)
                subcommand(
                    .functionStats, "function|stats", 2, [.noScript, .allowBusy], .scripting, since: "7.0.0"
                )
                .summary("Reports the running function and the number of libraries.", "O(1)")
                .tips("nondeterministic_output", "request_policy:all_shards", "response_policy:special")
                subcommand(.functionHelp, "function|help", 2, [.loading, .stale], .scripting, since: "7.0.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }
}

extension CommandSpec {
    /// The node decides from the script where it runs.
    fileprivate func running(_ what: String, keys flags: KeyFlags) -> CommandSpec {
        keys(.counted(at: 2, flags)).route(.connection).except(.read)
            .arguments(
                .string(what), .integer("numkeys"), .key().optional.multiple, .string("arg").optional.multiple
            )
    }
}

extension CommandID {
    /// EVAL, EVALSHA, FCALL and their _RO forms.
    package var runsScript: Bool {
        switch self {
        case .eval, .evalRO, .evalsha, .evalshaRO, .fcall, .fcallRO: true
        default: false
        }
    }
}
