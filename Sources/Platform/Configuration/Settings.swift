import Keyspace

/// What the engine reads: every honoured directive, typed. A plain value; each core holds its own copy and gets a
/// new one when `CONFIG SET` changes something.
package struct Settings: Sendable, Equatable {
    /// One address of `bind`.
    package struct BindAddress: Sendable, Equatable {
        /// An IP address, a host name, or `*` (IPv4) or `::*` (IPv6) for all.
        package var address: String
        /// Whether it is skipped when this machine does not have it.
        package var isOptional: Bool
    }

    /// Whom a guarded command serves.
    package enum Admission: String, Sendable {
        /// Nobody.
        case no
        /// Everybody.
        case yes
        /// Clients of this machine.
        case local
    }

    /// When cores run before all else on their CPUs.
    package enum Realtime: String, Sendable, CaseIterable {
        /// Never.
        case no
        /// While a snapshot or a log's base is written, if the system allows it.
        case saving
        /// Always.
        case yes
    }

    /// The least that is worth a log line.
    package enum LogLevel: String, Sendable, CaseIterable {
        /// Everything.
        case debug
        /// Much.
        case verbose
        /// What an operator wants to know.
        case notice
        /// What an operator must know.
        case warning
        /// No log output.
        case nothing
    }

    /// How log lines look.
    package enum LogFormat: String, Sendable {
        /// For people.
        case plain
        /// One JSON object a line.
        case json
        /// `key=value` pairs.
        case logfmt
    }

    // Network.
    /// Addresses to listen on.
    package var bind: [BindAddress]
    /// TCP port; 0: none.
    package var port: UInt16
    /// Path of the Unix socket; empty: none.
    package var unixSocket: String
    /// Its mode; 0: as the umask says.
    package var unixSocketMode: UInt32
    /// Backlog for listen(2).
    package var tcpBacklog: Int32
    /// Seconds before the first keep-alive probe; 0: none.
    package var tcpKeepaliveSeconds: Int32
    /// Seconds a client may idle; 0: for ever.
    package var clientTimeoutSeconds: Int32

    // Security.
    /// The password's bytes; empty: none needed.
    package var password: [UInt8]
    /// Whether clients from elsewhere are refused while there is no password.
    package var protectedMode: Bool
    /// Who may change dir and dbfilename.
    package var protectedConfigs: Admission
    /// Who may use DEBUG.
    package var debugCommand: Admission

    // Cores and rings.
    /// CPUs to run on, one core each; empty: all that this process may use.
    package var cpus: [Int]
    /// Whether threads are pinned.
    package var cpuPinning: Bool
    /// When cores run before all else on their CPUs.
    package var realtime: Realtime
    /// `auto`, `io_uring` or `epoll`.
    package var ioBackendName: String
    /// Whether each core has a port of its own.
    package var corePorts: Bool
    /// The first core's port (`core-port-base`, or the port after `port`).
    package var corePortBase: UInt16
    /// 0: off.
    package var memcachedPort: UInt16
    /// `memcached-unixsocket`, and its mode.
    package var memcachedSocket: String
    package var memcachedSocketMode: UInt32
    /// `memcached-protected-mode`
    package var protectsMemcachedPort: Bool
    /// Submission queue entries a ring.
    package var ringEntries: UInt32
    /// How long a busy core may let a request wait for others; 0: not at all.
    package var coalesceMicros: UInt32
    /// From how long a turn is slow; 0: turns are not timed.
    package var slowTurnMicros: UInt32
    /// Receive buffers a core.
    package var receiveBuffers: UInt32
    /// Bytes of each.
    package var receiveBufferBytes: UInt32
    /// Whether to ask for huge pages.
    package var hugePages: Bool
    /// Whether to bind memory to the core's NUMA node.
    package var numa: Bool
    /// Address space for each shard; 0: chosen from the machine's memory.
    package var shardReserveBytes: UInt64

    // Memory and expiry.
    /// Number of databases.
    package var databases: Int
    /// Bytes of data for the whole node; 0: no limit.
    package var maxMemoryBytes: UInt64
    /// Bytes of the buffers of all clients; 0: no limit.
    package var clientBytesMax: UInt64
    /// The policy's name.
    package var maxMemoryPolicy: EvictionPolicy
    /// Keys sampled for one eviction.
    package var maxMemorySamples: Int32
    /// 0 to 100: how long a slice of eviction may take.
    package var evictionTenacity: Int32
    /// Whether shards are compacted when too much of their pages is waste.
    package var activeDefrag: Bool
    /// Bytes of waste that are not worth it.
    package var defragIgnoredBytes: UInt64
    /// Percent of waste from which on it works.
    package var defragPercentMin: Int32
    /// Percent of waste at which it works hardest.
    package var defragPercentMax: Int32
    /// Least percent of a core's time.
    package var defragEffortMin: Int32
    /// Most percent of a core's time.
    package var defragEffortMax: Int32
    /// Slope of the access counter.
    package var lfuLogFactor: Int32
    /// Minutes a step of its decay.
    package var lfuDecayMinutes: Int32
    /// What INFO reports as Redis's background rounds a second.
    package var backgroundHertz: Int32

    // Clients and limits.
    /// Connections at a time.
    package var maxClients: UInt32
    /// `maxclients-reserve`
    package var clientReserve: Int
    /// What may wait to be sent.
    package var outputBufferLimits: BufferLimits
    /// Bytes of an unfinished request.
    package var queryBufferLimitBytes: UInt64
    /// Longest argument.
    package var maxBulkBytes: UInt64
    /// Whether the commands of a pipeline take effect one after the other, also across cores.
    package var hasStrictPipelineOrder: Bool

    // Logs and latency.
    /// The least worth a line.
    package var logLevel: LogLevel
    /// `crash-log-enabled`
    package var reportsCrashes: Bool
    /// File; empty: standard output.
    package var logFile: String
    /// Look of the lines.
    package var logFormat: LogFormat
    /// `COMMANDLOG` and the statistics by slot.
    package var traffic: TrafficSettings
    /// From how long on a command is slow; negative: never.
    package var slowLogMicroseconds: Int64
    /// Entries kept.
    package var slowLogEntriesMax: Int64
    /// From how long on a delay is recorded; 0: never.
    package var latencyMonitorMilliseconds: Int64
    /// Whether commands are timed.
    package var latencyTracking: Bool
    /// What INFO latencystats shows.
    package var latencyPercentiles: [Double]

    /// The append-only file.
    package var log: Log
    package var replication: ReplicationSettings
    package var access: AccessSettings
    package var io: IOSettings
    package var tls: TLSSettings
    package var scripts: ScriptSettings
    package var caching: CachingSettings
    package var keyGroups: KeyGroupSettings
    package var monitoring: MonitoringSettings
    package var values: ValueSettings
    package var region: RegionSettings
    package var keyEvents: KeyEventClasses

    // Process.
    /// Working folder.
    package var folder: String
    /// A snapshot is due after so many seconds with so many changes.
    package struct SavePoint: Sendable, Equatable {
        /// More than so many.
        package var seconds: Int64
        /// At least so many.
        package var changes: UInt64
    }
    /// When snapshots are due; none: never by themselves.
    package var savePoints: [SavePoint]
    /// Whether a signal to stop has a snapshot written first.
    package enum StopSaving: Sendable, Equatable {
        case withSavePoints, always, never

        /// `default`, `save force`, ...
        package init(_ words: String) {
            let words = words.split(separator: " ")
            self = words.contains("save") ? .always : words.contains("nosave") ? .never : .withSavePoints
        }
    }
    /// Whether SIGINT saves first.
    package var savingOnInterrupt: StopSaving
    /// Whether SIGTERM does.
    package var savingOnTerminate: StopSaving
    /// Whether SIGINT and SIGTERM have a cluster primary hand over to a replica first.
    package var handsOverOnInterrupt = false
    package var handsOverOnTerminate = false
    /// Whether a cluster primary with slots ignores SIGINT and SIGTERM.
    package var isSafeOnInterrupt = false
    package var isSafeOnTerminate = false
    /// Whether writes are refused after a failed snapshot.
    package var stopsWritesAfterFailedSave: Bool
    /// The snapshot's file; empty: none is loaded or written.
    package var snapshotFile: String
    /// Whether its strings are compressed.
    package var snapshotCompresses: Bool
    /// Whether it ends with a checksum.
    package var snapshotSums: Bool
    /// Whether it is forced to the disk piece by piece.
    package var snapshotSyncsOnTheWay: Bool
    /// From so many bytes of data on it is written past the page cache.
    package var snapshotDirectBytesMin: Int
    /// Microseconds to wait after every few keys: tests want snapshots that take their time.
    package var keySaveDelayMicros: Int32
    /// Seconds for replies still on their way at a shutdown.
    package var shutdownSeconds: Int32

    /// Address told to cluster clients; empty: the one they came by.
    package var announcedAddress: String
    package var cluster: Clustering

    /// The defaults.
    package init() { self.init(SettingsStore()) }
}

extension Settings {
    /// Whether a snapshot is written before the node stops because of a signal.
    package func savesBeforeStop(isInterrupt: Bool) -> Bool {
        switch isInterrupt ? savingOnInterrupt : savingOnTerminate {
        case .always: true
        case .never: false
        case .withSavePoints: !savePoints.isEmpty
        }
    }
}
