extension Directive {
    static let scriptDirectives: [Directive] = [
        .init(
            "busy-reply-threshold", alias: "lua-time-limit", .large, "5000", .live, .accepted(Reason.scripts),
            .values, "milliseconds after which others are told of a busy script"),
        .init(
            "locale-collate", .text, "", .live, .accepted(Reason.scripts), .values,
            "locale that scripts sort by"),
    ]
}
