import Keyspace
import Access
import CommandSpecs
import Configuration
import Hooks
import Service

/// Which conditions hold on a node: a pure function of its report.
struct NodeHealth {
    /// A limit is near from this share of it on.
    private static let nearPercent = 90
    /// A full node dips below `maxmemory` whenever clients give up buffers, so a refused write counts for this long.
    private static let refusalMillis: UInt64 = 60_000
    private static let lagMillisMax = 1000
    /// Room for `nodes.conf` or an AOF manifest.
    private static let smallFileBytes = 64 << 10

    let report: NodeReport

    private var settings: Settings { report.settings }
    private var probe: FileProbe { report.facts.probe }
    private var isPrimary: Bool { report.features.primaryLink == nil }

    var findings: [HealthFinding] { HealthCondition.allCases.compactMap(finding) }

    /// Equal on nodes that agree on `HealthCondition.sharedDirectives`. FNV-1a, since it must be the same in every process.
    var sharedSettingsDigest: UInt32 {
        let values = HealthCondition.sharedDirectives.compactMap { name in
            let value = report.facts.store?[name] ?? ""
            return HealthCondition.laterSharedDirectives.contains { $0 == (name, value) } ? nil : value
        }
        return values.joined(separator: "\n").utf8.reduce(0x811C_9DC5) { ($0 ^ UInt32($1)) &* 0x100_0193 }
    }

    private func finding(_ condition: HealthCondition) -> HealthFinding? {
        report.cores.first?.cluster?.finding(condition)
            ?? test(condition).map { HealthFinding(condition, isFailing: $0.isFailing, $0.cause) }
    }

    private typealias Outcome = (isFailing: Bool, cause: String)?

    private func test(_ condition: HealthCondition) -> Outcome {
        switch condition {
        case .loading: report.cores.contains(where: \.isLoading) ? (true, "it is loading its data") : nil
        case .clusterDown, .slotsUnserved, .failoverWithheld: nil
        case .primaryLinkDown: linkFailure
        case .importMode:
            report.cores.contains(where: \.isImporting)
                ? (false, "it is in import mode, so it neither expires nor evicts keys") : nil
        case .saveFailed: saveFailure
        case .aofFailed: aofFailure
        case .diskStalled: diskStall
        case .diskLow: diskShortage
        case .nodesFileFailed:
            report.features.cannotSaveNodesFile
                ? (false, "it cannot save nodes.conf, so it cannot vote or take over, and may be failed over")
                : nil
        case .directoryUnusable:
            writesFiles
                ? probe.directoryRefusal.map { (false, "it cannot create files in dir (\($0))") } : nil
        case .memoryFull: memoryShortage
        case .keyGroupFull: groupShortage
        case .coreFull: addressSpaceShortage
        case .maxMemoryUnreachable: unreachableLimit
        case .memoryOvercommitted: overcommitment
        case .clientsFull: clientShortage
        case .tooFewReplicas: replicaShortage
        case .replicaLagging: lag
        case .syncFailed: report.features.replication["last_sync_failure"].map { (false, $0) }
        case .nodeLoginFails: loginFailure
        case .certificateExpiring: certificateEnd
        case .certificateRefused: report.facts.tls?.refusalByNodes.map { (false, $0) }
        case .restartWouldFail: probe.brokenFile.map { (false, "it would not start again, because \($0)") }
        case .unsavedSettings: unsavedSettings
        case .unsavedUsers:
            probe.haveUsersChanged ? (false, "a restart would change its users or passwords") : nil
        case .settingsDiffer, .versionsDiffer, .usersDiffer, .functionsDiffer: nil
        }
    }

    // MARK: Disk

    private var persists: Bool {
        settings.log.isOn || !settings.savePoints.isEmpty && !settings.snapshotFile.isEmpty
    }
    private var writesFiles: Bool { persists || settings.cluster.isOn }

    private var saveFailure: Outcome {
        guard report.features.persistence["rdb_last_bgsave_status"] == "err" else { return nil }
        let refuses = settings.stopsWritesAfterFailedSave && !settings.savePoints.isEmpty
        return (refuses, "its last snapshot failed" + (refuses ? ", so it refuses writes with MISCONF" : ""))
    }

    private var aofFailure: Outcome {
        if report.features.persistence["aof_last_write_status"] == "err" {
            return (true, "it cannot write its AOF, so it refuses writes with MISCONF")
        }
        let hasFailed = settings.log.isOn && report.features.persistence["aof_last_bgrewrite_status"] == "err"
        return hasFailed ? (false, "its last AOF rewrite failed") : nil
    }

