extension CommandTable {
    /// What regions and `coronet region` send.
    @_optimize(none) @CommandFamily static var regions: [CommandSpec] {
        CommandSpec(.region, "region", -2, [], .server, since: "0.1.0")
            .summary("Links regions and switches the active one.", "As its subcommands")
            .categories([])
            .subcommands {
                subcommand(
                    .regionHello, "region|hello", -10, [.admin, .noScript, .noMulti, .loading, .stale],
                    .server,
                    since: "0.1.0"
                )
                .summary("Opens a link from another region, or keeps it alive.", "O(1)")
                .arguments(.string("field").multiple)
                subcommand(
                    .regionActivate, "region|activate", 4, [.admin, .noScript, .noMulti, .stale], .server,
                    since: "0.1.0"
                )
                .summary("Tells this node which region is active from an epoch on.", "O(1)")
                .arguments(.string("region"), .integer("epoch"))
                subcommand(.regionHelp, "region|help", 2, [.loading, .stale], .server, since: "0.1.0")
                    .summary("Lists the subcommands.", "O(1)")
            }

        CommandSpec(
            .regionApply, "region.apply", -4, [.write, .denyOOM, .admin, .noScript], .server,
            since: "0.1.0", propagates: .never
        )
        .summary("Repeats a write of the active region on a key that exists.", "As that write")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .word("CREATE").optional, .string("command"), .string("argument").multiple)

        CommandSpec(
            .regionMerge, "region.merge", 3, [.write, .denyOOM, .admin, .noScript, .noMulti], .server,
            since: "0.1.0", propagates: .never
        )
        .summary("Merges another region's state of a key.", "O(N) in the size of the value")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .string("state"))

        CommandSpec(
            .restorePiece, "restore.piece", -3, [.write, .denyOOM, .admin, .noScript, .noMulti, .asking],
            .server,
            since: "0.2.0", propagates: .asRecorded
        )
        .summary("Receives a piece of a large key from another node.", "O(N) in the size of the piece")
        .keys(.at(1, [.readWrite, .update]))
        .arguments(.key(), .string("step"), .string("argument").multiple.optional)
    }
}
