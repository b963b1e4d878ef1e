extension CommandTable {
    /// Whole databases.
    @_optimize(none) @CommandFamily static var databases: [CommandSpec] {
        CommandSpec(.dbsize, "dbsize", 1, [.readonly, .fast], .server, since: "1.0.0")
            .summary("Counts the keys of the selected database.", "O(1)")
            .also(.keyspace)
            .route(.everyShard(.sum))
            .tips("request_policy:all_shards", "response_policy:agg_sum")

        CommandSpec(.flushall, "flushall", -1, [.write], .server, since: "1.0.0", propagates: .verbatim)
            .summary("Removes every key of every database.", "O(N) in the number of keys")
            .also([.dangerous, .keyspace])
            .route(.everyShard(.ok))
            .tips("request_policy:all_shards", "response_policy:all_succeeded")
            .history(("4.0.0", "`ASYNC`."), ("6.2.0", "`SYNC`."))
            .arguments(
                .oneOf(
                    "async",
                    .word("ASYNC").since("4.0.0"),
                    .word("SYNC").since("6.2.0")
                ).optional)

        CommandSpec(.flushdb, "flushdb", -1, [.write], .server, since: "1.0.0", propagates: .verbatim)
            .summary(
                "Removes every key of the selected database.",
                "O(N) in the number of keys of the database"
            )
            .also([.dangerous, .keyspace])
            .route(.everyShard(.ok))
            .tips("request_policy:all_shards", "response_policy:all_succeeded")
            .history(("4.0.0", "`ASYNC`."), ("6.2.0", "`SYNC`."))
            .arguments(
                .oneOf(
                    "async",
                    .word("ASYNC").since("4.0.0"),
                    .word("SYNC").since("6.2.0")
                ).optional)

        CommandSpec(
            .trimslots, "trimslots", -5, [.write, .noScript], .server, since: "8.4.0", propagates: .never
        )
        .summary(
            "Removes the keys of hash slots; accepted only from a primary or an AOF.",
            "O(N) in the number of keys"
        )
        .also([.keyspace, .dangerous])
        .route(.everyShard(.ok))
        .arguments(
            .block(
                "ranges", .integer("numranges"),
                .block("slots", .integer("startslot"), .integer("endslot")).multiple
            ).after("RANGES")
        )
        .forSystem

        CommandSpec(.swapdb, "swapdb", 3, [.write, .fast], .server, since: "4.0.0", propagates: .verbatim)
            .summary(
                "Lets two databases trade places.",
                "O(N) in the number of clients that wait on keys of either"
            )
            .also([.dangerous, .keyspace])
            .route(.everyShard(.ok))
            .arguments(.integer("index1"), .integer("index2"))
    }
}
