/// Everything that refuses requests now, or will at the next failover or restart.
///
/// A node reports its own conditions in `INFO health`. `cluster check`, `cluster status`, `top`, the status page and the alert rules
/// all read that section, so a new case needs only its test in `NodeHealth`.
package enum HealthCondition: String, CaseIterable, Sendable {
    case loading = "data_not_loaded"
    case clusterDown = "cluster_down"
    case primaryLinkDown = "primary_link_down"
    case failoverWithheld = "failover_withheld"
    case slotsUnserved = "slots_unserved"
    case importMode = "import_mode"
    case saveFailed = "save_failed"
    case aofFailed = "aof_failed"
    case diskStalled = "disk_stalled"
    case diskLow = "disk_low"
    case nodesFileFailed = "nodes_file_failed"
    case directoryUnusable = "directory_unusable"
    case memoryFull = "memory_full"
    case keyGroupFull = "key_group_full"
    case coreFull = "core_full"
    case maxMemoryUnreachable = "maxmemory_unreachable"
    case memoryOvercommitted = "memory_overcommitted"
    case clientsFull = "clients_full"
    case tooFewReplicas = "too_few_replicas"
    case replicaLagging = "replica_lagging"
    case syncFailed = "sync_failed"
    case nodeLoginFails = "node_login_fails"
    case certificateExpiring = "certificate_expiring"
    case certificateRefused = "certificate_refused"
    case restartWouldFail = "restart_would_fail"
    case unsavedSettings = "unsaved_settings"
    case unsavedUsers = "unsaved_users"
    // Found by comparing the members of a cluster.
    case settingsDiffer = "settings_differ"
    case versionsDiffer = "versions_differ"
    case usersDiffer = "users_differ"
    case functionsDiffer = "functions_differ"

    /// The directives that the members of a cluster should agree on.
    package static let sharedDirectives =
        [
            "maxmemory-policy", "appendonly", "cluster-node-timeout", "cluster-require-full-coverage",
            "cluster-allow-reads-when-down", "min-replicas-to-write", "min-replicas-max-lag", "sync-replicas",
            "tls-cluster",
            "tls-replication", "tls-auth-clients", "notify-keyspace-events", "proto-max-bulk-len",
            "stampede-prefix",
        ] + laterSharedDirectives.map(\.name)

    /// Those that earlier versions leave out of their digest. At its default such a directive is left out too, so that they still agree.
    package static let laterSharedDirectives = [
        (name: "key-group", standard: ""), (name: "value-compression", standard: "no"),
        (name: "cluster-saved-writes-timeout", standard: "60000"),
    ]

    /// The conditions that show as different values of one INFO field.
    package static let comparisons: [(condition: HealthCondition, field: String, cause: String)] = [
        (.versionsDiffer, "coronet_version", "members differ in version"),
        (
            .settingsDiffer, "shared_settings_digest",
            "members differ in settings, which `coronet cluster check NODE` names"
        ),
    ]

    /// Ends every message that advises FORCE or TAKEOVER. A replica that has restarted may be empty, and its old primary would copy it.
    package static let forcedFailoverRisk = "the shard then keeps only what that replica has"

    /// Of a replica whose `master_link_down_since_seconds` is -1.
    package static func neverSynced(staysReplica: Bool) -> String {
        "has not synced since it started or became a replica, so it may lack keys"
            + (staysReplica ? " and does not take over by itself" : "")
    }

    /// `check` and `status` describe it themselves, with what the other members say, and for Redis members too.
    package var isState: Bool { [.loading, .clusterDown, .slotsUnserved, .primaryLinkDown].contains(self) }

    package var remedy: String {
        switch self {
        case .loading: "wait; INFO persistence shows the progress"
        case .clusterDown, .slotsUnserved:
            "start any missing primaries, which `coronet cluster check NODE` names; force a failover to a replica only if its primary is gone for good, because \(Self.forcedFailoverRisk)"
        case .primaryLinkDown: "unless a sync is under way, read master_link_last_error in INFO replication"
        case .saveFailed: "fix the cause that the log names, usually a full disk, and run BGSAVE"
        case .aofFailed:
            "fix the cause that the log names, usually a full disk; refused writes then resume by themselves, and only a failed rewrite needs BGREWRITEAOF"
        case .failoverWithheld:
            "start that primary again; send the replica CLUSTER FAILOVER FORCE only if the primary is gone for good, because \(Self.forcedFailoverRisk)"
        case .importMode: "let the import end, or run CONFIG SET import-mode no if you have set it"
        case .diskStalled: "check the disk and its mount; the node goes on by itself when the disk answers"
        case .nodesFileFailed:
            "fix the cause that the log names, usually a full disk; the node tries again by itself"
        case .diskLow: "free some space, or enlarge the disk"
        case .directoryUnusable: "restore the directory, its permissions or its mount"
        case .memoryFull: "raise maxmemory, delete keys, or choose an allkeys maxmemory-policy"
        case .keyGroupFull:
            "raise the group's max, delete some of its keys, or choose an allkeys maxmemory-policy"
        case .coreFull:
            "restart with a larger shard-reserve or more cores, or spread the keys over more hash tags"
        case .maxMemoryUnreachable:
            "restart with this maxmemory in the configuration and without shard-reserve, or with more cores"
        case .memoryOvercommitted: "lower maxmemory, or add memory"
        case .clientsFull: "raise maxclients, or find the clients that leak connections with CLIENT LIST"
        case .tooFewReplicas: "start or add replicas, or lower that setting"
        case .replicaLagging: "check the replica's load and its network"
        case .syncFailed: "fix that cause, which the log gives in full; the replica tries again by itself"
        case .nodeLoginFails: "set masteruser and masterauth to a login that all nodes accept"
        case .certificateExpiring: "install a new one, and send SIGHUP or set tls-cert-file again"
        case .certificateRefused:
            "install one from a CA that all nodes trust, for both serverAuth and clientAuth"
        case .restartWouldFail: "run `coronet node FILE --check-config` on its host, and fix what it reports"
        case .unsavedSettings:
            "apply the file's values with CONFIG SET or a restart, or keep the running ones with CONFIG REWRITE; the command line overrides the file"
        case .unsavedUsers:
            "run ACL LOAD to apply the ACL file, or ACL SAVE or CONFIG REWRITE to keep the running users"
        case .settingsDiffer: "set them alike with `coronet cluster config set NODE NAME VALUE`"
        case .versionsDiffer: "finish the upgrade with `coronet cluster restart NODE --command COMMAND`"
        case .usersDiffer: "run coronet cluster user set, or give all members the same ACL file or user lines"
        case .functionsDiffer: "run FUNCTION LOAD REPLACE on every primary"
        }
    }

    package func message(_ cause: String) -> String { "\(cause); \(remedy)" }
}

