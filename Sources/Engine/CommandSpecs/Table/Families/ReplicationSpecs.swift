extension CommandTable {
    /// Primaries and replicas.
    @_optimize(none) @CommandFamily static var replication: [CommandSpec] {
        CommandSpec(
            .replicaof, "replicaof", 3, [.admin, .noScript, .stale, .noAsyncLoading], .server, since: "5.0.0"
        )
        .summary("Follows another server, or with NO ONE becomes a primary.", "O(1)")
        .arguments(primaryArgument)

        CommandSpec(
            .slaveof, "slaveof", 3, [.admin, .noScript, .stale, .noAsyncLoading], .server, since: "1.0.0"
        )
        .summary("The former name of REPLICAOF.", "O(1)")
        .deprecated(since: "5.0.0", use: "`REPLICAOF`")
        .arguments(primaryArgument)

        CommandSpec(
            .psync, "psync", -3, [.admin, .noScript, .noAsyncLoading, .noMulti], .server, since: "2.8.0"
        )
        .summary("Asks for the replication stream from an offset. Sent by replicas.")
        .arguments(.string("replicationid"), .integer("offset"))

        CommandSpec(
            .sync, "sync", 1, [.admin, .noScript, .noAsyncLoading, .noMulti], .server, since: "1.0.0"
        )
        .summary("Asks for a snapshot and the replication stream after it.")

        CommandSpec(
            .replconf, "replconf", -1, [.admin, .noScript, .loading, .stale, .allowBusy], .server,
            since: "3.0.0"
        )
        .summary("Carries a replica's options and acknowledgements.", "O(1)")

        CommandSpec(.role, "role", 1, [.noScript, .loading, .stale, .fast], .server, since: "2.8.12")
            .summary("Reports the node's role, its offset and its peers.", "O(1)")
            .categories([.admin, .dangerous])

        CommandSpec(.wait, "wait", 3, [], .generic, since: "3.0.0")
            .summary("Waits until replicas have applied earlier writes.", "O(1)")
            .categories([.connection, .blocking])
            .tips("request_policy:all_shards", "response_policy:agg_min")
            .arguments(.integer("numreplicas"), .integer("timeout"))

        CommandSpec(.failover, "failover", -1, [.admin, .noScript, .stale], .server, since: "6.2.0")
            .summary("Hands the primary's role to a replica without losing a write.", "O(1)")
            .arguments(
                .block("target", .string("host"), .integer("port"), .word("FORCE").optional).after("TO")
                    .optional,
                .word("ABORT").optional, .integer("milliseconds").after("TIMEOUT").optional)
    }

    @_optimize(none) private static var primaryArgument: ArgumentSpec {
        .oneOf(
            "args", .block("host-port", .string("host"), .integer("port")),
            .block("no-one", .word("NO"), .word("ONE")))
    }
}
