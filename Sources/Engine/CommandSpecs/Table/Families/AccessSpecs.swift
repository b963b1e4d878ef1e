extension CommandTable {
    private static var forAnyUser: CommandFlags { [.noScript, .loading, .stale] }
    private static var forOperators: CommandFlags { [.admin, .noScript, .loading, .stale] }

    /// Access control.
    @_optimize(none) @CommandFamily static var access: [CommandSpec] {
        CommandSpec(.acl, "acl", -2, [], .server, since: "6.0.0")
            .summary("Manages users and their permissions.", "As its subcommands")
            .subcommands(aclSubcommands)
    }

    @_optimize(none) @CommandFamily private static var aclSubcommands: [CommandSpec] {
        subcommand(.aclCat, "acl|cat", -2, forAnyUser, .server, since: "6.0.0")
            .summary("Lists the categories, or the commands in one.", "O(N) in commands")
            .arguments(.string("categoryname").optional)
        subcommand(.aclDelUser, "acl|deluser", -3, forOperators, .server, since: "6.0.0")
            .summary("Deletes users and closes their connections.", "O(N) in users and clients")
            .tips("request_policy:all_nodes", "response_policy:all_succeeded")
            .arguments(.string("username").multiple)
        subcommand(.aclDryRun, "acl|dryrun", -4, forOperators, .server, since: "7.0.0")
            .summary("Tells whether a user may run a command, without running it.", "O(N) in rules")
            .arguments(.string("username"), .string("command"), .string("arg").multiple.optional)
        subcommand(.aclGenPass, "acl|genpass", -2, forAnyUser, .server, since: "6.0.0")
            .summary("Returns a random password, of 256 bits by default.", "O(1)")
            .arguments(.integer("bits").optional)
        subcommand(.aclGetUser, "acl|getuser", 3, forOperators, .server, since: "6.0.0")
            .summary("Returns a user's flags, password hashes and permissions.", "O(N) in rules")
            .arguments(.string("username"))
        subcommand(.aclList, "acl|list", 2, forOperators, .server, since: "6.0.0")
            .summary("Lists the users with their rules, as in an ACL file.", "O(N) in rules")
        subcommand(.aclLoad, "acl|load", 2, forOperators, .server, since: "6.0.0")
            .summary("Replaces all users with those of the ACL file.", "O(N) in rules and clients")
        subcommand(.aclLog, "acl|log", -2, forOperators, .server, since: "6.0.0")
            .summary("Lists recent denials and failed logins, or clears them.", "O(N) in entries")
            .arguments(.oneOf("operation", .integer("count"), .word("RESET")).optional)
        subcommand(.aclSave, "acl|save", 2, forOperators, .server, since: "6.0.0")
            .summary("Writes all users to the ACL file.", "O(N) in rules")
            .tips("request_policy:all_nodes", "response_policy:all_succeeded")
        subcommand(.aclSetUser, "acl|setuser", -3, forOperators, .server, since: "6.0.0")
            .summary("Creates a user or changes its rules.", "O(N) in rules, users and clients")
            .tips("request_policy:all_nodes", "response_policy:all_succeeded")
            .arguments(.string("username"), .string("rule").multiple.optional)
        subcommand(.aclUsers, "acl|users", 2, forOperators, .server, since: "6.0.0")
            .summary("Lists the user names.", "O(N) in users")
        subcommand(.aclWhoAmI, "acl|whoami", 2, forAnyUser, .server, since: "6.0.0")
            .summary("Returns the name of the connection's user.", "O(1)")
        subcommand(.aclHelp, "acl|help", 2, [.loading, .stale], .server, since: "6.0.0")
            .summary("Lists the subcommands.", "O(1)")
    }
}
