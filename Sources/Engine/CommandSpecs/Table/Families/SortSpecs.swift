extension CommandTable {
    @_optimize(none) @CommandFamily static var sorting: [CommandSpec] {
        CommandSpec(
            .sort, "sort", -2, [.write, .denyOOM, .movableKeys], .generic, since: "1.0.0",
            propagates: .asRecorded
        )
        .summary("Sorts a list, set or sorted set, and returns or stores the result.", "O(N log N)")
        .keys(
            .at(1, [.readOnly, .access]), .undeclared([.readOnly, .access]),
            .option(nil, from: 2, skipping: ["BY": 1, "GET": 1], [.overwrite, .update])
        )
        .route(.multiKey)
        .categories([.set, .sortedSet, .list, .dangerous])
        .arguments(
            .key(), .pattern("pattern").naming(spec: 1).after("BY").optional,
            .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional,
            .pattern("pattern").naming(spec: 1).after("GET").optional.multiple.eachWithToken,
            .oneOf("order", .word("ASC"), .word("DESC")).optional, .word("ALPHA", named: "sorting").optional,
            .key("destination", spec: 2).after("STORE").optional)

        CommandSpec(.sortRO, "sort_ro", -2, [.readonly, .movableKeys], .generic, since: "7.0.0")
            .summary("SORT without STORE, which replicas accept.", "O(N log N)")
            .keys(.at(1, [.readOnly, .access]), .undeclared([.readOnly, .access]))
            .route(.multiKey)
            .categories([.set, .sortedSet, .list, .dangerous])
            .arguments(
                .key(), .pattern("pattern").naming(spec: 1).after("BY").optional,
                .block("offset_count", .integer("offset"), .integer("count")).after("LIMIT").optional,
                .pattern("pattern").naming(spec: 1).after("GET").optional.multiple.eachWithToken,
                .oneOf("order", .word("ASC"), .word("DESC")).optional,
                .word("ALPHA", named: "sorting").optional)
    }
}
