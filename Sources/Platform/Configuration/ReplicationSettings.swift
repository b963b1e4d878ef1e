/// What the replication directives say.
package struct ReplicationSettings: Sendable, Equatable {
    /// `replicaof`; an empty host on a primary.
    package var primaryHost: String
    package var primaryPort: UInt16
    package var user: String
    package var password: String
    /// `bind-source-addr`, which holds for every link to another node.
    package var sourceHost: String
    package var announcedHost: String
    package var announcedPort: UInt16
    package var isAnnounced: Bool
    package var priority: Int
    package var isReadOnly: Bool
    package var servesStaleData: Bool
    package var pingMillis: Int64
    package var timeoutMillis: Int64
    package var backlogBytes: Int
    /// 0: the backlog is never freed.
    package var backlogSeconds: Int64
    /// `repl-diskless-load`
    package var loadMode: LoadMode
    package var usesConnectionPerCore: Bool
    /// `import-mode`
    package var isImporting: Bool
    /// `replica-refuse-full-sync`
    package var refusedFullSyncs: String
    /// 0 where either of the `min-replicas-*` directives is.
    package var replicasMin: Int
    package var lagSecondsMax: Int64
    package var syncReplicas: Int
    package var syncTimeoutMillis: Int64

    /// Where a replica that holds data keeps an arriving snapshot until it is complete.
    package enum LoadMode: Sendable {
        /// In memory if it is small, else in a temporary file.
        case memoryThenFile
        case memory
        /// Nowhere: the old data is dropped and the snapshot loaded as it arrives.
        case flushFirst
    }

    package init(_ store: SettingsStore = SettingsStore()) {
        let primary = store["replicaof"].split(separator: " ")
        primaryHost = primary.first.map(String.init) ?? ""
        primaryPort = primary.last.flatMap { UInt16($0) } ?? 0
        user = store["masteruser"]
        password = store["masterauth"]
        sourceHost = store["bind-source-addr"]
        announcedHost = store["replica-announce-ip"]
        let ownPort = store.flag("tls-replication") && store["tls-port"] != "0" ? "tls-port" : "port"
        announcedPort = store.integer(
            store["replica-announce-port"] == "0" ? ownPort : "replica-announce-port")
        isAnnounced = store.flag("replica-announced")
        priority = store.integer("replica-priority")
        isReadOnly = store.flag("replica-read-only")
        servesStaleData = store.flag("replica-serve-stale-data")
        pingMillis = store.integer("repl-ping-replica-period") * 1000
        timeoutMillis = store.integer("repl-timeout") * 1000
        backlogBytes = store.integer("repl-backlog-size")
        backlogSeconds = store.integer("repl-backlog-ttl")
        loadMode =
            switch store["repl-diskless-load"] {
            case "swapdb": .memory
            case "flushdb", "flush-before-load": .flushFirst
            default: .memoryThenFile
            }
        usesConnectionPerCore = store.flag("repl-connection-per-core")
        isImporting = store.flag("import-mode")
        refusedFullSyncs = store["replica-refuse-full-sync"]
        lagSecondsMax = store.integer("min-replicas-max-lag")
        replicasMin = lagSecondsMax == 0 ? 0 : store.integer("min-replicas-to-write")
        syncReplicas = store.integer("sync-replicas")
        syncTimeoutMillis = store.integer("sync-replicas-timeout")
    }
}
