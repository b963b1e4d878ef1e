import ClusterAdmin
import Glibc
import Wire

/// The cache during one session. It keeps one connection to each primary. Acknowledged invalidations get lost only if one breaks,
/// which leaves a `Gap`, or a primary is replaced, which is thrown. Either way the next session checks the markers.
final class Cache {
    private typealias Command = [[UInt8]]

    /// A pattern for SCAN, and which of the keys that it finds are meant.
    typealias KeySearch = (pattern: [UInt8], matches: (_ key: [UInt8]) -> Bool)

    private static let pipelineMax = 512
    /// How often a command follows a slot that is moving, 20 ms apart.
    private static let redirectsMax = 250

    private let client: AdminClient
    /// Names the database and the slot in the markers' keys.
    private let source: String
    private let database: Int
    /// At most one of each kind for each node.
    private(set) var gaps: [Gap] = []
    private(set) var primaries: Primaries
    /// For each hash slot of a cluster, an index into `primaries.all`.
    private var owners: [Int] = []
    private var markerKeys: [NodeAddress: [UInt8]] = [:]
    private var written: [NodeAddress: Marker] = [:]
    /// Whether a write of this session has got `REPLTIMEOUT`.
    private(set) var hasOutrunReplicas = false
    /// Called between round trips.
    var heartbeat: () throws -> Void = {}

    init(_ primaries: Primaries, client: AdminClient, database: Int, source: String) throws {
        (self.primaries, self.client, self.source) = (primaries, client, source)
        self.database = database
        index()
        for node in primaries.addresses { try select(on: node) }
    }

    private func select(on node: NodeAddress) throws {
        if database != 0 { try run([[Array("SELECT".utf8), Array(String(database).utf8)]], on: node) }
    }

    // MARK: Invalidating

    /// UNLINK also voids a lease on the key, so a value that is being loaded is not stored.
    func remove(_ keys: [[UInt8]]) throws {
        let unlink = Array("UNLINK".utf8)
        guard primaries.isCluster else {
            for node in primaries.addresses { try run(keys.map { [unlink, $0] }, on: node) }
            return
        }
        var rest = keys
        for attempt in 0..<Self.redirectsMax where !rest.isEmpty {
            if attempt > 1 { usleep(20_000) }
            if attempt > 0 { try refresh() }
            let shares = Dictionary(grouping: exchange(&rest, with: [])) {
                owners[Int(Slot.of(key: $0.span.raw).rawValue)]
            }
            for (owner, keys) in shares {
                let node = primaries.all[owner].address
                for (key, reply) in zip(keys, try send(keys.map { [unlink, $0] }, to: node)) {
                    if try !isDone(reply, of: [unlink, key], on: node) { rest.append(key) }
                }
            }
        }
        guard rest.isEmpty else {
            throw FollowError("the cluster keeps redirecting; do its nodes agree on the slots?")
        }
    }

    func invalidate(tags: [[UInt8]]) throws {
        // The cache stores no tag of another length.
        try invalidate(tags.filter { (1...1024).contains($0.count) }, by: "TAG.INVALIDATE")
    }

    private func invalidate(_ names: [[UInt8]], by command: String) throws {
        // After other names, this one would be the option SOFT.
        let (alone, others) = (
            names.filter { $0.span.raw.spells("soft") }, names.filter { !$0.span.raw.spells("soft") }
        )
        let groups =
            alone.map { [$0] }
            + stride(from: 0, to: others.count, by: 256).map { Array(others[$0...].prefix(256)) }
        // One at a time, since a cluster may take seconds over each.
        for group in groups { try invalidate(group: group, by: command) }
    }

    private func invalidate(group: [[UInt8]], by name: String) throws {
        let command = [Array(name.utf8)] + group
        var refusal: String?
        if !primaries.isCluster {
            for node in reachable {
                refusal = try send([command], to: node).first.flatMap(Self.error) ?? refusal
            }
        } else if gaps.allSatisfy({ $0.kind == .names }), let node = reachable.first {
            // Any node of a cluster passes tags on to the others.
            try heartbeat()
            do {
                refusal = try client.pipeline([command], on: node).first.flatMap(Self.error)
            } catch {
                refusal = "\(error)"
                try select(on: node)
            }
            if try refusal.map({ try isFailure($0, of: command, on: node, isSpread: true) }) != true {
                return
            }
        }
        if refusal?.hasPrefix("NOPERM") == true {
            // One name has failed the whole command.
            if group.count > 1 { for tag in group { try invalidate(group: [tag], by: name) } }
        } else if primaries.isCluster {
            // The cluster would wait for the missing shard each time.
            let words = ["TAG.APPLY", "HARD", name == "TAG.INVALIDATE" ? "TAGS" : "PREFIXES", ""]
            for node in reachable { try run([words.map { Array($0.utf8) } + group], on: node) }
            if gaps.contains(where: { $0.kind == .node }) { gaps.removeAll { $0.kind == .tagSpread } }
        }
    }