    private var diskStall: Outcome {
        let stalls = report.features.diskStalls
        guard let seconds = stalls.map(\.seconds).max() else { return nil }
        let holdsWrites = report.cores.contains(where: \.isCongested) || stalls.contains(where: \.holdsWrites)
        let tasks = stalls.map(\.task).joined(separator: " and to ")
        return (
            holdsWrites,
            "it has waited \(seconds) s for its disk to \(tasks)" + (holdsWrites ? ", so writes wait" : "")
        )
    }

    private var diskShortage: Outcome {
        let needed = Self.smallFileBytes + (persists ? report.sum(\.usedBytes) : 0)
        guard writesFiles, let free = probe.freeBytes, free < needed else { return nil }
        return (
            false,
            "its disk has \(FixedText.size(free)) free, and its next files may need \(FixedText.size(needed))"
        )
    }

    // MARK: Memory and clients

    private static func isNear(_ used: Int, _ limit: Int) -> Bool {
        limit > 0 && Int128(used) * 100 >= Int128(limit) * Int128(nearPercent)
    }

    private var memoryShortage: Outcome {
        let (used, limit) = (report.usedBytes, Int(clamping: settings.maxMemoryBytes))
        let policy = settings.maxMemoryPolicy.rawValue
        let canEvict =
            policy.hasPrefix("allkeys")
            || policy.hasPrefix("volatile") && report.databases.contains { $0.expiring > 0 }
        let hasRefused = report.cores.contains { $0.lackedRoomMillisAgo ?? .max < Self.refusalMillis }
        guard !canEvict || hasRefused, Self.isNear(used, limit) else { return nil }
        let cause =
            "it uses \(FixedText.size(used)) of maxmemory \(FixedText.size(limit)) and can evict nothing"
        let refuses = isPrimary && (used >= limit || hasRefused)
        return (refuses, cause + (refuses ? ", so it refuses writes with OOM" : ""))
    }

    private var groupShortage: Outcome {
        guard let (name, used, limit) = report.features.fullestKeyGroup(), Self.isNear(used, limit) else {
            return nil
        }
        let cause =
            "its key group \(name) uses \(FixedText.size(used)) of its max of \(FixedText.size(limit)) and can evict nothing"
        let refuses = isPrimary && used > limit
        return (refuses, cause + (refuses ? ", so it refuses the group's writes with OOM" : ""))
    }

    private var addressSpaceShortage: Outcome {
        let spaces = report.cores.map(\.addressSpace)
        guard
            let space = spaces.first(where: \.isFull)
                ?? spaces.first(where: { $0.limit - $0.free > Thresholds($0.limit).wellFilledShard })
        else { return nil }
        let cause =
            "a core uses \(FixedText.size(space.limit - space.free)) of its shard-reserve of \(FixedText.size(space.limit))"
        return (space.isFull, cause + (space.isFull ? ", and has refused a write with OOM" : ""))
    }

    private var unreachableLimit: Outcome {
        let most = Thresholds(report.sum(\.addressSpace.limit)).fullShard
        guard most > 0, settings.maxMemoryBytes > most else { return nil }
        return (
            false, "maxmemory is above the \(FixedText.size(most)) that shard-reserve lets its cores hold"
        )
    }

    private var overcommitment: Outcome {
        let limit = min(report.facts.machineBytes, Int(clamping: probe.memoryLimitBytes ?? .max))
        let available = "the \(FixedText.size(limit)) that its machine or container has"
        if Self.isNear(report.facts.residentBytes, limit) {
            return (false, "it takes \(FixedText.size(report.facts.residentBytes)) of \(available)")
        }
        return limit > 0 && settings.maxMemoryBytes > limit ? (false, "maxmemory is above \(available)") : nil
    }

    private var clientShortage: Outcome {
        let (count, limit) = (report.sum(\.clients), Int(settings.maxClients))
        return Self.isNear(count, limit)
            ? (count >= limit, "it has \(count) connections, and maxclients is \(limit)") : nil
    }

    // MARK: Replication

    /// The parts of each line `slave0:ip=...,port=...`.
    private var replicas: [[Substring: Substring]] {
        report.features.replication.lines.filter { $0.name.hasPrefix("slave") && $0.value.hasPrefix("ip=") }
            .map { line in
                let pairs = line.value.split(separator: ",").map { $0.split(separator: "=", maxSplits: 1) }
                return Dictionary(pairs.filter { $0.count == 2 }.map { ($0[0], $0[1]) }) { $1 }
            }
    }

