extension CommandTable {
    /// What Memcached requests are translated to.
    @_optimize(none) @CommandFamily static var memcached: [CommandSpec] {
        CommandSpec(.mcread, "mcread", -3, [.readonly, .fast], .string, since: "0.1.0")
            .summary("Runs a Memcached command that reads one key.", "O(1)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("command"), .string("options").optional)

        CommandSpec(.mcalter, "mcalter", -3, [.write, .fast], .string, since: "0.1.0", propagates: .item)
            .summary("Runs a Memcached command that touches, invalidates or deletes one key.", "O(1)")
            .keys(.at(1, [.readWrite, .access, .update]))
            .arguments(.key(), .string("command"), .string("options").optional)

        CommandSpec(.mcstore, "mcstore", -3, [.write, .denyOOM], .string, since: "0.1.0", propagates: .item)
            .summary("Runs a Memcached command that may store one key.", "O(N) in the size of the value")
            .keys(.at(1, [.readWrite, .access, .update]))
            .arguments(.key(), .string("command"), .string("options").optional, .string("data").optional)

        CommandSpec(.mcflush, "mcflush", 2, [.write], .server, since: "0.1.0", propagates: .never)
            .summary("Schedules a flush of database 0, or cancels it with 0.", "O(1)")
            .also([.keyspace, .dangerous])
            .arguments(.integer("exptime"))

        CommandSpec(.mcstats, "mcstats", -1, [.loading, .stale], .server, since: "0.1.0")
            .summary("Returns statistics in the Memcached format.", "O(1)")
            .also(.dangerous)
            .arguments(.string("group").optional)
    }
}
