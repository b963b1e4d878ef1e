import Admin
import Backup
import ClusterAdmin
import Configuration
import Durability
import Glibc
import Wire

/// `--verify`: compares the keys of both sides, by their values and deadlines.
package final class Verifier {
    /// A key on one side.
    private struct Value {
        /// Nil if the key is missing.
        var payload: [UInt8]?
        /// In milliseconds since 1970; nil for none.
        var deadline: Int64?
    }

    /// Keys in a sample of each side.
    private static let sampleKeys = 10_000
    /// The two sides are not read at one moment, nor by one clock.
    private static let toleranceMillis: Int64 = 2000
    private static let examplesMax = 20

    private let options: ImportOptions
    private let checksAll: Bool
    private let report: (ImportEvent) -> Void
    private let target: Layout
    private let scratch: KeyExport
    private var pipes: [NodeAddress: Pipe] = [:]
    private var (comparedCount, differentCount) = (0, 0)
    private var examples: [String] = []

    package init(
        _ options: ImportOptions, _ extent: ImportOptions.Verification,
        report: @escaping (ImportEvent) -> Void
    ) throws {
        (self.options, checksAll, self.report) = (options, extent == .all, report)
        target = try LayoutReader(options.target).read()
        scratch = try KeyExport(
            to: KeyExport.Targets(owners: [0], takePieces: false, readFieldTTLs: true), send: nil)
    }

    /// Returns whether no difference was found.
    package func run() throws -> Bool {
        if options.isFromMemcached {
            for server in options.source { try compare(memcached: server) }
        } else {
            try compareShards()
        }
        let verdict =
            "Verified \(counted(comparedCount, "key")): "
            + (differentCount == 0 ? "no differences." : "\(counted(differentCount, "difference")).")
        report(
            ImportEvent(
                "verified", (examples.map { "Difference: \($0)." } + [verdict]).joined(separator: "\n"),
                [
                    ("keys", .integer(comparedCount)), ("differences", .integer(differentCount)),
                    ("examples", .texts(examples)),
                ]))
        return differentCount == 0
    }

    private func note(_ differences: [String], among count: Int) {
        (comparedCount, differentCount) = (comparedCount + count, differentCount + differences.count)
        examples += differences.prefix(Self.examplesMax - examples.count)
        report(
            ImportEvent(
                "progress", "Verifying: \(counted(comparedCount, "key"))",
                [("verified", .integer(comparedCount))]))
    }

    private func pipe(to node: NodeAddress, isSource: Bool) throws -> Pipe {
        if let known = pipes[node] { return known }
        let pipe = try Pipe(
            to: node, of: isSource ? options.source[0] : options.target,
            timeoutSeconds: options.timeoutSeconds)
        if let database = isSource ? options.database : options.targetDatabase, database != 0 {
            try pipe.run(["SELECT", "\(database)"], nil) {}
        }
        pipes[node] = pipe
        return pipe
    }

    /// Sends commands for each key to its owner, and shows their replies to `body`.
    private func ask(
        _ layout: Layout, isSource: Bool, about keys: [[UInt8]], _ commands: [[String]],
        _ body: ([UInt8], [Reply]) throws -> Void
    ) throws {
        func ask(about own: ArraySlice<[UInt8]>, on node: NodeAddress, _ pipe: Pipe) throws {
            for key in own {
                for words in commands {
                    pipe.output.array(words.count + 1)
                    pipe.output.bulk(words[0])
                    pipe.output.bulk(key.span.raw)
                    for word in words.dropFirst() { pipe.output.bulk(word) }
                }
            }
            var (left, replies) = (own[...], [Reply]())
            try pipe.exchange(own.count * commands.count, {}) { reply in
                if case .error = reply {
                    throw ImportError("\(node) refused \(commands[replies.count][0]): \(reply.text)")
                }
                replies.append(reply)
                if replies.count == commands.count {
                    try body(left.removeFirst(), exchange(&replies, with: []))
                }
            }
        }
        for (owner, own) in Dictionary(grouping: keys, by: { layout.owners[$0.slot] }) {
            let node = layout.shards[owner].primary
            let pipe = try pipe(to: node, isSource: isSource)
            if commands.contains(["DUMP"]) {
                try pipe.inGroups(own, {}) { try ask(about: $0, on: node, pipe) }
            } else {
                try ask(about: own[...], on: node, pipe)
            }
        }
    }

    // MARK: Redis, Valkey and Coronet

    /// SCAN goes by hash, so its first pages are a fair sample.
    private func compareShards() throws {
        let source = try LayoutReader(options.source[0]).read()
        try compareFunctions(with: source)
        for (layout, isSource) in [(source, true), (target, false)] {
            for shard in layout.shards {
                var (cursor, left) = (
                    Optional("0"), checksAll ? Int.max : Self.sampleKeys / layout.shards.count
                )
                while let from = cursor, left > 0 {
                    var (keys, next) = try pipe(to: shard.primary, isSource: isSource).scan(from: from) {}
                    (cursor, left) = (next, left - keys.count)
                    // Of the target's keys, only those that the source lacks are still to be compared.
                    if !isSource {
                        try ask(source, isSource: true, about: exchange(&keys, with: []), [["EXISTS"]]) {
                            if $1 == [.integer(0)] { keys.append($0) }
                        }
                    }
                    for start in stride(from: 0, to: keys.count, by: 64) {
                        try compare(Array(keys[start...].prefix(64)), with: source)
                    }
                }
            }
        }
    }

    /// Every primary of the target needs all libraries. It may have more of its own.
    private func compareFunctions(with source: Layout) throws {
        let (theirs, ours) = (options.source[0].makeClient(), options.target.makeClient())
        var libraries: [String: [UInt8]] = [:]
        for shard in source.shards {
            libraries.merge(try theirs.libraries(of: shard.primary) ?? [:]) { first, _ in first }
        }
        for shard in target.shards where !libraries.isEmpty {
            let present = try ours.libraries(of: shard.primary) ?? [:]
            let differences = libraries.filter { present[$0.key] != $0.value }.map {
                "the function library \($0.key) \(present[$0.key] == nil ? "is missing" : "has other code") on \(shard.primary)"
            }
            note(differences.sorted(), among: 0)
        }
    }

    /// A key that differs is read again, since it may have expired or been written between the two reads.
    private func compare(_ keys: [[UInt8]], with source: Layout) throws {
        var differences: [[UInt8]: String] = [:]
        for attempt in 0..<(differentCount < Self.examplesMax ? 3 : 1)
        where attempt == 0 || !differences.isEmpty {
            if attempt > 0 { usleep(100_000) }
            let asked = attempt == 0 ? keys : Array(differences.keys)
            let (theirs, ours) = (
                try values(of: asked, on: source, isSource: true),
                try values(of: asked, on: target, isSource: false)
            )
            for key in asked {
                differences[key] = try difference(theirs[key] ?? Value(), ours[key] ?? Value())
            }
        }
        note(differences.map { "\($0.shown) \($1)" }.sorted(), among: keys.count)
    }

    private func values(of keys: [[UInt8]], on layout: Layout, isSource: Bool) throws -> [[UInt8]: Value] {
        var values: [[UInt8]: Value] = [:]
        let now = KeyExport.nowMillis
        try ask(layout, isSource: isSource, about: keys, [["PTTL"], ["DUMP"]]) { key, replies in
            values[key] = Value(
                payload: replies[1].bytes,
                deadline: Int64(replies[0].text).flatMap { $0 < 0 ? nil : now + $0 })
        }
        return values
    }

    private func difference(_ theirs: Value, _ ours: Value) throws -> String? {
        guard let wanted = theirs.payload else { return ours.payload == nil ? nil : "is only on the target" }
        guard let found = ours.payload else { return "is missing on the target" }
        if wanted != found, try digest(of: wanted) != digest(of: found) { return "has another value" }
        guard let first = theirs.deadline, let second = ours.deadline else {
            return theirs.deadline == ours.deadline ? nil : "has another TTL"
        }
        return abs(first - second) <= Self.toleranceMillis ? nil : "has another TTL"
    }

    /// Servers encode one value in different ways. The bytes are what the digest leaves out.
    private func digest(of payload: [UInt8]) throws -> (DataDigest, [UInt8]) {
        var digest = DataDigest()
        var extra: [UInt8] = []
        try scratch.inspect(payload) { shard, entry in
            if shard.kind(of: entry) == .string,
                let registers = Self.registers(of: shard.value(of: entry).copied())
            {
                return extra = registers
            }
            digest.mixValue(of: entry, in: shard)
            guard shard.kind(of: entry) == .stream else { return }
            let lastID = shard.view(of: entry).header.lastID
            extra = Array("\(lastID.millis)-\(lastID.sequence)".utf8)
        }
        return (digest, extra)
    }

    /// The registers of a HyperLogLog; nil for another string. Its other bytes hold a cached count, or depend on its encoding.
    private static func registers(of value: [UInt8]) -> [UInt8]? {
        let count = 16384
        guard value.count > 16, value.starts(with: "HYLL".utf8) else { return nil }
        if value[4] == 0 {
            guard value.count == 16 + count * 6 / 8 else { return nil }
            return (0..<count).map { index in
                let (byte, bit) = (16 + index * 6 / 8, index * 6 % 8)
                let pair = Int(value[byte]) | Int(byte + 1 < value.count ? value[byte + 1] : 0) << 8
                return UInt8(pair >> bit & 63)
            }
        }
        var (registers, rest) = ([UInt8](), value[16...])
        while let code = rest.popFirst(), registers.count < count {
            if code & 0x80 != 0 {
                registers += repeatElement(code >> 2 & 31 + 1, count: Int(code & 3) + 1)
            } else {
                let run = code & 0x40 == 0 ? Int(code) : Int(code & 63) << 8 | Int(rest.popFirst() ?? 0)
                registers += repeatElement(0, count: run + 1)
            }
        }
        return registers.count == count && rest.isEmpty ? registers : nil
    }

    // MARK: memcached

    private func compare(memcached server: Endpoint) throws {
        let link = try MemcachedLink(to: server, timeoutSeconds: options.timeoutSeconds) {}
        var left = checksAll ? Int.max : Self.sampleKeys / options.source.count
        let others = try options.source.filter { $0.address != server.address }.map {
            try MemcachedLink(to: $0, timeoutSeconds: options.timeoutSeconds) {}
        }
        try MemcachedLink.readKeys(of: link.spoolListing()) { keys in
            var (items, differences) = ([[UInt8]: MemcachedLink.Item](), [String]())
            try link.fetch(keys.filter(MemcachedLink.canName)) { items[$0] = $1 }
            // The import leaves out the keys about which the servers disagree.
            for (key, elsewhere) in try MemcachedListings.items(of: Array(items.keys), on: others)
            where !elsewhere.allSatisfy({ items[key]?.agrees(with: $0) == true }) {
                items[key] = nil
            }
            try ask(target, isSource: false, about: Array(items.keys), [["MCREAD", "mg", "f v u"]]) {
                key, replies in
                guard let item = items[key], item.ttlSeconds < 0 || item.ttlSeconds > 2 else { return }
                let found = replies[0].bytes ?? []
                if found != Array("VA \(item.value.count) f\(item.flags)\r\n".utf8) + item.value + [13, 10] {
                    differences.append(
                        "\(key.shown) \(found.starts(with: "VA".utf8) ? "has another value or other flags" : "is missing on the target")"
                    )
                }
            }
            note(differences, among: items.count)
            left -= keys.count
            return left > 0
        }
    }
}
