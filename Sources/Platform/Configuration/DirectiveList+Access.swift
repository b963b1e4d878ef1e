extension Directive {
    static let accessDirectives: [Directive] = [
        .init(
            "aclfile", .text, "", .atStart, .honoured, .security,
            "file of users, for ACL LOAD and ACL SAVE; empty: none"),
        .init("acllog-max-len", .large, "128", .live, .honoured, .security, "entries that ACL LOG keeps"),
        .init(
            "acl-pubsub-default", .choice(["allchannels", "resetchannels"]), "resetchannels", .live,
            .honoured, .security, "channels that a new user may use"),
    ]
}
