extension Directive {
    static let accessDirectives: [Directive] = [
        .init(
            "aclfile", .text, "", .atStart,
            .refused("there are no users besides the default one yet; requirepass sets its password"),
            .security,
            "file of users"),
        .init(
            "acllog-max-len", .large, "128", .live, .accepted(Reason.users), .security,
            "entries of the ACL log"),
        .init(
            "acl-pubsub-default", .choice(["allchannels", "resetchannels"]), "resetchannels", .live,
            .accepted(Reason.users), .security, "channels of a new user"),
    ]
}