    /// Invalidates everything that the rules cover.
    /// - Parameter meanwhile: runs between the pages of a scan, and may invalidate names.
    func sweep(tags tagRules: [Rule], keys searches: [KeySearch], meanwhile: () throws -> Void) throws {
        try invalidate(tags: tagRules.filter(\.columns.isEmpty).map(\.prefix))
        try invalidate(tagRules.filter { !$0.columns.isEmpty }.map(\.prefix), by: "TAG.INVALIDATEPREFIX")
        let matchers = Dictionary(grouping: searches, by: \.pattern).mapValues { $0.map(\.matches) }
        guard !matchers.isEmpty else { return }
        var scanned: Primaries
        // A slot that moves during the scan may take keys from an unscanned node to a scanned one.
        repeat {
            scanned = primaries
            for node in scanned.addresses {
                // First, since a key that is being loaded is not there to be found.
                try run([[Array("LEASE.VOID".utf8)]], on: node)
                for (pattern, some) in matchers {
                    try removeKeys(matching: pattern, some, on: node, meanwhile)
                }
            }
            // MIGRATE moves keys before their slot changes its owner. What the sources still had is gone by now.
            for node in scanned.addresses where try isImporting(node) {
                for (pattern, some) in matchers {
                    try removeKeys(matching: pattern, some, on: node, meanwhile)
                }
            }
            try refresh()
        } while scanned != primaries
    }

    private func isImporting(_ node: NodeAddress) throws -> Bool {
        guard primaries.isCluster else { return false }
        guard case .bulk(let text)? = try run([[Array("CLUSTER".utf8), Array("NODES".utf8)]], on: node).first
        else { return try unreadable("CLUSTER NODES", on: node) }
        return try ClusterNodes(parsing: text).myself.isImporting
    }

    private func removeKeys(
        matching pattern: [UInt8], _ matchers: [([UInt8]) -> Bool], on node: NodeAddress,
        _ meanwhile: () throws -> Void
    )
        throws
    {
        var cursor = Array("0".utf8)
        repeat {
            let scan = [
                Array("SCAN".utf8), cursor, Array("MATCH".utf8), pattern, Array("COUNT".utf8),
                Array("1000".utf8),
            ]
            guard case .array(let page)? = try run([scan], on: node).first, page.count == 2,
                case .bulk(let next) = page[0], case .array(let keys) = page[1]
            else {
                try unreadable("SCAN", on: node)
                return
            }
            try remove(
                keys.compactMap {
                    if case .bulk(let key) = $0, !key.starts(with: Marker.keyPrefix.utf8),
                        matchers.contains(where: { $0(key) })
                    {
                        key
                    } else {
                        nil
                    }
                })
            cursor = next
            try meanwhile()
        } while cursor != Array("0".utf8)
    }

    /// Returns false if a gap explains it.
    @discardableResult
    private func unreadable(_ command: String, on node: NodeAddress) throws -> Bool {
        guard gaps.contains(where: { $0.node == node }) else {
            throw FollowError("\(node): cannot read the reply to \(command)")
        }
        return false
    }

    // MARK: Markers

    /// One for each primary that answers; nil where there is none.
    func markers() throws -> [Marker?] {
        try markerKeys.flatMap { node, key in
            try run([[Array("GET".utf8), key]], on: node).map(Marker.init)
        }
    }

    func removeMarkers() throws { try remove(Array(markerKeys.values)) }

    /// Records that every shard has applied everything before the marker's position. Returns false if one has no memory for
    /// that, which costs a sweep in the next session. After a gap it only checks the markers.
    func write(_ marker: Marker) throws -> Bool {
        try refresh()
        var isStored = true
        for (node, key) in markerKeys {
            let get = [Array("GET".utf8), key]
            guard let reply = try send([get], to: node).first, Self.error(reply) == nil else { continue }
            // A missing marker was evicted or flushed. An older one came back with older data.
            let found = Marker(reply)
            if let found, let last = written[node], found != last {
                throw FollowError("\(node) has gone back to older data")
            }
            if found == marker || !gaps.isEmpty { continue }
            let set = [Array("SET".utf8), key, Array(marker.text.utf8)]
            guard let reply = try send([set], to: node).first else { continue }
            if Self.error(reply)?.hasPrefix("OOM") == true {
                isStored = false
            } else if Self.error(reply) == nil {
                written[node] = marker
            }
        }
        return isStored
    }

    // MARK: Routing

    /// Follows slots that have moved.
    private func refresh() throws {
        guard primaries.isCluster, let node = reachable.randomElement() else { return }
        let current: Primaries
        do { current = try Primaries.cluster(seenBy: node, client) } catch {
            return try setAside(node, "\(error)")
        }
        guard !current.nodeIDs.isDisjoint(with: primaries.nodeIDs) else {
            return try setAside(node, "\(node): \(KnownCluster.refusal)")
        }
        guard current != primaries else { return }
        if let gone = primaries.addresses.subtracting(current.addresses).first {
            throw FollowError("\(gone) is no longer a primary")
        }
        primaries = current
        index()
    }

