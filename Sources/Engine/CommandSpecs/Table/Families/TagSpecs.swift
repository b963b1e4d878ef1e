extension CommandTable {
    /// Invalidation by tag. Ours.
    @_optimize(none) @CommandFamily static var tags: [CommandSpec] {
        CommandSpec(.tagSet, "tag.set", -5, [.write, .denyOOM], .string, since: "0.2.0", propagates: .value)
            .summary(
                "Stores a string with tags by which it can be invalidated.", "O(N) in the number of tags"
            )
            .keys(.at(1, [.overwrite, .update]))
            .arguments(
                .key(), .string("value"),
                .oneOf("expiration", .integer("seconds").after("EX"), .integer("milliseconds").after("PX"))
                    .optional,
                .string("tag").after("TAGS").multiple
            )
        CommandSpec(
            .tagInvalidate, "tag.invalidate", -2, [.write], .generic, since: "0.2.0", propagates: .verbatim
        )
        .summary(
            "Removes the keys that have one of the tags, or marks them stale, in the whole cluster.",
            "O(1) for each tag, whatever the number of its keys"
        )
        .route(.everyShard(.ok))
        .arguments(.string("tag").multiple, .word("SOFT").optional)
        CommandSpec(
            .tagInvalidatePrefix, "tag.invalidateprefix", -2, [.write], .generic, since: "0.2.0",
            propagates: .verbatim
        )
        .summary(
            "Invalidates every tag that begins with one of the prefixes, in the whole cluster.",
            "O(N) in the number of tags in the database"
        )
        .also(.dangerous)
        .route(.everyShard(.ok))
        .arguments(.string("prefix").multiple, .word("SOFT").optional)
        CommandSpec(
            .tagApply, "tag.apply", -5, [.write, .admin, .noScript], .server, since: "0.2.0",
            propagates: .verbatim
        )
        .summary("Invalidates tags on this node alone, for another node.", "As that invalidation")
        .route(.everyShard(.ok))
        .arguments(
            .oneOf("manner", .word("HARD"), .word("SOFT")), .oneOf("kind", .word("TAGS"), .word("PREFIXES")),
            .string("slots"), .string("name").multiple
        )
        .forSystem
    }
}
