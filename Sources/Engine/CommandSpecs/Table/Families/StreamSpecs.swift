extension CommandTable {
    /// Append-only logs of entries, with consumer groups.
    @_optimize(none) @CommandFamily static var streams: [CommandSpec] {
        CommandSpec(.xack, "xack", -4, [.write, .fast], .stream, since: "5.0.0", propagates: .verbatim)
            .summary("Acknowledges entries that a consumer group has received.", "O(log N) for each ID")
            .keys(.at(1, [.readWrite, .update]))
            .arguments(.key(), .string("group"), .string("id").multiple)

        CommandSpec(
            .xadd, "xadd", -5, [.write, .denyOOM, .fast], .stream, since: "5.0.0", propagates: .asRecorded
        )
        .summary("Appends an entry to a stream.", "O(log N), and O(M) to trim M entries")
        .keys(.at(1, [.readWrite, .update]))
        .tips("nondeterministic_output")
        .arguments(
            .key(), .word("NOMKSTREAM").optional, references,
            .oneOf(
                "idmp", .string("pid").after("IDMPAUTO"),
                .block("idmp", .string("pid"), .string("iid")).after("IDMP")
            ).since("8.6.0").optional,
            trimming.optional,
            .oneOf("id_or_auto", .word("*", named: "auto_id"), .string("id")),
            .block("field_value", .string("field"), .string("value")).multiple
        )

        CommandSpec(
            .xautoclaim, "xautoclaim", -6, [.write, .fast], .stream, since: "6.2.0", propagates: .asRecorded
        )
        .summary(
            "Gives a consumer the pending entries that have been idle too long.", "O(log N) for each entry"
        )
        .keys(.at(1, [.readWrite, .delete]))
        .tips("nondeterministic_output")
        .arguments(
            .key(), .string("group"), .string("consumer"), .string("min-idle-time"), .string("start"),
            entryCount,
            .word("JUSTID").optional
        )

        CommandSpec(.xclaim, "xclaim", -6, [.write, .fast], .stream, since: "5.0.0", propagates: .asRecorded)
            .summary("Gives a consumer the named pending entries.", "O(log N) for each ID")
            .keys(.at(1, [.readWrite, .update]))
            .tips("nondeterministic_output")
            .arguments(
                .key(), .string("group"), .string("consumer"), .string("min-idle-time"),
                .string("id").multiple,
                .integer("ms").after("IDLE").optional,
                .unixTime("unix-time-milliseconds").after("TIME").optional,
                .integer("count").after("RETRYCOUNT").optional, .word("FORCE").optional,
                .word("JUSTID").optional,
                .string("id").after("LASTID").optional
            )

        CommandSpec(.xdel, "xdel", -3, [.write, .fast], .stream, since: "5.0.0", propagates: .verbatim)
            .summary("Removes entries from a stream.", "O(log N) for each ID")
            .keys(.at(1, [.readWrite, .delete]))
            .arguments(.key(), .string("id").multiple)

        xgroup
        xinfo

        CommandSpec(.xlen, "xlen", 2, [.readonly, .fast], .stream, since: "5.0.0")
            .summary("Counts the entries of a stream.", "O(log N)")
            .keys(.at(1, .readOnly))
            .arguments(.key())

        CommandSpec(.xpending, "xpending", -3, [.readonly], .stream, since: "5.0.0")
            .summary(
                "Lists the entries that a consumer group has not acknowledged.", "O(log N) for each entry"
            )
            .keys(.at(1, [.readOnly, .access]))
            .tips("nondeterministic_output")
            .arguments(
                .key(), .string("group"),
                .block(
                    "filters", .integer("min-idle-time").after("IDLE").optional, .string("start"),
                    .string("end"),
                    .integer("count"), .string("consumer").optional
                ).optional
            )

        CommandSpec(.xrange, "xrange", -4, [.readonly], .stream, since: "5.0.0")
            .summary("Returns the entries between two IDs.", "O(log N) for each entry")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("start"), .string("end"), entryCount)

        CommandSpec(.xread, "xread", -4, [.readonly, .blocking, .movableKeys], .stream, since: "5.0.0")
            .summary(
                "Returns the entries after an ID from each stream, and can wait for them.",
                "O(log N) for each entry"
            )
            .keys(.streams(from: 1, [.readOnly, .access]))
            .arguments(entryCount, .integer("milliseconds").after("BLOCK").optional, streamsAndIDs)
            .route(.multiKey)

        CommandSpec(
            .xreadgroup, "xreadgroup", -7, [.write, .blocking, .movableKeys], .stream, since: "5.0.0",
            propagates: .asRecorded
        )
        .summary(
            "Delivers new or pending entries to a consumer, and can wait for new ones.",
            "O(log N) for each entry"
        )
        .keys(.streams(from: 4, [.readOnly, .access]))
        .arguments(
            .block("group_consumer", .string("group"), .string("consumer")).after("GROUP"), entryCount,
            .integer("milliseconds").after("BLOCK").optional,
            .integer("min-idle-time").after("CLAIM").since("8.4.0").optional, .word("NOACK").optional,
            streamsAndIDs
        )
        .route(.multiKey)

        CommandSpec(.xrevrange, "xrevrange", -4, [.readonly], .stream, since: "5.0.0")
            .summary("Returns the entries between two IDs, newest first.", "O(log N) for each entry")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("end"), .string("start"), entryCount)

        CommandSpec(
            .xsetid, "xsetid", -3, [.write, .denyOOM, .fast], .stream, since: "5.0.0", propagates: .verbatim
        )
        .summary("Sets a stream's last ID and counters.", "O(log N)")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(
            .key(), .string("last-id"), .integer("entries_added").after("ENTRIESADDED").optional,
            .string("max_deleted_entry_id").after("MAXDELETEDID").optional
        )

        CommandSpec(.xtrim, "xtrim", -4, [.write], .stream, since: "5.0.0", propagates: .asRecorded)
            .summary("Removes the oldest entries of a stream.", "O(M) for M removed entries")
            .keys(.at(1, [.readWrite, .delete]))
            .tips("nondeterministic_output")
            .arguments(.key(), trimming, references)

        CommandSpec(
            .xackdel, "xackdel", -6, [.write, .fast], .stream, since: "8.2.0", propagates: .asRecorded
        )
        .summary(
            "Acknowledges entries for a consumer group and removes them.", "O(log N) for each ID and group"
        )
        .keys(.at(1, [.readWrite, .update, .delete]))
        .arguments(.key(), .string("group"), references, countedIDs)

        CommandSpec(.xdelex, "xdelex", -5, [.write, .fast], .stream, since: "8.2.0", propagates: .asRecorded)
            .summary(
                "Removes entries, with regard to the groups that refer to them.",
                "O(log N) for each ID and group"
            )
            .keys(.at(1, [.readWrite, .delete]))
            .arguments(.key(), references, countedIDs)

        CommandSpec(.xnack, "xnack", -7, [.write, .fast], .stream, since: "8.8.0", propagates: .asRecorded)
            .summary(
                "Gives pending entries back, so that any consumer can claim them.", "O(log N) for each ID"
            )
            .keys(.at(1, [.readWrite, .update]))
            .arguments(
                .key(), .string("group"), .oneOf("mode", .word("SILENT"), .word("FAIL"), .word("FATAL")),
                countedIDs, .integer("count").after("RETRYCOUNT").optional, .word("FORCE").optional
            )

        CommandSpec(
            .xcfgset, "xcfgset", -2, [.write, .fast], .stream, since: "8.6.0", propagates: .asRecorded
        )
        .summary(
            "Sets how long and how many idempotent messages a stream remembers.",
            "O(M) for M forgotten messages"
        )
        .keys(.at(1, [.readWrite, .update]))
        .arguments(
            .key(), .integer("idmp-duration").after("IDMP-DURATION").optional,
            .integer("idmp-maxsize").after("IDMP-MAXSIZE").optional
        )

        CommandSpec(
            .xidmprecord, "xidmprecord", 5, [.write, .denyOOM, .fast], .stream, since: "8.6.2",
            propagates: .asRecorded
        )
        .summary("Records an existing entry as a producer's idempotent message.", "O(log N)")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .string("pid"), .string("iid"), .string("stream-id"))
    }

    @_optimize(none) private static var xgroup: CommandSpec {
        let start = ArgumentSpec.oneOf("id", .string("id"), .word("$", named: "new_id"))
        let entriesRead = ArgumentSpec.integer("entries_read").after("ENTRIESREAD").optional
        return CommandSpec(.xgroup, "xgroup", -2, [], .stream, since: "5.0.0")
            .summary("Manages consumer groups.", "As its subcommands")
            .categories([])
            .route(.firstKey)
            .subcommands {
                subcommand(
                    .xgroupCreate, "xgroup|create", -5, [.write, .denyOOM], .stream, since: "5.0.0",
                    propagates: .verbatim
                )
                .summary("Creates a consumer group.", "O(log N)")
                .keys(.at(2, [.readWrite, .insert]))
                .arguments(.key(), .string("group"), start, .word("MKSTREAM").optional, entriesRead)
                subcommand(
                    .xgroupCreateConsumer, "xgroup|createconsumer", 5, [.write, .denyOOM], .stream,
                    since: "6.2.0", propagates: .verbatim
                )
                .summary("Adds a consumer to a group.", "O(log N)")
                .keys(.at(2, [.readWrite, .insert]))
                .arguments(.key(), .string("group"), .string("consumer"))
                subcommand(
                    .xgroupDelConsumer, "xgroup|delconsumer", 5, [.write], .stream, since: "5.0.0",
                    propagates: .verbatim
                )
                .summary("Removes a consumer with its pending entries.", "O(log N) for each pending entry")
                .keys(.at(2, [.readWrite, .delete]))
                .arguments(.key(), .string("group"), .string("consumer"))
                subcommand(
                    .xgroupDestroy, "xgroup|destroy", 4, [.write], .stream, since: "5.0.0",
                    propagates: .verbatim
                )
                .summary("Removes a consumer group.", "O(M) for M pending entries")
                .keys(.at(2, [.readWrite, .delete]))
                .arguments(.key(), .string("group"))
                subcommand(
                    .xgroupSetID, "xgroup|setid", -5, [.write], .stream, since: "5.0.0", propagates: .verbatim
                )
                .summary("Sets the ID after which a group receives entries.", "O(log N)")
                .keys(.at(2, [.readWrite, .update]))
                .arguments(.key(), .string("group"), start, entriesRead)
                subcommand(.xgroupHelp, "xgroup|help", 2, [.loading, .stale], .stream, since: "5.0.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }

    @_optimize(none) private static var xinfo: CommandSpec {
        CommandSpec(.xinfo, "xinfo", -2, [], .stream, since: "5.0.0")
            .summary("Describes streams and their consumer groups.", "As its subcommands")
            .categories([])
            .route(.firstKey)
            .subcommands {
                subcommand(.xinfoConsumers, "xinfo|consumers", 4, [.readonly], .stream, since: "5.0.0")
                    .summary("Lists the consumers of a group.", "O(log N) for each consumer")
                    .keys(.at(2, [.readOnly, .access]))
                    .tips("nondeterministic_output")
                    .arguments(.key(), .string("group"))
                subcommand(.xinfoGroups, "xinfo|groups", 3, [.readonly], .stream, since: "5.0.0")
                    .summary(
                        "Lists the consumer groups of a stream, with their lag.", "O(log N) for each group"
                    )
                    .keys(.at(2, [.readOnly, .access]))
                    .arguments(.key())
                subcommand(.xinfoStream, "xinfo|stream", -3, [.readonly], .stream, since: "5.0.0")
                    .summary("Describes a stream.", "O(log N) for each item listed")
                    .keys(.at(2, [.readOnly, .access]))
                    .arguments(.key(), .block("full", entryCount).after("FULL").optional)
                subcommand(.xinfoHelp, "xinfo|help", 2, [.loading, .stale], .stream, since: "5.0.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }

    @_optimize(none) private static var entryCount: ArgumentSpec { .integer("count").after("COUNT").optional }

    @_optimize(none) private static var references: ArgumentSpec {
        .oneOf("references", .word("KEEPREF"), .word("DELREF"), .word("ACKED")).optional
    }

    @_optimize(none) private static var countedIDs: ArgumentSpec {
        .block("ids", .integer("numids"), .string("id").multiple).after("IDS")
    }

    @_optimize(none) private static var streamsAndIDs: ArgumentSpec {
        .block("streams", .key().multiple, .string("id").multiple).after("STREAMS")
    }

    @_optimize(none) private static var trimming: ArgumentSpec {
        .block(
            "trim", .oneOf("strategy", .word("MAXLEN"), .word("MINID")),
            .oneOf("operator", .word("=", named: "equal"), .word("~", named: "approximately")).optional,
            .string("threshold"), .integer("count").after("LIMIT").optional)
    }
}
