extension CommandTable {
    @_optimize(none) @CommandFamily static var sortedSets: [CommandSpec] {
        CommandSpec(
            .bzmpop, "bzmpop", -5, [.write, .blocking, .movableKeys], .sortedSet, since: "7.0.0",
            propagates: .asRecorded
        )
        .summary("ZMPOP that waits for a member.", "O(N) in the number of keys and of members popped")
        .keys(.counted(at: 2, [.readWrite, .access, .delete]))
        .route(.multiKey)
        .arguments(
            .double("timeout"), .integer("numkeys"), .key().multiple,
            .oneOf("where", .word("MIN"), .word("MAX")), .integer("count").after("COUNT").optional)

        CommandSpec(
            .bzpopmax, "bzpopmax", -3, [.write, .blocking, .fast], .sortedSet, since: "5.0.0",
            propagates: .asRecorded
        )
        .summary(
            "Pops the highest member of the first sorted set that has one, or waits for it.",
            "O(N) in the number of keys"
        )
        .keys(.allButLast([.readWrite, .access, .delete]))
        .route(.multiKey)
        .history(("6.0.0", "The time-out may have a fraction."))
        .arguments(.key().multiple, .double("timeout"))

        CommandSpec(
            .bzpopmin, "bzpopmin", -3, [.write, .blocking, .fast], .sortedSet, since: "5.0.0",
            propagates: .asRecorded
        )
        .summary(
            "Pops the lowest member of the first sorted set that has one, or waits for it.",
            "O(N) in the number of keys"
        )
        .keys(.allButLast([.readWrite, .access, .delete]))
        .route(.multiKey)
        .history(("6.0.0", "The time-out may have a fraction."))
        .arguments(.key().multiple, .double("timeout"))

        CommandSpec(
            .zadd, "zadd", -4, [.write, .denyOOM, .fast], .sortedSet, since: "1.2.0", propagates: .verbatim
        )
        .summary("Adds members to a sorted set, or changes their scores.", "O(log N) for each member given")
        .keys(.at(1, [.readWrite, .update]))
        .history(
            ("2.4.0", "Takes several members."), ("3.0.2", "Takes `XX`, `NX`, `CH` and `INCR`."),
            ("6.2.0", "Takes `GT` and `LT`.")
        )
        .arguments(
            .key(), .oneOf("condition", .word("NX"), .word("XX")).since("3.0.2").optional,
            .oneOf("comparison", .word("GT"), .word("LT")).since("6.2.0").optional,
            .word("CH", named: "change").since("3.0.2").optional,
            .word("INCR", named: "increment").since("3.0.2").optional,
            .block("score_member", .double("score"), .string("member")).multiple)

        CommandSpec(.zcard, "zcard", 2, [.readonly, .fast], .sortedSet, since: "1.2.0")
            .summary("Counts the members of a sorted set.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key())

        CommandSpec(.zcount, "zcount", 4, [.readonly, .fast], .sortedSet, since: "2.0.0")
            .summary("Counts the members between two scores.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .double("min"), .double("max"))

        CommandSpec(.zdiff, "zdiff", -3, [.readonly, .movableKeys], .sortedSet, since: "6.2.0")
            .summary(
                "Returns the members of the first sorted set that no other one has.",
                "O(N * M), with N members in the first key and M keys"
            )
            .keys(.counted(at: 1, [.readOnly, .access]))
            .route(.multiKey)
            .arguments(.integer("numkeys"), .key().multiple, .word("WITHSCORES").optional)

        CommandSpec(
            .zdiffstore, "zdiffstore", -4, [.write, .denyOOM, .movableKeys], .sortedSet, since: "6.2.0",
            propagates: .verbatim
        )
        .summary(
            "Stores the difference of sorted sets.", "O(N * M), with N members in the first key and M keys"
        )
        .keys(.at(1, [.overwrite, .update]), .counted(at: 2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(.key("destination"), .integer("numkeys"), .key(spec: 1).multiple)

        CommandSpec(
            .zincrby, "zincrby", 4, [.write, .denyOOM, .fast], .sortedSet, since: "1.2.0",
            propagates: .verbatim
        )
        .summary("Adds a number to a member's score.", "O(log N)")
        .keys(.at(1, [.readWrite, .access, .update]))
        .arguments(.key(), .integer("increment"), .string("member"))

        CommandSpec(.zinter, "zinter", -3, [.readonly, .movableKeys], .sortedSet, since: "6.2.0")
            .summary(
                "Returns the members that all the sorted sets have, with combined scores.",
                "O(N * M), with N members in the smallest key and M keys"
            )
            .keys(.counted(at: 1, [.readOnly, .access]))
            .route(.multiKey)
            .arguments(
                .integer("numkeys"), .key().multiple, .integer("weight").after("WEIGHTS").optional.multiple,
                .oneOf("aggregate", .word("SUM"), .word("MIN"), .word("MAX"), .word("COUNT")).after(
                    "AGGREGATE"
                ).optional,
                .word("WITHSCORES").optional)

        CommandSpec(.zintercard, "zintercard", -3, [.readonly, .movableKeys], .sortedSet, since: "7.0.0")
            .summary(
                "Counts the members that all the sorted sets have.",
                "O(N * M), with N members in the smallest key and M keys"
            )
            .keys(.counted(at: 1, [.readOnly, .access]))
            .route(.multiKey)
            .arguments(.integer("numkeys"), .key().multiple, .integer("limit").after("LIMIT").optional)

        CommandSpec(
            .zinterstore, "zinterstore", -4, [.write, .denyOOM, .movableKeys], .sortedSet, since: "2.0.0",
            propagates: .verbatim
        )
        .summary(
            "Stores the intersection of sorted sets.",
            "O(N * M), with N members in the smallest key and M keys"
        )
        .keys(.at(1, [.overwrite, .update]), .counted(at: 2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(
            .key("destination"), .integer("numkeys"), .key(spec: 1).multiple,
            .integer("weight").after("WEIGHTS").optional.multiple,
            .oneOf("aggregate", .word("SUM"), .word("MIN"), .word("MAX"), .word("COUNT")).after("AGGREGATE")
                .optional)

        CommandSpec(.zlexcount, "zlexcount", 4, [.readonly, .fast], .sortedSet, since: "2.8.9")
            .summary("Counts the members between two names, where all scores are equal.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("min"), .string("max"))

        CommandSpec(
            .zmpop, "zmpop", -4, [.write, .movableKeys], .sortedSet, since: "7.0.0", propagates: .asRecorded
        )
        .summary(
            "Pops members from the first sorted set that has any.",
            "O(N) in the number of keys and of members popped"
        )
        .keys(.counted(at: 1, [.readWrite, .access, .delete]))
        .route(.multiKey)
        .arguments(
            .integer("numkeys"), .key().multiple, .oneOf("where", .word("MIN"), .word("MAX")),
            .integer("count").after("COUNT").optional)

        CommandSpec(.zmscore, "zmscore", -3, [.readonly, .fast], .sortedSet, since: "6.2.0")
            .summary("Returns the scores of several members.", "O(N) in the number of members given")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(
            .zpopmax, "zpopmax", -2, [.write, .fast], .sortedSet, since: "5.0.0", propagates: .verbatim
        )
        .summary(
            "Removes and returns the members with the highest scores.",
            "O(log N + M), with M elements in the range"
        )
        .keys(.at(1, [.readWrite, .access, .delete]))
        .arguments(.key(), .integer("count").optional)

        CommandSpec(
            .zpopmin, "zpopmin", -2, [.write, .fast], .sortedSet, since: "5.0.0", propagates: .verbatim
        )
        .summary(
            "Removes and returns the members with the lowest scores.",
            "O(log N + M), with M elements in the range"
        )
        .keys(.at(1, [.readWrite, .access, .delete]))
        .arguments(.key(), .integer("count").optional)

        CommandSpec(.zrandmember, "zrandmember", -2, [.readonly], .sortedSet, since: "6.2.0")
            .summary("Returns random members of a sorted set.", "O(N) in the number of members returned")
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output")
            .arguments(.key(), .block("options", .integer("count"), .word("WITHSCORES").optional).optional)

        CommandSpec(.zrange, "zrange", -4, [.readonly], .sortedSet, since: "1.2.0")
            .summary(
                "Returns the members between two ranks, scores or names.",
                "O(log N + M), with M elements in the range"
            )
            .keys(.at(1, [.readOnly, .access]))
            .history(("6.2.0", "Takes `REV`, `BYSCORE`, `BYLEX` and `LIMIT`."))
            .arguments(
                .key(), .string("start"), .string("stop"),
                .oneOf("sortby", .word("BYSCORE"), .word("BYLEX")).since("6.2.0").optional,
                .word("REV").since("6.2.0").optional,
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").since("6.2.0")
                    .optional, .word("WITHSCORES").optional)

        CommandSpec(.zrangebylex, "zrangebylex", -4, [.readonly], .sortedSet, since: "2.8.9")
            .summary("Returns the members between two names.", "O(log N + M), with M elements in the range")
            .keys(.at(1, [.readOnly, .access]))
            .deprecated(since: "6.2.0", use: "`ZRANGE` with `BYLEX`")
            .arguments(
                .key(), .string("min"), .string("max"),
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional)

        CommandSpec(.zrangebyscore, "zrangebyscore", -4, [.readonly], .sortedSet, since: "1.0.5")
            .summary("Returns the members between two scores.", "O(log N + M), with M elements in the range")
            .keys(.at(1, [.readOnly, .access]))
            .deprecated(since: "6.2.0", use: "`ZRANGE` with `BYSCORE`")
            .history(("2.0.0", "Takes `WITHSCORES`."))
            .arguments(
                .key(), .double("min"), .double("max"), .word("WITHSCORES").since("2.0.0").optional,
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional)

        CommandSpec(
            .zrangestore, "zrangestore", -5, [.write, .denyOOM], .sortedSet, since: "6.2.0",
            propagates: .verbatim
        )
        .summary(
            "Stores the members between two ranks, scores or names.",
            "O(log N + M), with M elements in the range"
        )
        .keys(.at(1, [.overwrite, .update]), .at(2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(
            .key("dst"), .key("src", spec: 1), .string("min"), .string("max"),
            .oneOf("sortby", .word("BYSCORE"), .word("BYLEX")).optional, .word("REV").optional,
            .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional)

        CommandSpec(.zrank, "zrank", -3, [.readonly, .fast], .sortedSet, since: "2.0.0")
            .summary("Returns a member's rank, counted from the lowest score.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .history(("7.2.0", "`WITHSCORE`."))
            .arguments(.key(), .string("member"), .word("WITHSCORE").since("7.2.0").optional)

        CommandSpec(.zrem, "zrem", -3, [.write, .fast], .sortedSet, since: "1.2.0", propagates: .verbatim)
            .summary("Removes members from a sorted set.", "O(log N) for each member given")
            .keys(.at(1, [.readWrite, .delete]))
            .history(("2.4.0", "Takes several members."))
            .arguments(.key(), .string("member").multiple)

        CommandSpec(
            .zremrangebylex, "zremrangebylex", 4, [.write], .sortedSet, since: "2.8.9", propagates: .verbatim
        )
        .summary("Removes the members between two names.", "O(log N + M), with M elements in the range")
        .keys(.at(1, [.readWrite, .delete]))
        .arguments(.key(), .string("min"), .string("max"))

        CommandSpec(
            .zremrangebyrank, "zremrangebyrank", 4, [.write], .sortedSet, since: "2.0.0",
            propagates: .verbatim
        )
        .summary("Removes the members between two ranks.", "O(log N + M), with M elements in the range")
        .keys(.at(1, [.readWrite, .delete]))
        .arguments(.key(), .integer("start"), .integer("stop"))

        CommandSpec(
            .zremrangebyscore, "zremrangebyscore", 4, [.write], .sortedSet, since: "1.2.0",
            propagates: .verbatim
        )
        .summary("Removes the members between two scores.", "O(log N + M), with M elements in the range")
        .keys(.at(1, [.readWrite, .delete]))
        .arguments(.key(), .double("min"), .double("max"))

        CommandSpec(.zrevrange, "zrevrange", -4, [.readonly], .sortedSet, since: "1.2.0")
            .summary(
                "Returns the members between two ranks, highest first.",
                "O(log N + M), with M elements in the range"
            )
            .keys(.at(1, [.readOnly, .access]))
            .deprecated(since: "6.2.0", use: "`ZRANGE` with `REV`")
            .arguments(.key(), .integer("start"), .integer("stop"), .word("WITHSCORES").optional)

        CommandSpec(.zrevrangebylex, "zrevrangebylex", -4, [.readonly], .sortedSet, since: "2.8.9")
            .summary(
                "Returns the members between two names, last first.",
                "O(log N + M), with M elements in the range"
            )
            .keys(.at(1, [.readOnly, .access]))
            .deprecated(since: "6.2.0", use: "`ZRANGE` with `REV BYLEX`")
            .arguments(
                .key(), .string("max"), .string("min"),
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional)

        CommandSpec(.zrevrangebyscore, "zrevrangebyscore", -4, [.readonly], .sortedSet, since: "2.2.0")
            .summary(
                "Returns the members between two scores, highest first.",
                "O(log N + M), with M elements in the range"
            )
            .keys(.at(1, [.readOnly, .access]))
            .deprecated(since: "6.2.0", use: "`ZRANGE` with `REV BYSCORE`")
            .history(("2.1.6", "`min` and `max` may be exclusive."))
            .arguments(
                .key(), .double("max"), .double("min"), .word("WITHSCORES").optional,
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional)

        CommandSpec(.zrevrank, "zrevrank", -3, [.readonly, .fast], .sortedSet, since: "2.0.0")
            .summary("Returns a member's rank, counted from the highest score.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .history(("7.2.0", "`WITHSCORE`."))
            .arguments(.key(), .string("member"), .word("WITHSCORE").since("7.2.0").optional)

        CommandSpec(.zscan, "zscan", -3, [.readonly], .sortedSet, since: "2.8.0")
            .summary(
                "Walks through a sorted set, a few members at a time.",
                "O(N) in the number of members asked for"
            )
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output")
            .arguments(
                .key(), .integer("cursor"), .pattern("pattern").after("MATCH").optional,
                .integer("count").after("COUNT").optional, .word("NOSCORES").optional)

        CommandSpec(.zscore, "zscore", 3, [.readonly, .fast], .sortedSet, since: "1.2.0")
            .summary("Returns a member's score.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("member"))

        CommandSpec(.zunion, "zunion", -3, [.readonly, .movableKeys], .sortedSet, since: "6.2.0")
            .summary(
                "Returns the members of any of the sorted sets, with combined scores.",
                "O(N) in the number of members of all keys"
            )
            .keys(.counted(at: 1, [.readOnly, .access]))
            .route(.multiKey)
            .arguments(
                .integer("numkeys"), .key().multiple, .integer("weight").after("WEIGHTS").optional.multiple,
                .oneOf("aggregate", .word("SUM"), .word("MIN"), .word("MAX"), .word("COUNT")).after(
                    "AGGREGATE"
                ).optional,
                .word("WITHSCORES").optional)

        CommandSpec(
            .zunionstore, "zunionstore", -4, [.write, .denyOOM, .movableKeys], .sortedSet, since: "2.0.0",
            propagates: .verbatim
        )
        .summary("Stores the union of sorted sets.", "O(N) in the number of members of all keys")
        .keys(.at(1, [.overwrite, .update]), .counted(at: 2, [.readOnly, .access]))
        .route(.multiKey)
        .arguments(
            .key("destination"), .integer("numkeys"), .key(spec: 1).multiple,
            .integer("weight").after("WEIGHTS").optional.multiple,
            .oneOf("aggregate", .word("SUM"), .word("MIN"), .word("MAX"), .word("COUNT")).after("AGGREGATE")
                .optional)
    }
}
