extension CommandTable {
    /// The cluster, and what clients of one ask on connect.
    @_optimize(none) @CommandFamily static var cluster: [CommandSpec] {
        CommandSpec(.cluster, "cluster", -2, [], .cluster, since: "3.0.0")
            .summary("Looks at the cluster and this node's place in it.", "As its subcommands")
            .subcommands(clusterSubcommands)

        CommandSpec(.clusterscan, "clusterscan", -2, [.readonly, .noScript], .cluster, since: "9.1.0")
            .summary("Iterates over the keys of the whole cluster.", "O(N) in COUNT")
            .also(.keyspace)
            .keys(.at(1, .notKey)).route(.connection)
            .tips("nondeterministic_output", "request_policy:special", "response_policy:special")
            .arguments(
                .string("cursor"), .pattern("pattern").after("MATCH").optional,
                .integer("count").after("COUNT").optional,
                .string("type").after("TYPE").optional, .integer("slot").after("SLOT").optional)
    }

    @_optimize(none) @CommandFamily private static var clusterSubcommands: [CommandSpec] {
        subcommand(.clusterSlots, "cluster|slots", 2, [.stale], .cluster, since: "3.0.0")
            .summary(
                "Maps ranges of slots to the nodes that serve them.",
                "O(N) in the number of nodes"
            )
            .tips("nondeterministic_output")
            .history(("4.0.0", "Node ids."), ("7.0.0", "Network metadata of each node."))
            .deprecated(since: "7.0.0", use: "`CLUSTER SHARDS`")
        subcommand(.clusterShards, "cluster|shards", 2, [.stale], .cluster, since: "7.0.0")
            .summary(
                "Describes every shard with its slots and nodes.",
                "O(N) in the number of nodes"
            )
            .tips("nondeterministic_output")
        subcommand(.clusterNodes, "cluster|nodes", 2, [.stale], .cluster, since: "3.0.0")
            .summary(
                "Describes every node with its slots, one a line.",
                "O(N) in the number of nodes"
            )
            .tips("nondeterministic_output")
        subcommand(.clusterInfo, "cluster|info", 2, [.stale], .cluster, since: "3.0.0")
            .summary("Reports the state of the cluster as this node sees it.", "O(1)")
            .tips("nondeterministic_output")
        subcommand(.clusterKeySlot, "cluster|keyslot", 3, [.stale], .cluster, since: "3.0.0")
            .summary("Tells which slot a key hashes to.", "O(N) in the length of the key")
            .arguments(.string("key"))
        subcommand(.clusterMyID, "cluster|myid", 2, [.stale], .cluster, since: "3.0.0")
            .summary("Tells this node's id.", "O(1)")
        subcommand(.clusterMyShardID, "cluster|myshardid", 2, [.stale], .cluster, since: "7.2.0")
            .summary("Tells the id that this node shares with its primary or its replicas.", "O(1)")
            .tips("nondeterministic_output")
        subcommand(.clusterSlotStats, "cluster|slot-stats", -4, [.loading, .stale], .cluster, since: "8.2.0")
            .summary("Reports keys, CPU time and network bytes by slot.", "O(N) in the number of slots")
            .tips("nondeterministic_output", "request_policy:all_shards")
            .arguments(
                .oneOf(
                    "filter",
                    .block("slotsrange", .integer("start-slot"), .integer("end-slot")).after("SLOTSRANGE"),
                    .block(
                        "orderby", .string("metric"), .integer("limit").after("LIMIT").optional,
                        .oneOf("order", .word("ASC"), .word("DESC")).optional
                    ).after("ORDERBY")))
        subcommand(
            .clusterFlushSlot, "cluster|flushslot", -3, [.write, .admin, .noScript, .noAsyncLoading],
            .cluster,
            since: "9.0.0", propagates: .never
        )
        .summary("Deletes this node's keys in a slot.", "O(N) in the number of keys on the slot's core")
        .also(.keyspace)
        .arguments(.integer("slot"), .oneOf("flush-type", .word("ASYNC"), .word("SYNC")).optional)
        subcommand(
            .clusterAddSlots, "cluster|addslots", -3, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Assigns unassigned slots to this node.", "O(N) in the number of slots")
        .arguments(.integer("slot").multiple)
        subcommand(
            .clusterAddSlotsRange, "cluster|addslotsrange", -4, [.admin, .stale, .noAsyncLoading],
            .cluster, since: "7.0.0"
        )
        .summary("Assigns ranges of unassigned slots to this node.", "O(N) in the number of slots")
        .arguments(
            .block("start-slot_end-slot", .integer("start-slot"), .integer("end-slot")).multiple)
        subcommand(
            .clusterDelSlots, "cluster|delslots", -3, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Marks slots as unassigned on this node.", "O(N) in the number of slots")
        .arguments(.integer("slot").multiple)
        subcommand(
            .clusterDelSlotsRange, "cluster|delslotsrange", -4, [.admin, .stale, .noAsyncLoading],
            .cluster, since: "7.0.0"
        )
        .summary("Marks ranges of slots as unassigned on this node.", "O(N) in the number of slots")
        .arguments(
            .block("start-slot_end-slot", .integer("start-slot"), .integer("end-slot")).multiple)
        subcommand(
            .clusterFlushSlots, "cluster|flushslots", 2, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Gives up all slots of an empty node.", "O(1)")
        subcommand(
            .clusterSetSlot, "cluster|setslot", -4, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Begins, cancels or completes a slot's migration.", "O(1)")
        .arguments(
            .integer("slot"),
            .oneOf(
                "subcommand", .string("node-id").after("IMPORTING"),
                .string("node-id").after("MIGRATING"), .string("node-id").after("NODE"),
                .word("STABLE")), .integer("milliseconds").after("TIMEOUT").since("8.0.0").optional)
        subcommand(
            .clusterCountKeysInSlot, "cluster|countkeysinslot", 3, [.stale], .cluster, since: "3.0.0"
        )
        .summary("Counts this node's keys in a slot.", "O(1)")
        .arguments(.integer("slot"))
        subcommand(
            .clusterGetKeysInSlot, "cluster|getkeysinslot", 4, [.stale], .cluster, since: "3.0.0"
        )
        .summary("Lists this node's keys in a slot.", "O(N) in the number of keys on the slot's core")
        .tips("nondeterministic_output")
        .arguments(.integer("slot"), .integer("count"))
        subcommand(
            .clusterMeet, "cluster|meet", -4, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Introduces another node to this cluster.", "O(1)")
        .arguments(
            .string("ip"), .integer("port"), .integer("cluster_bus_port").since("4.0.0").optional
        )
        .history(("4.0.0", "The bus port."))
        subcommand(
            .clusterForget, "cluster|forget", 3, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Removes a node from this node's list.", "O(N) in the number of nodes")
        .arguments(.string("node-id"))
        subcommand(
            .clusterReplicate, "cluster|replicate", -3, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Makes this node a replica of a primary, or an empty primary.", "O(1)")
        .arguments(
            .oneOf("primary", .string("node-id"), .block("no-one", .word("NO"), .word("ONE")).since("9.0.0")))
        subcommand(
            .clusterReplicas, "cluster|replicas", 3, [.admin, .stale], .cluster, since: "5.0.0"
        )
        .summary("Lists a primary's replicas.", "O(N) in the number of nodes")
        .tips("nondeterministic_output")
        .arguments(.string("node-id"))
        subcommand(.clusterSlaves, "cluster|slaves", 3, [.admin, .stale], .cluster, since: "3.0.0")
            .summary("Lists a primary's replicas.", "O(N) in the number of nodes")
            .tips("nondeterministic_output")
            .arguments(.string("node-id"))
            .deprecated(since: "5.0.0", use: "`CLUSTER REPLICAS`")
        subcommand(
            .clusterFailover, "cluster|failover", -2, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Promotes this replica in place of its primary.", "O(1)")
        .arguments(.oneOf("options", .word("FORCE"), .word("TAKEOVER")).optional)
        subcommand(
            .clusterReset, "cluster|reset", -2, [.admin, .noScript, .stale], .cluster, since: "3.0.0"
        )
        .summary(
            "Forgets all nodes and slots; a replica also deletes its keys.",
            "O(N) in the number of nodes and keys"
        )
        .arguments(.oneOf("hard_soft", .word("HARD"), .word("SOFT")).optional)
        subcommand(
            .clusterBumpEpoch, "cluster|bumpepoch", 2, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Makes this node's config epoch the highest.", "O(1)")
        .tips("nondeterministic_output")
        subcommand(
            .clusterSetConfigEpoch, "cluster|set-config-epoch", 3, [.admin, .stale, .noAsyncLoading],
            .cluster, since: "3.0.0"
        )
        .summary("Sets the config epoch of a new node.", "O(1)")
        .arguments(.integer("config-epoch"))
        subcommand(
            .clusterSaveConfig, "cluster|saveconfig", 2, [.admin, .stale, .noAsyncLoading], .cluster,
            since: "3.0.0"
        )
        .summary("Writes nodes.conf.", "O(N) in the number of nodes")
        subcommand(
            .clusterCountFailureReports, "cluster|count-failure-reports", 3, [.admin, .stale],
            .cluster, since: "3.0.0"
        )
        .summary(
            "Counts the primaries that report a node unreachable.", "O(N) in the number of nodes"
        )
        .tips("nondeterministic_output")
        .arguments(.string("node-id"))
        subcommand(.clusterLinks, "cluster|links", 2, [.stale], .cluster, since: "7.0.0")
            .summary("Lists this node's cluster bus connections.", "O(N) in the number of nodes")
            .tips("nondeterministic_output")
        subcommand(
            .clusterMigrateSlots, "cluster|migrateslots", -7, [.admin, .stale], .cluster,
            since: "9.0.0"
        )
        .summary(
            "Starts moving slots and their keys to other nodes, atomically.",
            "O(N) in the number of slots"
        )
        .arguments(
            .block(
                "migration",
                .block("range", .integer("start-slot"), .integer("end-slot")).after("SLOTSRANGE")
                    .multiple, .string("node-id").after("NODE")
            ).multiple, .integer("bytes-per-second").after("MAXRATE").optional)
        subcommand(
            .clusterGetSlotMigrations, "cluster|getslotmigrations", 2, [.admin, .stale], .cluster,
            since: "9.0.0"
        )
        .summary(
            "Lists this node's running and recent slot migrations.",
            "O(N) in the number of migrations"
        )
        .tips("nondeterministic_output")
        subcommand(
            .clusterCancelSlotMigrations, "cluster|cancelslotmigrations", 2, [.admin, .stale],
            .cluster, since: "9.0.0"
        )
        .summary("Cancels this node's slot migrations.", "O(N) in the number of migrations")
        subcommand(
            .clusterSyncSlots, "cluster|syncslots", -3, [.admin, .stale], .cluster, since: "9.0.0"
        )
        .summary(
            "Sent by the source of a slot migration to its target.", "O(N) in the number of slots"
        )
        .arguments(.string("argument").multiple)
        .forSystem
        subcommand(.clusterHelp, "cluster|help", 2, [.loading, .stale], .cluster, since: "5.0.0")
            .summary("Lists the subcommands.", "O(1)")
    }
}
