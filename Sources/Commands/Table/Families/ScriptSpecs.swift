extension CommandTable {
    @CommandFamily static var scripting: [CommandSpec] {
        CommandSpec(.function, "function", -2, [], .scripting, since: "7.0.0")
            .summary("Manages server-side functions.", "As its subcommands")
            .categories([])
            .subcommands {
                subcommand(
                    .functionFlush, "function|flush", -2, [.write, .noScript], .scripting, since: "7.0.0",
                    propagates: .never
                )
                .summary("Removes every function.", "O(N) in the number of functions")
                .tips("request_policy:all_shards", "response_policy:all_succeeded")
                .arguments(.oneOf("async", .word("ASYNC"), .word("SYNC")).optional)
                subcommand(.functionHelp, "function|help", 2, [.loading, .stale], .scripting, since: "7.0.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }
}
