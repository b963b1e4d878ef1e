import Backup
import Reactor
import Service
import Wire

/// `coronet cluster restore`: writes the keys of a backup to whichever primaries own their slots. Making one reads every file to its
/// end, and changes nothing.
package struct ClusterRestore {
    private let client: AdminClient
    private let directory: String
    private let manifest: BackupManifest
    private let shards: [ShardState]
    private let targets: KeyExport.Targets
    private let replaces: Bool
    /// A backup does not say whether its keys are only a cache, so the operator has to.
    private let allowsEviction: Bool
    /// Their code, by name.
    private var libraries: [String: [UInt8]] = [:]
    private var warnings: [String] = []
    private var summary = ""

    /// - Parameter progress: receives a line often while the files are checked, and whether it is the last.
    package init(
        from directory: String, to member: NodeAddress, replacing: Bool, allowingEviction: Bool,
        client: AdminClient,
        progress: (String, Bool) -> Void
    ) throws {
        (self.client, self.directory, replaces, allowsEviction) = (
            client, directory, replacing, allowingEviction
        )
        manifest = try BackupDirectory.manifest(in: directory)
        shards = try ShardState.all(in: ClusterSurvey(asking: member, client: client))
        targets = try Self.describe(shards, client: client)
        try requireEmptyUnlessReplacing()
        let check = try KeyExport(to: targets, send: nil)
        var differing: Set<String> = []
        for code in try run(check, verb: "Checking the files", progress: progress) {
            let name = Self.libraryName(of: code)
            if libraries[name] == nil { libraries[name] = code }
            if libraries[name] != code { differing.insert(name) }
        }
        warnings = differing.sorted().map {
            "the shards of the backup differ in function library \($0); the first one's is loaded"
        }
        try compareLibraries()
        for (shard, needed) in zip(shards, check.bytesByTarget) {
            guard let limit = shard.primary.state.number("maxmemory"), limit > 0, needed > limit else {
                continue
            }
            let text =
                "\(shard.primary.address) needs about \(FixedText.size(needed)) and has maxmemory \(FixedText.size(limit))"
            // The size is that of plain values.
            let compresses = shard.primary.state.info["compression_enabled"] == "1"
            guard allowsEviction || compresses || shard.primary.state.info["maxmemory_policy"] == "noeviction"
            else {
                throw AdminError(
                    "nothing was changed: \(text), so it would evict keys; \(Self.evictionAdvice)")
            }
            warnings.append(
                "\(text), so it will evict keys or refuse them\(compresses ? " unless they compress well" : "")"
            )
        }
        let age = max(0, SystemClock.wallNanos / 1_000_000_000 - max(0, manifest.createdSeconds))
        summary =
            "The backup is valid: \(counted(manifest.shards.count, "shard")), \(Self.duration(age)) old. "
            + "It has \(counted(check.keyCount, "key")), and \(check.expiredCount) more that have expired."
    }

    private static let evictionAdvice =
        "raise maxmemory, or pass --allow-eviction if these keys are only a cache"

    package var lines: [String] {
        let primaries = counted(shards.count, "primary", "primaries")
        var steps: [String] = []
        if !libraries.isEmpty {
            steps.append("Load \(counted(libraries.count, "function library", "function libraries"))")
        }
        if replaces {
            let count = shards.reduce(0) { $0 &+ $1.primary.state.keyCount }
            steps.append("Delete all data of the cluster (\(counted(count, "key")))")
        }
        steps.append("Write the keys to \(primaries)")
        return [summary, "Plan:"] + steps.enumerated().map { "  \($0 + 1). \($1)" }
            + warnings.map { "Warning: \($0)." }
    }

    /// Returns once the replicas that are in sync have the keys too.
    package func apply(timeoutSeconds: Int, say: (String) -> Void, progress: (String, Bool) -> Void) throws {
        // The check of the files and the question may have taken long.
        try requireUnchanged()
        try requireEmptyUnlessReplacing()
        let streams = try shards.map {
            try client.stream(to: $0.primary.address, silenceSeconds: timeoutSeconds)
        }
        // Before anything is deleted, since a node may refuse a library.
        for (name, code) in libraries.sorted(by: { $0.key < $1.key }) {
            for stream in streams { try load(library: name, code, over: stream) }
        }
        for stream in streams where replaces { try stream.run(["FLUSHALL", "SYNC"]) }
        // After this command a node treats the connection's writes as a copy, which waits for compression.
        for (stream, shard) in zip(streams, shards) where targets.takePieces {
            let slots = Set(shard.slots.joined())
            let names = (0..<1 << 20).lazy.map { Array("probe\($0)".utf8) }
            guard let key = names.first(where: { slots.contains(Int(Slot.of(key: $0.span.raw).rawValue)) })
            else { continue }
            try stream.run(["RESTORE.PIECE", String(decoding: key, as: UTF8.self), "PROBE"])
        }
        let evicted = try evictedKeys()
        let export = try KeyExport(to: targets) { commands, count, target in
            // One batch is under way while the next is made.
            try streams[target].awaitReplies()
            try streams[target].send(commands, expecting: count)
        }
        _ = try run(export, verb: "Restoring", progress: progress)
        for stream in streams { try stream.awaitReplies() }
        for shard in shards {
            for replica in shard.replicas where replica.state.isLinkUp {
                try client.catchUp(replica.address, with: shard.primary.address, seconds: timeoutSeconds)
            }
        }
        try requireUnchanged()
        if case let count = try evictedKeys() - evicted, count > 0 {
            let text = "the cluster has evicted \(counted(count, "key")) meanwhile"
            guard allowsEviction else { throw AdminError("\(text); \(Self.evictionAdvice)") }
            say("Warning: \(text); raise maxmemory to keep all.")
        }
        say("Restored \(counted(export.keyCount, "key")).")
    }

    private func load(library name: String, _ code: [UInt8], over stream: NodeStream) throws {
        let command = ["FUNCTION", "LOAD", "REPLACE"].map { Array($0.utf8) } + [code]
        guard var text = try stream.refusal(of: command) else { return }
        if text.hasPrefix("OOM") {
            // A full node refuses even a library that it has.
            guard try client.libraries(of: stream.address)?[name] != code else { return }
            text += " Raise maxmemory, or run FLUSHALL there first."
        }
        throw AdminError("\(stream.address): loading function library \(name) failed: \(text)")
    }

    /// Returns the libraries of all files.
    private func run(_ export: KeyExport, verb: String, progress: (String, Bool) -> Void) throws -> [[UInt8]]
    {
        let total = manifest.shards.reduce(0.0) { $0 + Double($1.bytes) }
        var (done, libraries) = (0, [[UInt8]]())
        func show(_ bytes: Int, isLast: Bool) {
            let percent = Int(min(100, Double(done + bytes) * 100 / max(1, total)))
            progress("\(verb): \(percent)%, \(counted(export.keyCount, "key"))", isLast)
        }
        for file in manifest.shards {
            libraries += try export.run(file, in: directory) { show($0, isLast: false) }
            done += file.bytes
        }
        show(0, isLast: true)
        return libraries
    }

    private static func describe(_ shards: [ShardState], client: AdminClient) throws -> KeyExport.Targets {
        var owners = [Int](repeating: 0, count: Slot.count)
        for (index, shard) in shards.enumerated() {
            for slot in shard.slots.joined() { owners[slot] = index }
        }
        // The owner of the probe's key runs it, and the others redirect it if they know the command.
        let takePieces = try shards.allSatisfy { shard in
            let reply = try client.request(["RESTORE.PIECE", "probe", "PROBE"], on: shard.primary.address)
                .text
            return !reply.hasPrefix("ERR unknown command") && !reply.hasPrefix("NOPERM")
        }
        return KeyExport.Targets(
            owners: owners, takePieces: takePieces,
            readFieldTTLs: shards.allSatisfy { $0.primary.state.info["coronet_version"] != nil })
    }

    private func requireEmptyUnlessReplacing() throws {
        for shard in shards where !replaces {
            let reply = try client.request(["DBSIZE"], on: shard.primary.address).text
            guard let count = NodeState.count(reply) else {
                throw AdminError("\(shard.primary.address): DBSIZE failed: \(reply)")
            }
            guard count == 0 else {
                throw AdminError(
                    "\(shard.primary.address) holds \(counted(count, "key")); --replace deletes all keys of the cluster first"
                )
            }
        }
    }

    private func compareLibraries() throws {
        for shard in shards where !replaces && !libraries.isEmpty {
            for (name, code) in try client.libraries(of: shard.primary.address) ?? [:]
            where libraries[name] ?? code != code {
                throw AdminError(
                    "\(shard.primary.address) has other code for function library \(name); --replace overwrites it"
                )
            }
        }
    }

    private func requireUnchanged() throws {
        for shard in shards {
            if let reason = shard.change(client: client) {
                throw AdminError("the cluster has changed during the restore: \(reason)")
            }
        }
    }

    private func evictedKeys() throws -> Int {
        try shards.reduce(0) { sum, shard in
            let fields = NodeState.fields(of: try client.run(["INFO", "stats"], on: shard.primary.address))
            return sum &+ (NodeState.count(fields["evicted_keys"]) ?? 0)
        }
    }

    /// From the first line, `#!lua name=mylib`.
    private static func libraryName(of code: [UInt8]) -> String {
        let line = String(decoding: code.prefix { $0 != UInt8(ascii: "\n") }, as: UTF8.self)
        let word = line.split(whereSeparator: \.isWhitespace).first { $0.lowercased().hasPrefix("name=") }
        return word.map { $0.dropFirst(5).filter { $0 != "\"" && $0 != "'" } } ?? line
    }

    private static func duration(_ seconds: Int64) -> String {
        let units: [(Int64, String)] = [(86400, "day"), (3600, "hour"), (60, "minute")]
        let (length, name) = units.first { seconds >= 2 * $0.0 } ?? (1, "second")
        return counted(Int(seconds / length), name)
    }
}
