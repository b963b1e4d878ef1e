import Keyspace

/// From texts to types. The one place that knows which directive fills which field.
extension Settings {
    /// What the store says. Every text in a store was checked when it came in.
    package init(_ store: SettingsStore) {
        bind = store["bind"].split(separator: " ").map {
            $0.first == "-"
                ? BindAddress(address: String($0.dropFirst()), isOptional: true)
                : BindAddress(address: String($0), isOptional: false)
        }
        port = store.integer("port")
        unixSocket = store["unixsocket"]
        unixSocketMode = UInt32(store["unixsocketperm"], radix: 8) ?? 0
        tcpBacklog = store.integer("tcp-backlog")
        tcpKeepaliveSeconds = store.integer("tcp-keepalive")
        clientTimeoutSeconds = store.integer("timeout")

        password = Array(store["requirepass"].utf8)
        protectedMode = store.flag("protected-mode")
        protectedConfigs = Admission(rawValue: store["enable-protected-configs"]) ?? .no
        debugCommand = Admission(rawValue: store["enable-debug-command"]) ?? .no

        cpus = CPUList.parse(store["cpus"]) ?? []
        cpuPinning = store["cpu-pinning"] != "no"
        ioBackendName = store["io-backend"]
        realtime = Realtime(rawValue: store["core-realtime"]) ?? .no
        memcachedPort = store.integer("memcached-port")
        memcachedSocket = store["memcached-unixsocket"]
        memcachedSocketMode = UInt32(store["memcached-unixsocketperm"], radix: 8) ?? 0
        protectsMemcachedPort = store.flag("memcached-protected-mode")
        corePorts = store.flag("core-ports")
        let corePort: UInt16 = store.integer("core-port-base")
        corePortBase = corePort != 0 ? corePort : UInt16(clamping: Int(port) + 1)
        ringEntries = store.integer("ring-entries")
        slowTurnMicros = store.integer("slow-turn-usecs")
        coalesceMicros = store.integer("coalesce-usecs")
        receiveBuffers = store.integer("receive-buffers")
        receiveBufferBytes = store.integer("receive-buffer-size")
        hugePages = store.flag("huge-pages")
        numa = store.flag("numa")
        shardReserveBytes = store.integer("shard-reserve")

        databases = store.flag("cluster-enabled") ? 1 : store.integer("databases")
        maxMemoryBytes = store.integer("maxmemory")
        clientBytesMax = Self.clientBytesMax(store["maxmemory-clients"], maxMemoryBytes: maxMemoryBytes)
        maxMemoryPolicy = EvictionPolicy(rawValue: store["maxmemory-policy"]) ?? .noEviction
        maxMemorySamples = store.integer("maxmemory-samples")
        evictionTenacity = store.integer("maxmemory-eviction-tenacity")
        activeDefrag = store.flag("activedefrag")
        defragIgnoredBytes = store.integer("active-defrag-ignore-bytes")
        defragPercentMin = store.integer("active-defrag-threshold-lower")
        defragPercentMax = store.integer("active-defrag-threshold-upper")
        defragEffortMin = store.integer("active-defrag-cycle-min")
        defragEffortMax = store.integer("active-defrag-cycle-max")
        lfuLogFactor = store.integer("lfu-log-factor")
        lfuDecayMinutes = store.integer("lfu-decay-time")
        backgroundHertz = store.integer("hz")

        maxClients = store.integer("maxclients")
        clientReserve = store.integer("maxclients-reserve")
        // A store holds only limits that were read once already.
        outputBufferLimits =
            (try? BufferLimits(store["client-output-buffer-limit"])) ?? BufferLimits.none
        queryBufferLimitBytes = store.integer("client-query-buffer-limit")
        maxBulkBytes = store.integer("proto-max-bulk-len")
        hasStrictPipelineOrder =
            store["pipeline-order"] == "auto"
            ? !store.flag("cluster-enabled") : store["pipeline-order"] == "strict"

        reportsCrashes = store.flag("crash-log-enabled")
        logLevel = LogLevel(rawValue: store["loglevel"]) ?? .notice
        logFile = store["logfile"]
        logFormat = LogFormat(rawValue: store["log-format"]) ?? .plain
        slowLogMicroseconds = store.integer("slowlog-log-slower-than")
        slowLogEntriesMax = store.integer("slowlog-max-len")
        latencyMonitorMilliseconds = min(store.integer("latency-monitor-threshold"), Int64.max / 1_000_000)
        latencyTracking = store.flag("latency-tracking")
        latencyPercentiles = store["latency-tracking-info-percentiles"].split(separator: " ").compactMap {
            Double($0)
        }

        log = Log(store)
        replication = ReplicationSettings(store)
        access = AccessSettings(store)
        traffic = TrafficSettings(store)
        io = IOSettings(store)
        tls = TLSSettings(store)
        scripts = ScriptSettings(store)
        caching = CachingSettings(store)
        keyGroups = KeyGroupSettings(store)
        monitoring = MonitoringSettings(store)
        values = ValueSettings(store)
        region = RegionSettings(store)
        keyEvents = KeyEventClasses(letters: store["notify-keyspace-events"])
        folder = store["dir"]
        let numbers = store["save"].split(separator: " ").compactMap { Int64($0) }
        savePoints = stride(from: 0, to: numbers.count - 1, by: 2).map {
            SavePoint(seconds: numbers[$0], changes: UInt64(max(0, numbers[$0 + 1])))
        }
        savingOnInterrupt = StopSaving(store["shutdown-on-sigint"])
        savingOnTerminate = StopSaving(store["shutdown-on-sigterm"])
        func isSafe(_ name: String) -> Bool { store[name].contains("safe") && !store[name].contains("force") }
        (isSafeOnInterrupt, isSafeOnTerminate) = (isSafe("shutdown-on-sigint"), isSafe("shutdown-on-sigterm"))
        handsOverOnInterrupt = store["shutdown-on-sigint"].contains("failover")
        handsOverOnTerminate = store["shutdown-on-sigterm"].contains("failover")
        stopsWritesAfterFailedSave = store.flag("stop-writes-on-bgsave-error")
        snapshotFile = store["dbfilename"]
        if snapshotFile.isEmpty { (savePoints, savingOnInterrupt, savingOnTerminate) = ([], .never, .never) }
        snapshotCompresses = store.flag("rdbcompression")
        snapshotSums = store.flag("rdbchecksum")
        snapshotSyncsOnTheWay = store.flag("rdb-save-incremental-fsync")
        snapshotDirectBytesMin = store.integer("rdb-direct-min-size")
        keySaveDelayMicros = store.integer("rdb-key-save-delay")
        announcedAddress = store["cluster-announce-ip"]
        cluster = Clustering(store)
        shutdownSeconds = store.integer("shutdown-timeout")
    }

    /// Bytes, or a part of `maxmemory` if there is one.
    private static func clientBytesMax(_ text: String, maxMemoryBytes: UInt64) -> UInt64 {
        guard text.last == "%" else { return UInt64(text) ?? 0 }
        return maxMemoryBytes / 100 * (UInt64(text.dropLast()) ?? 0)
    }
}
