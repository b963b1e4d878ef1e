extension CommandTable {
    private static var listening: CommandFlags { [.pubsub, .noScript, .loading, .stale] }
    private static var inquiring: CommandFlags { [.pubsub, .loading, .stale] }

    /// Publish/subscribe.
    @_optimize(none) @CommandFamily static var pubsub: [CommandSpec] {
        CommandSpec(.subscribe, "subscribe", -2, listening, .pubsub, since: "2.0.0")
            .summary("Subscribes to channels.", "O(N) in their number")
            .arguments(.string("channel").multiple)

        CommandSpec(.unsubscribe, "unsubscribe", -1, listening, .pubsub, since: "2.0.0")
            .summary("Unsubscribes from these channels, or from all.", "O(N) in their number")
            .arguments(.string("channel").multiple.optional)

        CommandSpec(.psubscribe, "psubscribe", -2, listening, .pubsub, since: "2.0.0")
            .summary("Subscribes to channel patterns.", "O(N) in their number")
            .arguments(.pattern("pattern").multiple)

        CommandSpec(.punsubscribe, "punsubscribe", -1, listening, .pubsub, since: "2.0.0")
            .summary("Unsubscribes from these channel patterns, or from all.", "O(N) in their number")
            .arguments(.pattern("pattern").multiple.optional)

        CommandSpec(.ssubscribe, "ssubscribe", -2, listening, .pubsub, since: "7.0.0")
            .summary("Subscribes to shard channels.", "O(N) in their number")
            .keys(.from(1, .notKey)).route(.connection)
            .arguments(.string("shardchannel").multiple)

        CommandSpec(.sunsubscribe, "sunsubscribe", -1, listening, .pubsub, since: "7.0.0")
            .summary("Unsubscribes from these shard channels, or from all.", "O(N) in their number")
            .keys(.from(1, .notKey)).route(.connection)
            .arguments(.string("shardchannel").multiple.optional)

        CommandSpec(.publish, "publish", 3, [.pubsub, .loading, .stale, .fast], .pubsub, since: "2.0.0")
            .summary(
                "Sends a message to a channel's subscribers.", "O(N+M) in receivers and subscribed patterns"
            )
            .arguments(.string("channel"), .string("message"))

        CommandSpec(.spublish, "spublish", 3, [.pubsub, .loading, .stale, .fast], .pubsub, since: "7.0.0")
            .summary("Sends a message to a shard channel's subscribers.", "O(N) in receivers")
            .keys(.at(1, .notKey)).route(.connection)
            .arguments(.string("shardchannel"), .string("message"))

        CommandSpec(.pubsub, "pubsub", -2, [], .pubsub, since: "2.8.0")
            .summary("Reports this node's subscriptions.", "As its subcommands")
            .subcommands {
                subcommand(.pubsubChannels, "pubsub|channels", -2, inquiring, .pubsub, since: "2.8.0")
                    .summary("Lists the channels that have subscribers.", "O(N) in channels")
                    .arguments(.pattern("pattern").optional)
                subcommand(.pubsubNumSub, "pubsub|numsub", -2, inquiring, .pubsub, since: "2.8.0")
                    .summary("Counts the subscribers of channels.", "O(N) in the channels given")
                    .arguments(.string("channel").multiple.optional)
                subcommand(.pubsubNumPat, "pubsub|numpat", 2, inquiring, .pubsub, since: "2.8.0")
                    .summary("Counts the subscribed patterns.", "O(1)")
                subcommand(
                    .pubsubShardChannels, "pubsub|shardchannels", -2, inquiring, .pubsub, since: "7.0.0"
                )
                .summary("Lists the shard channels that have subscribers.", "O(N) in shard channels")
                .arguments(.pattern("pattern").optional)
                subcommand(.pubsubShardNumSub, "pubsub|shardnumsub", -2, inquiring, .pubsub, since: "7.0.0")
                    .summary("Counts the subscribers of shard channels.", "O(N) in the channels given")
                    .arguments(.string("shardchannel").multiple.optional)
                subcommand(.pubsubHelp, "pubsub|help", 2, [.loading, .stale], .pubsub, since: "6.2.0")
                    .summary("Lists the subcommands.", "O(1)")
            }
    }
}
