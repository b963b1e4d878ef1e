import ClusterAdmin
import Configuration
import Service
import Wire

/// What an import will do, and what stands in its way. Making one changes nothing.
package struct ImportPlan {
    enum Method: String { case replication, scan, memcached }

    /// So many keys of each shard are asked for their type.
    private static let sampledKeys = 1000
    private static let knownTypes: Set = ["string", "list", "set", "zset", "hash", "stream", "none"]

    let options: ImportOptions
    let target: Layout
    /// Nil for memcached.
    private(set) var source: Layout?
    private(set) var method = Method.memcached
    private(set) var keyCount = 0
    private var byteCount = 0
    private var warnings: [String] = []
    /// The import cannot begin with any of these.
    package private(set) var problems: [String] = []

    /// What every server of the source may evict.
    private var evictable = Layout.Evictable.allKeys

    /// Whether an eviction on the target may take a key that the source would have kept. The import then fails.
    var mustKeepAllKeys: Bool {
        !options.allowsEviction
            && (evictable == .noKeys || target.shards.contains { $0.evictable > evictable })
    }
    /// The part of `byteCount` that is known to be data, and no buffer or other database.
    private var dataBytes = 0
    static let evictionAdvice = "raise its maxmemory, or pass --allow-eviction if these keys are only a cache"

    var targetKeyCount: Int { target.sum { $0.keyCount(in: options.filledDatabase) } }
    var fits: Bool { byteCount <= roomBytes ?? .max }
    /// A target in import mode evicts and expires nothing, in any database. Whoever names a database may be importing another one too.
    var triesImportMode: Bool {
        method == .replication && target.isCoronet && (fits || !target.mayEvict) && !target.hasOtherDatabases
            && (target.isCluster || options.database == nil && options.targetDatabase == nil)
    }

    package init(_ options: ImportOptions) throws {
        self.options = options
        target = try LayoutReader(options.target).read()
        if !target.isCluster, target.shards[0].primary != options.target.address {
            problems.append(
                "\(options.target.address) is a replica; name its primary, or promote it with REPLICAOF NO ONE"
            )
        }
        if target.isCluster, options.filledDatabase != 0 {
            problems.append("a cluster is filled in database 0 only")
        }
        if options.isFromMemcached { try surveyMemcached() } else { try surveyShards() }
        checkRoom()
        for (side, layout) in [("source", source), ("target", target)] {
            guard let slot = layout?.openSlots.min() else { continue }
            warnings.append(
                "slot \(slot) of the \(side) is being moved, and the import cannot end before that has")
        }
    }

    /// An import in the other direction would pass the flush of the target on to the source.
    static func obstacle(toWriting target: Layout, _ reader: LayoutReader) -> String? {
        reader.followedServer(in: target).map {
            "another import, or a backup, is reading the target's \($0); let it end first"
        }
    }

    private mutating func surveyMemcached() throws {
        for server in options.source {
            let link = try MemcachedLink(to: server, timeoutSeconds: 5) {}
            let fields = try link.statistics()
            if try !link.evicts() { evictable = .noKeys }
            (keyCount, byteCount) = (
                keyCount + fields["curr_items", default: 0], byteCount + fields["bytes", default: 0]
            )
        }
        dataBytes = byteCount
        if !target.isCoronet { problems.append("only Coronet can keep the flags of memcached's items") }
        if targetKeyCount > 0 {
            warnings.append(
                "the target has keys already; a key that its clients have deleted, or that has expired there, comes back with memcached's value"
            )
        }
        if options.ttlSecondsMax == nil {
            warnings.append(
                "what clients change in memcached after it is copied stays stale until it expires; --max-ttl bounds that"
            )
        }
    }

    private mutating func surveyShards() throws {
        let reader = LayoutReader(options.source[0])
        let (layout, database) = (try reader.read(), options.database ?? 0)
        (source, method) = (layout, .replication)
        guard Set(layout.shards.map(\.runID)).isDisjoint(with: target.shards.map(\.runID)) else {
            throw ImportError("the source and the target are the same, or one is a replica of the other")
        }
        for shard in layout.shards {
            let (own, all) = (
                shard.keyCount(in: database), shard.databases.reduce(0) { $0 + shard.keyCount(in: $1) }
            )
            (keyCount, evictable) = (keyCount + own, min(evictable, shard.evictable))
            byteCount += Int(
                Double(max(0, shard.number("used_memory") - shard.number("used_memory_startup")))
                    * Double(own) / Double(max(1, all)))
            // Nothing tells the size of one database among several.
            if own == all { dataBytes += shard.number("used_memory_dataset") }
            for other in shard.databases where other != database {
                let text = "database \(other) has \(counted(shard.keyCount(in: other), "key"))"
                if options.database == nil {
                    problems.append(
                        "\(text), and the import copies only one; --database N copies one database and leaves out the others"
                    )
                } else {
                    warnings.append("\(text), and is left out")
                }
            }
            if method == .replication { try choose(for: shard, reader.client) }
            try checkTypes(on: shard, database: database)
            if method == .replication, shard.replicas.isEmpty {
                try warnOfHarm(to: shard, isCluster: layout.isCluster)
            }
        }
        try surveyTarget()
        if let obstacle = Self.obstacle(toWriting: target, LayoutReader(options.target)) {
            problems.append(obstacle)
        }
        if targetKeyCount > 0, !options.replaces {
            problems.append(
                "the target holds \(counted(targetKeyCount, "key")); --replace deletes them first")
        }
    }

    private mutating func surveyTarget() throws {
        if method == .replication {
            let pipe = try Pipe(toTarget: target.shards[0].primary, options)
            var refusal: String?
            let checks = [
                ["EXISTS", "key"], ["HLEN", "key"], ["HEXISTS", "key", "field"], ["MULTI"], ["EXEC"],
            ]
            for words in checks { pipe.add(words) }
            // The user need not have that key.
            try pipe.exchange(checks.count, {}) {
                if $0.text.contains("NOPERM"), $0.text.contains("to run") { refusal = refusal ?? $0.text }
            }
            problems +=
                refusal.map {
                    [
                        "the target's user needs MULTI, EXEC, EXISTS, HLEN and HEXISTS, to check for keys that expire meanwhile (\($0))"
                    ]
                } ?? []
        }
        // The two options have been exchanged, or the way back lacks one.
        if let database = options.database, database != 0, options.targetDatabase == nil, options.replaces,
            targetKeyCount > 0,
            keyCount == 0 || target.shards.contains(where: { $0.keyCount(in: database) > 0 })
        {
            problems.append(
                "--database \(database) names the source's database, so --replace would delete the target's database 0; "
                    + "name the one to fill with --target-database")
        }
    }

    /// What the import cannot keep from a primary that it reads from.
    private mutating func warnOfHarm(to shard: Layout.Shard, isCluster: Bool) throws {
        if !shard.isCoronet, shard.info["min_slaves_good_slaves"] != nil {
            warnings.append("\(shard.primary) will count the import as a replica for min-replicas-to-write")
        }
        guard !isCluster else { return }
        if !shard.isCoronet, options.follows {
            warnings.append(
                "\(shard.primary) has no replica; a FAILOVER there would wait for the import with writes paused, until FAILOVER ABORT"
            )
        }
        let pipe = try Pipe(to: shard.primary, of: options.source[0], timeoutSeconds: 10)
        guard try pipe.isWatchedBySentinel(shard, {}) else { return }
        pipe.add(["REPLCONF", "listening-port", "-1"])
        var isHidden = false
        try pipe.exchange(1, {}) { isHidden = $0.text == "OK" }
        if !isHidden {
            warnings.append(
                "Sentinel will list the import as a replica of \(shard.primary) until SENTINEL RESET")
        }
    }

    /// A PSYNC with a malformed offset passes the server's access control, and starts nothing.
    private mutating func choose(for shard: Layout.Shard, _ client: AdminClient) throws {
        defer { client.disconnect() }
        var refusal = "its version is below 7"
        if Int((shard.info["redis_version"] ?? "").prefix { $0 != "." }) ?? 0 >= 7 {
            let answers = [
                try client.request(["ROLE"], on: shard.primary),
                try client.request(["PSYNC", "?", "probe"], on: shard.primary),
            ]
            let errors = answers.compactMap { if case .error = $0 { $0.text } else { nil } }
            guard let error = errors.first(where: { !$0.contains("integer") && !Pipe.isPassing($0) }) else {
                return
            }
            refusal = error
        }
        method = .scan
        let text = "\(shard.primary) does not serve replicas to this user (\(refusal))"
        guard !options.follows else {
            return problems.append("\(text), and --follow needs PSYNC, REPLCONF and ROLE")
        }
        warnings.append(
            "\(text), so it is copied by SCAN and DUMP. That copy is of no single moment: a key that is written or deleted after it was read "
                + "stays as it was, and a key that is created meanwhile may be missing")
    }

    private mutating func checkTypes(on shard: Layout.Shard, database: Int) throws {
        let pipe = try Pipe(to: shard.primary, of: options.source[0], timeoutSeconds: 10)
        if database != 0 { try pipe.run(["SELECT", "\(database)"], nil) {} }
        var (keys, cursor, steps) = ([[UInt8]](), Optional("0"), 0)
        while let from = cursor, keys.count < Self.sampledKeys, steps < 10 {
            let page = try pipe.scan(from: from) {}
            (keys, cursor, steps) = (keys + page.keys, page.next, steps + 1)
        }
        for key in keys { pipe.add(["TYPE"], key) }
        var (left, examples) = (keys[...], [String: [UInt8]]())
        try pipe.exchange(keys.count, {}) { reply in
            let key = left.removeFirst()
            if case .status = reply, !Self.knownTypes.contains(reply.text) { examples[reply.text] = key }
        }
        for (type, key) in examples.sorted(by: { $0.key < $1.key }) {
            problems.append(
                "\(shard.primary) has keys of the type \(type), such as \(key.shown), which cannot be moved")
        }
    }

    /// Nil if a primary has no limit. Keys are taken to be spread evenly over the slots.
    private var roomBytes: Int? {
        guard target.shards.allSatisfy({ $0.number("maxmemory") > 0 }) else { return nil }
        return target.shards.map { shard in
            let used = options.isFromMemcached ? shard.number("used_memory") : 0
            return max(0, shard.number("maxmemory") - used) / shard.slots.joined().count * Slot.count
        }.min()
    }

    /// The size is the source's, and a target may store the same keys in half of it. So only more than that is refused, and nothing
    /// that the target may compress.
    private mutating func checkRoom() {
        let losesKeys = mustKeepAllKeys && target.mayEvict
        guard let roomBytes, byteCount > roomBytes else {
            guard losesKeys else { return }
            return warnings.append(
                "once the target is full, it evicts keys that the source would keep; if they are no cache, give it the source's maxmemory-policy"
            )
        }
        let compresses = target.shards.contains { $0.number("compression_enabled") == 1 }
        guard !losesKeys || dataBytes / 2 <= roomBytes || compresses else {
            return problems.append(
                "the keys do not fit, and the target would evict some that the source keeps; \(Self.evictionAdvice)"
            )
        }
        let evicts = target.shards.allSatisfy { $0.evictable != .noKeys }
        let outcome =
            losesKeys
            ? "the import will then fail; \(Self.evictionAdvice)"
            : evicts ? "the target will then evict some" : "the import will then stop"
        warnings.append("the keys will probably not fit, and \(outcome)")
    }

    package var lines: [String] {
        let from =
            source.map { counted($0.shards.count, "shard") }
            ?? counted(options.source.count, "memcached server")
        let room = roomBytes.map { "room for about \(FixedText.size($0))" } ?? "no maxmemory"
        var steps =
            options.replaces && targetKeyCount > 0
            ? ["Delete the target's \(counted(targetKeyCount, "key")) in database \(options.filledDatabase)"]
            : []
        switch method {
        case .memcached:
            steps.append(
                "Copy the keys that the target lacks"
                    + (options.ttlSecondsMax.map { ", with a TTL of at most \($0) s" }
                        ?? ", with a TTL of 30 to 60 minutes for those that have none"))
        case .scan: steps.append("Copy the function libraries, and the keys by SCAN and DUMP")
        case .replication:
            let replicas = source?.shards.count { !$0.replicas.isEmpty } ?? 0
            steps.append(
                "Copy the function libraries, and a snapshot of each shard (\(replicas) from a replica)")
        }
        if options.follows {
            steps.append("Apply the source's writes until Ctrl-C. Pub/Sub messages are not passed on")
        }
        return [
            "Source: \(from) with \(counted(keyCount, "key")), about \(FixedText.size(byteCount)).",
            "Target: \(counted(target.shards.count, "primary", "primaries")) with \(counted(targetKeyCount, "key")), and \(room).",
            "Plan:",
        ] + steps.enumerated().map { "  \($0 + 1). \($1)" } + warnings.map { "Warning: \($0)." }
            + problems.map { "Problem: \($0)." }
    }

    package var json: JSON {
        .members([
            ("event", .text("plan")), ("method", .text(method.rawValue)), ("keys", .integer(keyCount)),
            ("bytes", .integer(byteCount)),
            ("target_keys", .integer(targetKeyCount)), ("room_bytes", roomBytes.map(JSON.integer) ?? .null),
            ("fits", .flag(fits)), ("warnings", .texts(warnings)),
            ("problems", .texts(problems)),
        ])
    }
}