    private var linkFailure: Outcome {
        guard !isPrimary, report.features.primaryLink != .up else { return nil }
        let fields = report.features.replication
        var cause = "it is not in sync with its primary"
        // Only the code, since the error may name a path or quote the peer.
        let words = (fields["master_link_last_error"] ?? "").split { !$0.isLetter }
        if report.features.primaryLink != .syncing,
            let code = ["WRONGPASS", "NOAUTH", "NOPERM"].first(where: { words.contains($0[...]) })
        {
            cause += ", which refuses its masteruser and masterauth with \(code)"
        }
        if fields["master_sync_catching_up"] == "1" { cause += ": it is still catching up" }
        if fields["master_link_down_since_seconds"] == "-1" {
            let staysReplica = settings.cluster.isOn && settings.cluster.replicaValidityFactor != 0
            cause += "; it \(HealthCondition.neverSynced(staysReplica: staysReplica))"
        }
        return (!settings.replication.servesStaleData, cause)
    }

    private var replicaShortage: Outcome {
        // A member without slots gets no writes.
        guard isPrimary, report.cores.first?.cluster?.nodes[0].slots.count != 0 else { return nil }
        let wanted = settings.replication
        if let good = report.features.replication["min_slaves_good_slaves"].flatMap({ Int($0) }),
            good < wanted.replicasMin
        {
            return (
                true,
                "min-replicas-to-write is \(wanted.replicasMin) and it has \(good), so it refuses writes with NOREPLICAS"
            )
        }
        let online = replicas.count { $0["state"] == "online" || $0["state"] == "catch_up" }
        guard online < wanted.syncReplicas else { return nil }
        return (
            true,
            "sync-replicas is \(wanted.syncReplicas) and it has \(online), so writes end with REPLTIMEOUT"
        )
    }

    private var lag: Outcome {
        // One without a port, such as an import, can take over from nobody.
        let candidates = replicas.filter { Int($0["port"] ?? "") ?? 0 > 0 }
        let lags = candidates.filter { $0["state"] == "online" || $0["state"] == "catch_up" }.map {
            (replica: $0, millis: Int($0["lag_ms"] ?? "") ?? 0)
        }
        guard let (replica, millis) = lags.max(by: { $0.millis < $1.millis }), millis > Self.lagMillisMax
        else { return nil }
        let address = "\(replica["ip"]?.prefix(255) ?? ""):\(replica["port"] ?? "")"
        return (false, "its replica \(address) is \(millis / 1000) s behind, which a failover would lose")
    }

    /// Any node may become a replica of any other, so they need the same users, and its own stand for theirs.
    private var loginFailure: Outcome {
        let hasPeers = !isPrimary || !replicas.isEmpty || report.cores.first?.cluster?.nodes.count ?? 0 > 1
        guard hasPeers, let users = report.facts.store?.users else { return nil }
        let login = settings.replication
        let user =
            login.password.isEmpty
            ? users.anonymousUser
            : users.authenticate(
                name: Array((login.user.isEmpty ? "default" : login.user).utf8),
                password: Array(login.password.utf8))
        if let user, user.mayRun(CommandID.psync), user.mayRun(CommandID.replconf) { return nil }
        let fault =
            user == nil
            ? "its masteruser and masterauth match none of its own users"
            : "its masteruser may not run PSYNC and REPLCONF"
        return (false, "\(fault), so new replication links will fail")
    }

    // MARK: Files

    private var certificateEnd: Outcome {
        let now = Int(report.facts.nowMicros / 1_000_000)
        // Certificates that live for a day and are renewed by a program are not always about to expire.
        let due = (report.facts.tls?.validities ?? []).filter {
            $0.upperBound - now < min(30 * 86_400, $0.count / 4) || $0.upperBound <= now
        }
        guard let left = due.map({ $0.upperBound - now }).min() else { return nil }
        let time = left >= 2 * 86_400 ? "\(left / 86_400) days" : "\(left / 3600) h"
        return (
            left <= 0,
            "its certificate, or that of its CA, " + (left <= 0 ? "has expired" : "expires in \(time)")
        )
    }

    private var unsavedSettings: Outcome {
        guard let store = report.facts.store, store.file != nil, let next = probe.next else { return nil }
        let names = store.directivesThatDiffer(inNextStart: next)
        guard !names.isEmpty else { return nil }
        let more = names.count > 8 ? " and \(names.count - 8) more" : ""
        return (false, "a restart would change \(names.prefix(8).joined(separator: ", "))\(more)")
    }
}

extension InfoText {
    mutating func writeHealth() {
        let health = NodeHealth(report: report)
        let findings = health.findings
        field("health_level", findings.map { $0.isFailing ? 2 : 1 }.max() ?? 0)
        field("shared_settings_digest", health.sharedSettingsDigest)
        for finding in findings { field(HealthFinding.fieldPrefix + finding.name, finding.fieldValue) }
    }
}
