extension CommandTable {
    /// Stampede control and hot keys. Ours.
    @_optimize(none) @CommandFamily static var leases: [CommandSpec] {
        CommandSpec(.leaseGet, "lease.get", -3, [.readonly, .fast], .string, since: "0.1.0")
            .summary(
                "Reads a string; if it is missing or stale, gives one client a lease to load it.", "O(1)"
            )
            .keys(.at(1, [.readWrite, .access, .update]))
            .tips("nondeterministic_output")
            .arguments(
                .key(), .integer("lease-ms"), .integer("wait-ms").after("WAIT").optional,
                .double("beta").after("BETA").optional, .word("PEEK").optional, .word("REFRESH").optional
            )
        CommandSpec(
            .leaseSet, "lease.set", -4, [.write, .denyOOM, .fast], .string, since: "0.1.0", propagates: .value
        )
        .summary("Stores a string if the lease is still valid.", "O(1)")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(
            .key(), .integer("token"), .string("value"), .integer("hard-ms").after("PX").optional,
            .integer("soft-ms").after("SOFT").optional, .string("tag").after("TAGS").multiple.optional
        )
        CommandSpec(
            .leaseExtend, "lease.extend", 4, [.write, .fast], .string, since: "0.9.0", propagates: .value
        )
        .summary("Keeps a lease from expiring while its holder loads the key.", "O(1)")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .integer("token"), .integer("lease-ms"))
        CommandSpec(
            .leaseRelease, "lease.release", 3, [.write, .fast], .string, since: "0.1.0", propagates: .value
        )
        .summary("Gives up a lease, so that another client can load the key.", "O(1)")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .integer("token"))
        CommandSpec(.leaseVoid, "lease.void", -1, [.readonly], .server, since: "0.2.0")
            .summary("Voids all leases of the selected database.", "O(N) in the number of leases")
            .also([.keyspace, .write, .dangerous])
            .except(.read)
            .route(.everyShard(.ok))
            .tips("request_policy:all_shards", "response_policy:all_succeeded")
        CommandSpec(.hotkeys, "hotkeys", -1, [.noScript, .loading, .stale], .server, since: "0.1.0")
            .summary("Lists this node's most requested keys with their rates.", "O(N) in the number of cores")
            .also([.keyspace, .dangerous])
            .tips("nondeterministic_output", "request_policy:all_nodes", "response_policy:special")
            .arguments(.integer("count").after("COUNT").optional)
            .subcommands(hotKeysSubcommands)
    }
}
