extension Directive {
    static let regionDirectives: [Directive] = [
        .init(
            "region", .text, "", .atStart, .honoured, .regions,
            "name of this node's region; empty: regions are off"),
        .init(
            "region-peer", .words, "", .atStart, .honoured, .regions,
            "name, host and port of a node in another region; each line adds one"),
        .init(
            "region-mode", .choice(["active", "passive"]), "active", .atStart, .honoured, .regions,
            "whether this region takes writes, until coronet region promote changes it"),
        .init(
            "region-prefix", .words, "", .atStart, .honoured, .regions,
            "prefix of the keys that active regions merge; each line adds one"),
        .init(
            "region-tombstone-ttl", .integer(1...31_536_000, clamp: nil), "3600", .live, .honoured, .regions,
            "seconds for which the deletion of a merged key is remembered"),
        .init(
            "region-max-clock-skew", .integer(1...86400, clamp: nil), "5", .atStart, .honoured, .regions,
            "seconds by which a merging peer's clock may be ahead"),
    ]

    /// Whether each line adds to the value instead of replacing it.
    var accumulates: Bool { ["key-group", "region-peer", "region-prefix", "stampede-prefix"].contains(name) }
}

/// What the region directives say.
package struct RegionSettings: Sendable, Equatable {
    package var name: String
    /// Name, host and port in turn.
    package var peerWords: [String]
    package var isActive: Bool
    package var prefixes: [String]
    package var tombstoneMillis: Int64
    package var skewMillisMax: Int64

    package init(_ store: SettingsStore = SettingsStore()) {
        name = store["region"]
        peerWords = store["region-peer"].split(separator: " ").map(String.init)
        isActive = store["region-mode"] == "active"
        prefixes = store["region-prefix"].split(separator: " ").map(String.init)
        tombstoneMillis = store.integer("region-tombstone-ttl") * 1000
        skewMillisMax = store.integer("region-max-clock-skew") * 1000
    }
}
