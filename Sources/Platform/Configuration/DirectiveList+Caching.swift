extension Directive {
    static let cachingDirectives: [Directive] = [
        .init(
            "tracking-table-max-keys", .large, "1000000", .live, .honoured, .clients,
            "keys remembered for client-side caching; 0 for no limit"),
        .init(
            "lease-table-max-keys", .integer(1...Int64(Int32.max)), "100000", .live, .honoured, .clients,
            "keys that can be leased at the same time"),
        .init(
            "tag-table-max-tags", .integer(1...Int64(Int32.max)), "4000000", .live, .honoured, .clients,
            "distinct tags that each core keeps for one database"),
        .init(
            "stampede-prefix", .words, "", .live, .honoured, .clients,
            "prefix of the keys whose readers wait while the first one loads a missing value; each line adds one"
        ),
        .init(
            "stampede-lease-ms", .integer(1...3_600_000), "5000", .live, .honoured, .clients,
            "most milliseconds for which readers wait for the value of a key under a stampede-prefix"),
        .init(
            "stampede-wait-factor", .integer(0...1000), "3", .live, .honoured, .clients,
            "measured load times for which those readers wait; 0 always allows stampede-lease-ms"),
        .init(
            "hotkeys-sampling", .flag, "yes", .live, .honoured, .clients, "sample requests to find hot keys"),
        .init(
            "hotkeys-min-rate", .integer(1...Int64(Int32.max)), "1000", .live, .honoured, .clients,
            "requests per second below which no key is hot"),
        .init(
            "hotkeys-factor", .natural, "5", .live, .honoured, .clients,
            "a hot key has at least this many times the average rate of the other keys"),
        .init(
            "hotkeys-read-copies", .flag, "yes", .live, .honoured, .clients,
            "every core answers GET of a hot key from its own copy"),
    ]
}
