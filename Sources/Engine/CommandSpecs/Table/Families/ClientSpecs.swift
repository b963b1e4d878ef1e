extension CommandTable {
    /// CLIENT: connections seen from outside.
    @_optimize(none) @CommandFamily static var client: [CommandSpec] {
        CommandSpec(.client, "client", -2, [], .connection, since: "2.4.0")
            .summary("Looks at and steers client connections.", "As its subcommands")
            .categories([])
            .subcommands(clientSubcommands)
    }

    /// One filter of CLIENT LIST and CLIENT KILL.
    @_optimize(none) private static var clientFilter: ArgumentSpec {
        let kinds = ArgumentSpec.oneOf(
            "client-type", .word("NORMAL"), .word("MASTER"), .word("PRIMARY"), .word("SLAVE"),
            .word("REPLICA"),
            .word("PUBSUB"))
        let negatable: [(token: String, value: ArgumentSpec)] = [
            ("ID", .integer("client-id").multiple), ("TYPE", kinds), ("USER", .string("username")),
            ("ADDR", .string("ip:port")), ("LADDR", .string("ip:port")), ("IP", .string("ip")),
            ("NAME", .string("name")),
            ("FLAGS", .string("flags")), ("LIB-NAME", .string("lib-name")), ("LIB-VER", .string("lib-ver")),
            ("DB", .integer("db")), ("CAPA", .string("capa")),
        ]
        var filter = ArgumentSpec.oneOf(
            "filter", .integer("seconds").after("MAXAGE"), .integer("seconds").after("IDLE"),
            .oneOf("skipme", .word("YES"), .word("NO")).after("SKIPME"))
        for (token, value) in negatable { filter.parts += [value.after(token), value.after("NOT-" + token)] }
        return filter
    }

    @_optimize(none) @CommandFamily private static var clientSubcommands: [CommandSpec] {
        subcommand(
            .clientID, "client|id", 2, [.noScript, .loading, .stale], .connection, since: "5.0.0"
        )
        .summary("Tells the connection's number.", "O(1)")
        subcommand(
            .clientInfo, "client|info", 2, [.noScript, .loading, .stale], .connection, since: "6.2.0"
        )
        .summary("Describes this connection in one line.", "O(1)")
        .tips("nondeterministic_output")
        subcommand(
            .clientList, "client|list", -2, [.admin, .noScript, .loading, .stale], .connection,
            since: "2.4.0"
        )
        .summary("Describes connections, one a line.", "O(N) in the number of connections")
        .tips("nondeterministic_output")
        .history(
            ("2.8.12", "Field `id`."),
            ("5.0.0", "`TYPE`."),
            ("6.0.0", "Field `user`."),
            ("6.2.0", "`ID`; fields `argv-mem`, `tot-mem`, `laddr`, `redir`."),
            ("7.0.0", "Fields `resp`, `multi-mem`, `rbs`, `rbp`."),
            ("7.0.3", "Field `ssub`."),
            ("7.2.0", "Fields `lib-name`, `lib-ver`."),
            ("7.4.0", "Field `watch`.")
        )
        .arguments(clientFilter.optional.multiple)
        subcommand(
            .clientSetName, "client|setname", 3, [.noScript, .loading, .stale], .connection,
            since: "2.6.9"
        )
        .summary("Names the connection.", "O(1)")
        .tips("request_policy:all_nodes", "response_policy:all_succeeded")
        .arguments(.string("connection-name"))
        subcommand(
            .clientGetName, "client|getname", 2, [.noScript, .loading, .stale], .connection,
            since: "2.6.9"
        )
        .summary("Tells the connection's name.", "O(1)")
        subcommand(
            .clientSetInfo, "client|setinfo", 4, [.noScript, .loading, .stale], .connection,
            since: "7.2.0"
        )
        .summary("Records which client library is connected.", "O(1)")
        .tips("request_policy:all_nodes", "response_policy:all_succeeded")
        .arguments(
            .oneOf(
                "attr",
                .string("libname").after("LIB-NAME"),
                .string("libver").after("LIB-VER")))
        subcommand(
            .clientKill, "client|kill", -3, [.admin, .noScript, .loading, .stale], .connection,
            since: "2.4.0"
        )
        .summary(
            "Closes the connections that match every filter given.",
            "O(N) in the number of connections"
        )
        .history(
            ("2.8.12", "Filters by name and value."),
            ("2.8.12", "`ID`."),
            ("3.2.0", "`TYPE master`."),
            ("5.0.0", "`TYPE replica`; `slave` means the same."),
            ("6.2.0", "`LADDR`."),
            ("7.4.0", "`MAXAGE`.")
        )
        .arguments(.oneOf("filters", .string("ip:port").deprecated(since: "2.8.12"), clientFilter.multiple))
        subcommand(
            .clientCapa, "client|capa", -3, [.noScript, .loading, .stale, .allowBusy], .connection,
            since: "8.0.0"
        )
        .summary("Says what the client understands: `redirect`, from a replica to its primary.", "O(1)")
        .arguments(.string("capability").multiple)
        subcommand(
            .clientImportSource, "client|import-source", -3, [.noScript, .loading, .stale], .connection,
            since: "8.1.0"
        )
        .summary(
            "Lets this connection see expired keys in import mode. LEASE turns that mode on for a time.",
            "O(1)"
        )
        .arguments(.oneOf("enabled", .word("ON"), .word("OFF"), .integer("milliseconds").after("LEASE")))
        subcommand(
            .clientPause, "client|pause", -3, [.admin, .noScript, .loading, .stale], .connection,
            since: "2.9.50"
        )
        .summary("Holds back commands of all clients for a while.", "O(1)")
        .history(("6.2.0", "`WRITE` and `ALL`."))
        .arguments(
            .integer("timeout"),
            .oneOf("mode", .word("WRITE"), .word("ALL")).since("6.2.0").optional)
        subcommand(
            .clientUnblock, "client|unblock", -3, [.admin, .noScript, .loading, .stale], .connection,
            since: "5.0.0"
        )
        .summary("Ends the wait of a blocked client.", "O(N) in the number of clients")
        .arguments(.integer("client-id"), .oneOf("reason", .word("TIMEOUT"), .word("ERROR")).optional)
        subcommand(
            .clientUnpause, "client|unpause", 2, [.admin, .noScript, .loading, .stale], .connection,
            since: "6.2.0"
        )
        .summary("Lets held-back clients go on.", "O(N) in the number of held-back clients")
        subcommand(
            .clientReply, "client|reply", 3, [.noScript, .loading, .stale], .connection,
            since: "3.2.0"
        )
        .summary("Switches this connection's replies on, off, or off for one command.", "O(1)")
        .arguments(
            .oneOf(
                "on_off_skip",
                .word("ON"),
                .word("OFF"),
                .word("SKIP")))
        subcommand(
            .clientNoEvict, "client|no-evict", 3, [.admin, .noScript, .loading, .stale], .connection,
            since: "7.0.0"
        )
        .summary("Spares this connection when client memory runs out.", "O(1)")
        .arguments(.oneOf("enabled", .word("ON"), .word("OFF")))
        subcommand(
            .clientNoTouch, "client|no-touch", 3, [.noScript, .loading, .stale], .connection,
            since: "7.2.0"
        )
        .summary("Lets this connection's reads leave access times alone.", "O(1)")
        .arguments(.oneOf("enabled", .word("ON"), .word("OFF")))
        subcommand(
            .clientTracking, "client|tracking", -3, [.noScript, .loading, .stale], .connection,
            since: "6.0.0"
        )
        .summary("Turns invalidation messages for client-side caching on or off.", "O(1)")
        .arguments(
            .oneOf("status", .word("ON"), .word("OFF")),
            .integer("client-id").after("REDIRECT").optional,
            .string("prefix").after("PREFIX").optional.multiple, .word("BCAST").optional,
            .word("OPTIN").optional, .word("OPTOUT").optional, .word("NOLOOP").optional)
        subcommand(
            .clientCaching, "client|caching", 3, [.noScript, .loading, .stale], .connection,
            since: "6.0.0"
        )
        .summary("Says whether the keys of the next command are tracked.", "O(1)")
        .arguments(.oneOf("mode", .word("YES"), .word("NO")))
        subcommand(
            .clientGetRedir, "client|getredir", 2, [.noScript, .loading, .stale], .connection,
            since: "6.0.0"
        )
        .summary("Tells which connection receives this one's invalidation messages.", "O(1)")
        subcommand(
            .clientTrackingInfo, "client|trackinginfo", 2, [.noScript, .loading, .stale], .connection,
            since: "6.2.0"
        )
        .summary("Tells how this connection's client-side caching is set up.", "O(1)")
        subcommand(.clientHelp, "client|help", 2, [.loading, .stale], .connection, since: "5.0.0")
            .summary("Lists the subcommands.", "O(1)")
    }
}
