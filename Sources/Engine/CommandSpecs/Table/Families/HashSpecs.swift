extension CommandTable {
    /// Fields with values under one key.
    @_optimize(none) @CommandFamily static var hashes: [CommandSpec] {
        CommandSpec(.hdel, "hdel", -3, [.write, .fast], .hash, since: "2.0.0", propagates: .verbatim)
            .summary("Removes fields from a hash, and its key with the last one.", "O(N) for N fields named")
            .keys(.at(1, [.readWrite, .delete]))
            .arguments(.key(), .string("field").multiple)
            .history(("2.4.0", "Takes several fields."))

        CommandSpec(.hexists, "hexists", 3, [.readonly, .fast], .hash, since: "2.0.0")
            .summary("Tells whether a hash has a field.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key(), .string("field"))

        CommandSpec(.hget, "hget", 3, [.readonly, .fast], .hash, since: "2.0.0")
            .summary("Reads a field of a hash.", "O(1)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("field"))

        CommandSpec(.hgetall, "hgetall", 2, [.readonly], .hash, since: "2.0.0")
            .summary("Reads all fields and values of a hash.", "O(N) for a hash of N fields")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key())
            .tips("nondeterministic_output_order")

        CommandSpec(
            .hincrby, "hincrby", 4, [.write, .denyOOM, .fast], .hash, since: "2.0.0", propagates: .verbatim
        )
        .summary("Adds to the integer in a field of a hash.", "O(1)")
        .keys(.at(1, [.readWrite, .access, .update]))
        .arguments(.key(), .string("field"), .integer("increment"))

        CommandSpec(
            .hincrbyfloat, "hincrbyfloat", 4, [.write, .denyOOM, .fast], .hash, since: "2.6.0",
            propagates: .asRecorded
        )
        .summary("Adds to the floating-point number in a field of a hash.", "O(1)")
        .keys(.at(1, [.readWrite, .access, .update]))
        .arguments(.key(), .string("field"), .double("increment"))

        CommandSpec(.hkeys, "hkeys", 2, [.readonly], .hash, since: "2.0.0")
            .summary("Lists the fields of a hash.", "O(N) for a hash of N fields")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key())
            .tips("nondeterministic_output_order")

        CommandSpec(.hlen, "hlen", 2, [.readonly, .fast], .hash, since: "2.0.0")
            .summary("Counts the fields of a hash.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key())

        CommandSpec(.hmget, "hmget", -3, [.readonly, .fast], .hash, since: "2.0.0")
            .summary("Reads several fields of a hash.", "O(N) for N fields named")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .string("field").multiple)

        CommandSpec(
            .hmset, "hmset", -4, [.write, .denyOOM, .fast], .hash, since: "2.0.0", propagates: .verbatim
        )
        .summary("Sets several fields of a hash.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .block("field_value", .string("field"), .string("value")).multiple)
        .deprecated(since: "4.0.0", use: "`HSET`")

        CommandSpec(.hrandfield, "hrandfield", -2, [.readonly], .hash, since: "6.2.0")
            .summary("Picks fields of a hash at random.", "O(N) for N fields returned")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .block("options", .integer("count"), .word("WITHVALUES").optional).optional)
            .tips("nondeterministic_output")

        CommandSpec(.hscan, "hscan", -3, [.readonly], .hash, since: "2.8.0")
            .summary("Walks through the fields of a hash, some at a time.", "O(1) for each field")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(
                .key(), .integer("cursor"), .pattern("pattern").after("MATCH").optional,
                .integer("count").after("COUNT").optional, .word("NOVALUES").optional
            )
            .tips("nondeterministic_output")

        CommandSpec(
            .hset, "hset", -4, [.write, .denyOOM, .fast], .hash, since: "2.0.0", propagates: .verbatim
        )
        .summary("Sets fields of a hash.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .block("field_value", .string("field"), .string("value")).multiple)
        .history(("4.0.0", "Takes several fields and values."))

        CommandSpec(
            .hsetnx, "hsetnx", 4, [.write, .denyOOM, .fast], .hash, since: "2.0.0", propagates: .verbatim
        )
        .summary("Sets a field of a hash unless it is there.", "O(1)")
        .keys(.at(1, [.readWrite, .insert]))
        .arguments(.key(), .string("field"), .string("value"))

        CommandSpec(.hstrlen, "hstrlen", 3, [.readonly, .fast], .hash, since: "3.2.0")
            .summary("Tells the length of the value in a field of a hash.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key(), .string("field"))

        CommandSpec(.hvals, "hvals", 2, [.readonly], .hash, since: "2.0.0")
            .summary("Lists the values of a hash.", "O(N) for a hash of N fields")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key())
            .tips("nondeterministic_output_order")

        CommandSpec(
            .hexpire, "hexpire", -6, [.write, .grows, .fast], .hash, since: "7.4.0", propagates: .asRecorded
        )
        .summary("Lets fields of a hash expire after so many seconds.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .integer("seconds"), fieldCondition, namedFields)

        CommandSpec(
            .hexpireat, "hexpireat", -6, [.write, .grows, .fast], .hash, since: "7.4.0",
            propagates: .asRecorded
        )
        .summary("Lets fields of a hash expire at a Unix time in seconds.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .unixTime("unix-time-seconds"), fieldCondition, namedFields)

        CommandSpec(
            .hpexpire, "hpexpire", -6, [.write, .grows, .fast], .hash, since: "7.4.0",
            propagates: .asRecorded
        )
        .summary("Lets fields of a hash expire after so many milliseconds.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .integer("milliseconds"), fieldCondition, namedFields)

        CommandSpec(
            .hpexpireat, "hpexpireat", -6, [.write, .grows, .fast], .hash, since: "7.4.0",
            propagates: .asRecorded
        )
        .summary("Lets fields of a hash expire at a Unix time in milliseconds.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .unixTime("unix-time-milliseconds"), fieldCondition, namedFields)

        CommandSpec(.hpersist, "hpersist", -5, [.write, .fast], .hash, since: "7.4.0", propagates: .verbatim)
            .summary("Keeps fields of a hash from expiring.", "O(N) for N fields named")
            .keys(.at(1, [.readWrite, .update]))
            .arguments(.key(), namedFields)

        CommandSpec(.httl, "httl", -5, [.readonly, .fast], .hash, since: "7.4.0")
            .summary("Tells the seconds until fields of a hash expire.", "O(N) for N fields named")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), namedFields)
            .tips("nondeterministic_output")

        CommandSpec(.hpttl, "hpttl", -5, [.readonly, .fast], .hash, since: "7.4.0")
            .summary("Tells the milliseconds until fields of a hash expire.", "O(N) for N fields named")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), namedFields)
            .tips("nondeterministic_output")

        CommandSpec(.hexpiretime, "hexpiretime", -5, [.readonly, .fast], .hash, since: "7.4.0")
            .summary(
                "Tells the Unix time in seconds at which fields of a hash expire.", "O(N) for N fields named"
            )
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), namedFields)

        CommandSpec(.hpexpiretime, "hpexpiretime", -5, [.readonly, .fast], .hash, since: "7.4.0")
            .summary(
                "Tells the Unix time in milliseconds at which fields of a hash expire.",
                "O(N) for N fields named"
            )
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), namedFields)

        CommandSpec(.hgetdel, "hgetdel", -5, [.write, .fast], .hash, since: "8.0.0", propagates: .asRecorded)
            .summary("Reads fields of a hash and removes them.", "O(N) for N fields named")
            .keys(.at(1, [.readWrite, .access, .delete]))
            .arguments(.key(), namedFields)

        CommandSpec(
            .hgetex, "hgetex", -5, [.write, .grows, .fast], .hash, since: "8.0.0", propagates: .asRecorded
        )
        .summary("Reads fields of a hash and changes when they expire.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .access, .update], notes: "Writes because the expiry changes."))
        .arguments(.key(), expiration(or: "PERSIST"), namedFields)

        CommandSpec(
            .hsetex, "hsetex", -6, [.write, .denyOOM, .fast], .hash, since: "8.0.0", propagates: .asRecorded
        )
        .summary("Sets fields of a hash, with conditions and an expiry.", "O(N) for N fields named")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(
            .key(), .oneOf("key-condition", .word("NX"), .word("XX")).optional,
            .oneOf("condition", .word("FNX"), .word("FXX")).optional, expiration(or: "KEEPTTL"),
            .block(
                "fields", .integer("numfields"), .block("data", .string("field"), .string("value")).multiple
            ).after("FIELDS")
        )
    }

    @_optimize(none) private static var namedFields: ArgumentSpec {
        .block("fields", .integer("numfields"), .string("field").multiple).after("FIELDS")
    }

    @_optimize(none) private static var fieldCondition: ArgumentSpec {
        .oneOf("condition", .word("NX"), .word("XX"), .word("GT"), .word("LT")).optional
    }
}
