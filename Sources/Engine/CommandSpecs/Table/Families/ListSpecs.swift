extension CommandTable {
    @_optimize(none) @CommandFamily static var lists: [CommandSpec] {
        CommandSpec(
            .blmove, "blmove", 6, [.write, .denyOOM, .blocking], .list, since: "6.2.0",
            propagates: .asRecorded
        )
        .summary("LMOVE that waits for an element.", "O(1)")
        .keys(.at(1, [.readWrite, .access, .delete]), .at(2, [.readWrite, .insert]))
        .route(.multiKey)
        .arguments(
            .key("source"), .key("destination", spec: 1), .oneOf("wherefrom", .word("LEFT"), .word("RIGHT")),
            .oneOf("whereto", .word("LEFT"), .word("RIGHT")), .double("timeout"))

        CommandSpec(
            .blmpop, "blmpop", -5, [.write, .blocking, .movableKeys], .list, since: "7.0.0",
            propagates: .asRecorded
        )
        .summary("LMPOP that waits for an element.", "O(N) in the number of keys and of elements popped")
        .keys(.counted(at: 2, [.readWrite, .access, .delete]))
        .route(.multiKey)
        .arguments(
            .double("timeout"), .integer("numkeys"), .key().multiple,
            .oneOf("where", .word("LEFT"), .word("RIGHT")), .integer("count").after("COUNT").optional)

        CommandSpec(
            .blpop, "blpop", -3, [.write, .blocking], .list, since: "2.0.0",
            propagates: .asRecorded
        )
        .summary(
            "Pops the head of the first list that has one, or waits for it.", "O(N) in the number of keys"
        )
        .keys(.allButLast([.readWrite, .access, .delete]))
        .route(.multiKey)
        .history(("6.0.0", "The time-out may have a fraction."))
        .arguments(.key().multiple, .double("timeout"))

        CommandSpec(
            .brpop, "brpop", -3, [.write, .blocking], .list, since: "2.0.0",
            propagates: .asRecorded
        )
        .summary(
            "Pops the tail of the first list that has one, or waits for it.", "O(N) in the number of keys"
        )
        .keys(.allButLast([.readWrite, .access, .delete]))
        .route(.multiKey)
        .history(("6.0.0", "The time-out may have a fraction."))
        .arguments(.key().multiple, .double("timeout"))

        CommandSpec(
            .brpoplpush, "brpoplpush", 4, [.write, .denyOOM, .blocking], .list, since: "2.2.0",
            propagates: .asRecorded
        )
        .summary("RPOPLPUSH that waits for an element.", "O(1)")
        .keys(.at(1, [.readWrite, .access, .delete]), .at(2, [.readWrite, .insert]))
        .route(.multiKey)
        .deprecated(since: "6.2.0", use: "`BLMOVE` with `RIGHT LEFT`")
        .history(("6.0.0", "The time-out may have a fraction."))
        .arguments(.key("source"), .key("destination", spec: 1), .double("timeout"))

        CommandSpec(.lindex, "lindex", 3, [.readonly], .list, since: "1.0.0")
            .summary("Returns the element at an index.", "O(log N)")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .integer("index"))

        CommandSpec(.linsert, "linsert", 5, [.write, .denyOOM], .list, since: "2.2.0", propagates: .verbatim)
            .summary(
                "Inserts an element beside another one.", "O(N) in the number of elements before the pivot"
            )
            .keys(.at(1, [.readWrite, .insert]))
            .arguments(
                .key(), .oneOf("where", .word("BEFORE"), .word("AFTER")), .string("pivot"), .string("element")
            )

        CommandSpec(.llen, "llen", 2, [.readonly, .fast], .list, since: "1.0.0")
            .summary("Counts the elements of a list.", "O(1)")
            .keys(.at(1, [.readOnly]))
            .arguments(.key())

        CommandSpec(.lmove, "lmove", 5, [.write, .denyOOM], .list, since: "6.2.0", propagates: .asRecorded)
            .summary("Moves an element from one end of a list to one end of another.", "O(1)")
            .keys(.at(1, [.readWrite, .access, .delete]), .at(2, [.readWrite, .insert]))
            .route(.multiKey)
            .arguments(
                .key("source"), .key("destination", spec: 1),
                .oneOf("wherefrom", .word("LEFT"), .word("RIGHT")),
                .oneOf("whereto", .word("LEFT"), .word("RIGHT")))

        CommandSpec(
            .lmpop, "lmpop", -4, [.write, .movableKeys], .list, since: "7.0.0", propagates: .asRecorded
        )
        .summary(
            "Pops elements from the first list that has any.",
            "O(N) in the number of keys and of elements popped"
        )
        .keys(.counted(at: 1, [.readWrite, .access, .delete]))
        .route(.multiKey)
        .arguments(
            .integer("numkeys"), .key().multiple, .oneOf("where", .word("LEFT"), .word("RIGHT")),
            .integer("count").after("COUNT").optional)

        CommandSpec(.lpop, "lpop", -2, [.write, .fast], .list, since: "1.0.0", propagates: .verbatim)
            .summary(
                "Removes and returns the first elements of a list.", "O(N) in the number of elements popped"
            )
            .keys(.at(1, [.readWrite, .access, .delete]))
            .history(("6.2.0", "Takes a count."))
            .arguments(.key(), .integer("count").since("6.2.0").optional)

        CommandSpec(.lpos, "lpos", -3, [.readonly], .list, since: "6.0.6")
            .summary("Finds the indices of an element.", "O(N) in the number of elements compared")
            .keys(.at(1, [.readOnly, .access]))
            .arguments(
                .key(), .string("element"), .integer("rank").after("RANK").optional,
                .integer("num-matches").after("COUNT").optional, .integer("len").after("MAXLEN").optional)

        CommandSpec(
            .lpush, "lpush", -3, [.write, .denyOOM, .fast], .list, since: "1.0.0", propagates: .verbatim
        )
        .summary("Adds elements at the head of a list.", "O(N) in the number of elements added")
        .keys(.at(1, [.readWrite, .insert]))
        .history(("2.4.0", "Takes several elements."))
        .arguments(.key(), .string("element").multiple)

        CommandSpec(
            .lpushx, "lpushx", -3, [.write, .denyOOM, .fast], .list, since: "2.2.0", propagates: .verbatim
        )
        .summary("Adds elements at the head of a list that exists.", "O(N) in the number of elements added")
        .keys(.at(1, [.readWrite, .insert]))
        .history(("4.0.0", "Takes several elements."))
        .arguments(.key(), .string("element").multiple)

        CommandSpec(.lrange, "lrange", 4, [.readonly], .list, since: "1.0.0")
            .summary(
                "Returns the elements between two indices.", "O(log N + M), with M elements in the range"
            )
            .keys(.at(1, [.readOnly, .access]))
            .arguments(.key(), .integer("start"), .integer("stop"))

        CommandSpec(.lrem, "lrem", 4, [.write], .list, since: "1.0.0", propagates: .verbatim)
            .summary("Removes occurrences of an element.", "O(N) in the number of elements compared")
            .keys(.at(1, [.readWrite, .delete]))
            .arguments(.key(), .integer("count"), .string("element"))

        CommandSpec(.lset, "lset", 4, [.write, .denyOOM], .list, since: "1.0.0", propagates: .verbatim)
            .summary("Replaces the element at an index.", "O(log N)")
            .keys(.at(1, [.readWrite, .update]))
            .arguments(.key(), .integer("index"), .string("element"))

        CommandSpec(.ltrim, "ltrim", 4, [.write], .list, since: "1.0.0", propagates: .verbatim)
            .summary("Keeps only the elements between two indices.", "O(N) in the number of elements removed")
            .keys(.at(1, [.readWrite, .delete]))
            .arguments(.key(), .integer("start"), .integer("stop"))

        CommandSpec(.rpop, "rpop", -2, [.write, .fast], .list, since: "1.0.0", propagates: .verbatim)
            .summary(
                "Removes and returns the last elements of a list.", "O(N) in the number of elements popped"
            )
            .keys(.at(1, [.readWrite, .access, .delete]))
            .history(("6.2.0", "Takes a count."))
            .arguments(.key(), .integer("count").since("6.2.0").optional)

        CommandSpec(
            .rpoplpush, "rpoplpush", 3, [.write, .denyOOM], .list, since: "1.2.0", propagates: .asRecorded
        )
        .summary("Moves the tail of a list to the head of another.", "O(1)")
        .keys(.at(1, [.readWrite, .access, .delete]), .at(2, [.readWrite, .insert]))
        .route(.multiKey)
        .deprecated(since: "6.2.0", use: "`LMOVE` with `RIGHT LEFT`")
        .arguments(.key("source"), .key("destination", spec: 1))

        CommandSpec(
            .rpush, "rpush", -3, [.write, .denyOOM, .fast], .list, since: "1.0.0", propagates: .verbatim
        )
        .summary("Adds elements at the tail of a list.", "O(N) in the number of elements added")
        .keys(.at(1, [.readWrite, .insert]))
        .history(("2.4.0", "Takes several elements."))
        .arguments(.key(), .string("element").multiple)

        CommandSpec(
            .rpushx, "rpushx", -3, [.write, .denyOOM, .fast], .list, since: "2.2.0", propagates: .verbatim
        )
        .summary("Adds elements at the tail of a list that exists.", "O(N) in the number of elements added")
        .keys(.at(1, [.readWrite, .insert]))
        .history(("4.0.0", "Takes several elements."))
        .arguments(.key(), .string("element").multiple)
    }
}