/// A condition that holds on one node. In INFO: `condition_disk_low:level=1,message=...`.
package struct HealthFinding: Equatable, Sendable {
    package static let fieldPrefix = "condition_"

    /// Text, since a newer node may report conditions that this program does not know.
    package let name: String
    /// Requests are refused now (level 2), not only after a failover or restart (level 1).
    package let isFailing: Bool
    /// The cause and the remedy. It has no secrets, paths or key names, since the metrics port shows it to anybody.
    package let message: String

    /// - Parameter remedy: for this cause, in place of the condition's own.
    package init(
        _ condition: HealthCondition, isFailing: Bool = false, _ cause: String, remedy: String? = nil
    ) {
        (name, self.isFailing) = (condition.rawValue, isFailing)
        message = remedy.map { "\(cause); \($0)" } ?? condition.message(cause)
    }

    private init?(field: String, value: String) {
        let parts = value.split(separator: ",", maxSplits: 1)
        guard field.hasPrefix(Self.fieldPrefix), parts.count == 2, parts[1].hasPrefix("message=") else {
            return nil
        }
        (name, isFailing) = (String(field.dropFirst(Self.fieldPrefix.count)), parts[0] == "level=2")
        message = String(parts[1].dropFirst("message=".count))
    }

    /// Those in the fields of INFO, the failing ones first.
    package static func all(in fields: [String: String]) -> [HealthFinding] {
        fields.compactMap { HealthFinding(field: $0.key, value: $0.value) }
            .sorted { ($0.isFailing ? 0 : 1, $0.name) < ($1.isFailing ? 0 : 1, $1.name) }
    }

    package var fieldValue: String { "level=\(isFailing ? 2 : 1),message=\(message)" }
    package var isState: Bool { HealthCondition(rawValue: name)?.isState == true }
}