    private func index() {
        client.expect(primaries.nodeIDs, at: primaries.addresses)
        owners = Array(repeating: 0, count: Slot.count)
        written = [:]
        for (index, primary) in primaries.all.enumerated() {
            for range in primary.slots {
                owners.replaceSubrange(range, with: repeatElement(index, count: range.count))
            }
            markerKeys[primary.address] = Marker.key(source: source, in: primary.slots)
        }
    }

    /// False if the command must be routed again.
    private func isDone(_ reply: Reply, of command: Command, on node: NodeAddress) throws -> Bool {
        guard isMoving(reply) else { return true }
        guard let error = Self.error(reply), error.hasPrefix("ASK "),
            let target = NodeAddress(redirection: error, by: node.host)
        else { return false }
        return try !send([[Array("ASKING".utf8)], command], to: target).contains(where: isMoving)
    }

    /// Whether the reply says that the key's slot is moving or has moved.
    private func isMoving(_ reply: Reply) -> Bool {
        Self.error(reply).map(isRedirect) == true
    }

    private func isRedirect(_ error: String) -> Bool {
        primaries.isCluster && ["MOVED ", "ASK ", "TRYAGAIN"].contains(where: error.hasPrefix)
    }

    /// A redirect is thrown.
    @discardableResult
    private func run(_ commands: [Command], on node: NodeAddress) throws -> [Reply] {
        let replies = try send(commands, to: node)
        for (command, reply) in zip(commands, replies) {
            if let error = Self.error(reply), isRedirect(error) {
                throw Self.failure(error, command, on: node)
            }
        }
        return replies
    }

    /// Every failure leaves a gap. Returns no replies if the node has been set aside.
    private func send(_ commands: [Command], to node: NodeAddress) throws -> [Reply] {
        var replies: [Reply] = []
        for start in stride(from: 0, to: commands.count, by: Self.pipelineMax) where !isSetAside(node) {
            try heartbeat()
            let part = Array(commands[start...].prefix(Self.pipelineMax))
            var answers: [Reply] = []
            do { answers = try client.pipeline(part, on: node) } catch { try setAside(node, "\(error)") }
            for (command, reply) in zip(part, answers) {
                let hasFailed = try Self.error(reply).map { try isFailure($0, of: command, on: node) }
                replies.append(hasFailed == false ? .integer(0) : reply)
            }
        }
        return isSetAside(node) ? [] : replies
    }

    // MARK: Gaps

    private var reachable: [NodeAddress] { primaries.all.map(\.address).filter { !isSetAside($0) } }

    private func isSetAside(_ node: NodeAddress) -> Bool {
        gaps.contains { $0.kind == .node && $0.node == node }
    }

    /// Whether the error means that the command has not run. Records the gap that it leaves.
    private func isFailure(_ error: String, of command: Command, on node: NodeAddress, isSpread: Bool = false)
        throws -> Bool
    {
        let reason = Self.failure(error, command, on: node).description
        let name = String(decoding: command[0], as: UTF8.self)
        if error.hasPrefix("REPLTIMEOUT") {
            // The primary has applied the write. If a failover loses it, the marker is lost with it.
            hasOutrunReplicas = true
            return false
        } else if error.hasPrefix("NOPERM") {
            // Without the others, nothing can be followed.
            guard name == "UNLINK" || name == "SCAN" || name.hasPrefix("TAG.") || name == "LEASE.VOID" else {
                throw FollowError(reason)
            }
            note(Gap(kind: .names, node: node, reason: reason, probe: command))
        } else if isSpread {
            note(Gap(kind: .tagSpread, node: node, reason: reason, probe: command))
        } else if !isRedirect(error), !(name == "SET" && error.hasPrefix("OOM")) {
            try setAside(node, reason)
        }
        return true
    }

    /// Throws if no node is left.
    private func setAside(_ node: NodeAddress, _ reason: String) throws {
        let key = (markerKeys[node] ?? Array(Marker.keyPrefix.utf8)) + ":probe".utf8
        note(Gap(kind: .node, node: node, reason: reason, probe: [Array("UNLINK".utf8), key]))
        if reachable.isEmpty { throw FollowError(reason) }
    }

    private func note(_ gap: Gap) {
        if !gaps.contains(where: { $0.kind == gap.kind && $0.node == gap.node }) { gaps.append(gap) }
    }

    private static func error(_ reply: Reply) -> String? {
        if case .error(let text) = reply { String(decoding: text, as: UTF8.self) } else { nil }
    }

    private static func failure(_ error: String, _ command: Command, on node: NodeAddress) -> FollowError {
        FollowError("\(node): \(String(decoding: command[0], as: UTF8.self)) failed: \(error)")
    }
}
