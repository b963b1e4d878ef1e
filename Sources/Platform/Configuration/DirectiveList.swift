/// The one list of configuration directives.
extension Directive {
    /// Every directive, group by group. `DirectiveID` counts in this order.
    package static let all: [Directive] =
        [
            networkDirectives, securityDirectives, accessDirectives, coreDirectives, ioDirectives,
            memoryDirectives,
            clientDirectives,
            logDirectives, processDirectives, persistenceDirectives, replicationDirectives,
            clusterDirectives, valueDirectives, scriptDirectives, tlsDirectives, cachingDirectives,
            regionDirectives,
            monitoringDirectives, laterDirectives,
        ].flatMap { $0 }

    /// Names and aliases, in lower case, to places.
    private static let places: [String: DirectiveID] = {
        var places: [String: DirectiveID] = [:]
        for (index, directive) in all.enumerated() {
            places[directive.name] = DirectiveID(index: index)
            if let alias = directive.alias { places[alias] = DirectiveID(index: index) }
        }
        return places
    }()

    /// The directive called so, in any letter case, by its name or its alias.
    package static func find(_ name: String) -> DirectiveID? { places[name.lowercased()] }

    /// The directive at a place.
    package static subscript(_ id: DirectiveID) -> Directive { all[id.index] }

    /// Every name that `CONFIG GET` knows, aliases included, with its directive.
    package static let names: [(name: String, id: DirectiveID)] = all.enumerated().flatMap {
        index, directive in
        [directive.name, directive.alias].compactMap { $0 }.map { ($0, DirectiveID(index: index)) }
    }

    /// Whose values nobody may read later.
    package static let secrets = [
        "requirepass", "masterauth", "primaryauth", "masteruser", "primaryuser", "tls-key-file-pass",
        "tls-client-key-file-pass", "tls-alt-key-file-pass",
    ]

    /// Whether a word of the command line says that a secret follows.
    package static func isSecret(_ option: String) -> Bool {
        option.hasPrefix("--") && secrets.contains(option.dropFirst(2).lowercased())
    }

    /// Words that stand in a Redis configuration file but are no `CONFIG` names, and what becomes of them.
    static let fileOnly: [String: Standing] = [
        "list-max-ziplist-entries": .accepted("Redis dropped it long ago"),
        "list-max-ziplist-value": .accepted("Redis dropped it long ago"),
        "lua-replicate-commands": .accepted("Redis dropped it long ago"),
        "loadmodule": .refused("modules are not supported"),
        "sentinel": .refused("this is a node, not a sentinel"),
    ]
}

/// Why a Redis directive has no effect here: said once, so that the notes at the start can be grouped.
enum Reason {
    static let replication =
        "a full sync starts at once, without a file; links are plain TCP or TLS"
    static let cluster = "this cluster feature is not implemented"
    static let types = "Coronet stores its values in structures of its own"
    static let noFork = "Coronet never forks"
    static let cores = "every core does its own I/O; see cpus"
    static let table = "tables grow in small steps on every write"
    static let freeing = "memory is always freed incrementally"
    static let allocator = "each core has its own arena; jemalloc is not used"
    static let manager = "a node runs in the foreground; configure this in the service manager"
    static let modules = "modules are not supported"
    static let syslog = "logs go to the log file; journald or a collector reads them from there"
}
