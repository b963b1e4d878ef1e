extension Directive {
    static let scriptDirectives: [Directive] = [
        .init(
            "busy-reply-threshold", alias: "lua-time-limit", .large, "5000", .live, .honoured, .values,
            "milliseconds that a script may run before other clients get BUSY; 0: never"),
        .init(
            "lua-memory-limit", .memory(UInt64(1 << 20)...UInt64(Int64.max)), "1073741824", .live, .honoured,
            .values, "memory that one core's Lua interpreter may use"),
        .init(
            "lua-trust-hash-tags", .flag, "no", .live, .honoured, .values,
            "run a script on one core if its declared keys share a hash tag"),
        .init(
            "locale-collate", .text, "", .live, .accepted("strings are always compared by their bytes"),
            .values,
            "locale that scripts sort by"),
    ]
}
