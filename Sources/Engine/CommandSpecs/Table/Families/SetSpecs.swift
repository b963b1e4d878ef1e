extension CommandTable {
    @_optimize(none) @CommandFamily static var sets: [CommandSpec] {
        CommandSpec(
            .sadd, "sadd", -3, [.write, .denyOOM, .fast], .set, since: "1.0.0", propagates: .verbatim
        )
        .summary("Adds members to a set.", "O(N) in the number of members given")
        .keys(.at(1, [.readWrite, .insert]))
        .history(("2.4.0", "Takes several members."))
        .arguments(.key(), .string("member").multiple)

        CommandSpec(.scard, "scard", 2, [.readonly, .fast], .set, since: "1.0.0")
            .summary("Counts the members of a set.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key())

        CommandSpec(.sdiff, "sdiff", -2, [.readonly], .set, since: "1.0.0")
            .summary(
                "Returns the members of the first set that no other one has.",
                "O(N * M), with N members in the first key and M keys"
            )
            .keys(.from(1, [.readOnly, .access]))
            .route(.multiKey)
            .tips("nondeterministic_output_order")
            .arguments(.key().multiple)

        CommandSpec(
            .sdiffstore, "sdiffstore", -3, [.write, .denyOOM], .set, since: "1.0.0", propagates: .verbatim
        )
        .summary("Stores the difference of sets.", "O(N * M), with N members in the first key and M keys")
        .keys(.at(1, [.overwrite, .update]), .from(2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(.key("destination"), .key(spec: 1).multiple)

        CommandSpec(.sinter, "sinter", -2, [.readonly], .set, since: "1.0.0")
            .summary(
                "Returns the members that all the sets have.",
                "O(N * M), with N members in the smallest key and M keys"
            )
            .keys(.from(1, [.readOnly, .access]))
            .route(.multiKey)
            .tips("nondeterministic_output_order")
            .arguments(.key().multiple)

        CommandSpec(.sintercard, "sintercard", -3, [.readonly, .movableKeys], .set, since: "7.0.0")
            .summary(
                "Counts the members that all the sets have.",
                "O(N * M), with N members in the smallest key and M keys"
            )
            .keys(.counted(at: 1, [.readOnly, .access]))
            .route(.multiKey)
            .arguments(.integer("numkeys"), .key().multiple, .integer("limit").after("LIMIT").optional)

        CommandSpec(
            .sinterstore, "sinterstore", -3, [.write, .denyOOM], .set, since: "1.0.0", propagates: .verbatim
        )
        .summary(
            "Stores the intersection of sets.", "O(N * M), with N members in the smallest key and M keys"
        )
        .keys(.at(1, [.overwrite, .update]), .from(2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(.key("destination"), .key(spec: 1).multiple)

        CommandSpec(.sismember, "sismember", 3, [.readonly, .fast], .set, since: "1.0.0")
            .summary("Tells whether a set has a member.", "O(log N)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key(), .string("member"))

        CommandSpec(.smembers, "smembers", 2, [.readonly], .set, since: "1.0.0")
            .summary("Returns all members of a set.", "O(N) in the number of members")
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output_order")
            .arguments(.key())

        CommandSpec(.smismember, "smismember", -3, [.readonly, .fast], .set, since: "6.2.0")
            .summary(
                "Tells for each of several members whether a set has it.",
                "O(N) in the number of members given"
            )
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(.smove, "smove", 4, [.write, .fast], .set, since: "1.0.0", propagates: .verbatim)
            .summary("Moves a member from one set to another.", "O(log N)")
            .keys(.at(1, [.readWrite, .access, .delete]), .at(2, [.readWrite, .insert]))
            .route(.multiKey)
            .arguments(.key("source"), .key("destination", spec: 1), .string("member"))

        CommandSpec(.spop, "spop", -2, [.write, .fast], .set, since: "1.0.0", propagates: .asRecorded)
            .summary("Removes and returns random members.", "O(N) in the number of members popped")
            .keys(.at(1, [.readWrite, .access, .delete]))
            .tips("nondeterministic_output")
            .history(("3.2.0", "Takes a count."))
            .arguments(.key(), .integer("count").since("3.2.0").optional)

        CommandSpec(.srandmember, "srandmember", -2, [.readonly], .set, since: "1.0.0")
            .summary("Returns random members of a set.", "O(N) in the number of members returned")
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output")
            .history(("2.6.0", "Takes a count."))
            .arguments(.key(), .integer("count").since("2.6.0").optional)

        CommandSpec(.srem, "srem", -3, [.write, .fast], .set, since: "1.0.0", propagates: .verbatim)
            .summary("Removes members from a set.", "O(N) in the number of members given")
            .keys(.at(1, [.readWrite, .delete]))
            .history(("2.4.0", "Takes several members."))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(.sscan, "sscan", -3, [.readonly], .set, since: "2.8.0")
            .summary(
                "Walks through a set, a few members at a time.", "O(N) in the number of members asked for"
            )
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output")
            .arguments(
                .key(), .integer("cursor"), .pattern("pattern").after("MATCH").optional,
                .integer("count").after("COUNT").optional)

        CommandSpec(.sunion, "sunion", -2, [.readonly], .set, since: "1.0.0")
            .summary("Returns the members of any of the sets.", "O(N) in the number of members of all keys")
            .keys(.from(1, [.readOnly, .access]))
            .route(.multiKey)
            .tips("nondeterministic_output_order")
            .arguments(.key().multiple)

        CommandSpec(
            .sunionstore, "sunionstore", -3, [.write, .denyOOM], .set, since: "1.0.0", propagates: .verbatim
        )
        .summary("Stores the union of sets.", "O(N) in the number of members of all keys")
        .keys(.at(1, [.overwrite, .update]), .from(2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(.key("destination"), .key(spec: 1).multiple)
    }
}
