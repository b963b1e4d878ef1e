extension Directive {
    static let cachingDirectives: [Directive] = [
        .init(
            "tracking-table-max-keys", .large, "1000000", .live,
            .accepted("client-side caching is not built yet"), .clients,
            "keys remembered for client-side caching")
    ]
}
