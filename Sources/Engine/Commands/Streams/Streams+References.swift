import Durability
import Keyspace
import Wire

// Removing entries with regard to the consumer groups that refer to them, and giving pending entries back. Journaled as XACK, XDEL
// and XCLAIM.
extension Streams {
    /// XDELEX key [KEEPREF | DELREF | ACKED] IDS count id ...
    /// XACKDEL key group [KEEPREF | DELREF | ACKED] IDS count id ...
    ///
    /// One number for each ID: 1 if it was removed, -1 if it was not found, 2 if a group still refers to it.
    static func xdelex(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let options = try DeletionOptions(call)
        var stream = try shard.writeCollection(.stream, call)
        let group = call.command == .xackdel ? call.arguments[2].copied() : nil
        reply.array(options.ids.count)
        guard stream.exists, group.map({ shard.view(of: stream).group($0) != nil }) ?? true else {
            for _ in options.ids { reply.integer(-1) }
            return
        }
        let ids = try call.streamIDs(in: options.ids)
        var removal = EntryRemoval(options.policy, from: shard.view(of: stream), isJournaled: journal.isOn)
        for id in ids {
            if let group, !removal.acknowledge(id, group: group, in: &stream, on: &shard) {
                reply.integer(-1)
            } else if removal.keeps(id, in: shard.view(of: stream)) {
                reply.integer(2)
            } else {
                let existed = removal.remove(id, from: &stream, on: &shard)
                reply.integer(existed || group != nil ? 1 : -1)
            }
        }
        try removal.finish(&stream, call, on: &shard, journal: &journal)
        if !removal.removed.isEmpty { shard.notify("xdel", .stream, call) }
    }

    /// XNACK key group SILENT | FAIL | FATAL IDS count id ... [RETRYCOUNT count] [FORCE]
    ///
    /// The entries go to the consumer with the empty name, with a delivery time of 0, so any consumer can claim them at once.
    static func xnack(
        _ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, journal: inout Records
    ) throws(CommandError) {
        let stream = try shard.writeCollection(.stream, call)
        let group = call.arguments[2].copied()
        guard var writer = GroupWriter(stream, group: group, consumer: [], keyIndex: 1, on: shard) else {
            return reply.error(noGroup(key: call.key, group: group))
        }
        let options = try NackOptions(call)
        if let index = options.unknownIndex {
            return reply.error("ERR Unrecognized XNACK option '\(call.arguments[index].text)'")
        }
        var count = 0
        for id in options.ids {
            let old = shard.view(of: writer.stream).pendingEntry(id, of: group)
            guard shard.view(of: writer.stream).contains(.entries.adding(id)) else {
                // As with XCLAIM, which is how the journal states it: the entry cannot be delivered again.
                writer.drop(id, call, on: &shard, journal: &journal)
                if old != nil { count += 1 }
                continue
            }
            guard old != nil || options.forces else { continue }
            try writer.addPlaceholder(on: &shard)
            try writer.assign(
                id, replacing: old, deliveredMillis: 0,
                deliveries: options.deliveries(after: old?.deliveries ?? 0), call,
                on: &shard, journal: &journal)
            count += 1
        }
        reply.integer(count)
    }
}

/// What removing an entry does about the consumer groups that refer to it.
enum ReferencePolicy {
    /// KEEPREF: it stays pending.
    case keep
    /// DELREF: it is acknowledged in all groups.
    case delete
    /// ACKED: it is removed only if every group has read and acknowledged it.
    case acknowledged

    /// Nil for a word that names none.
    init?(_ word: RawSpan) {
        if word.spells("keepref") {
            self = .keep
        } else if word.spells("delref") {
            self = .delete
        } else if word.spells("acked") {
            self = .acknowledged
        } else {
            return nil
        }
    }
}

/// Removes entries of one stream under a policy, and collects what the journal needs.
struct EntryRemoval {
    private let policy: ReferencePolicy
    /// Empty under KEEPREF.
    private var groups: [[UInt8]] = []
    /// Every group has read the entries up to this one.
    private(set) var readByAll = StreamID.max
    /// Only while there is a journal.
    private var acknowledged: [[UInt8]: [StreamID]]?
    private(set) var removed: [StreamID] = []

    init(_ policy: ReferencePolicy, from stream: CollectionView, isJournaled: Bool) {
        self.policy = policy
        if isJournaled { acknowledged = [:] }
        guard policy != .keep else { return }
        for rank in stream.ranks(under: .groups) {
            groups.append(stream.name(at: rank, under: .groups))
            readByAll = min(readByAll, stream.group(at: rank).lastID)
        }
    }

    /// Whether the policy forbids removing an entry.
    func keeps(_ id: StreamID, in stream: CollectionView) -> Bool {
        guard policy == .acknowledged else { return false }
        for group in groups where stream.contains(.pending(id, of: group)) { return true }
        return id > readByAll
    }

    /// False if the entry was not pending in the group.
    mutating func acknowledge(
        _ id: StreamID, group: [UInt8], in stream: inout CollectionRef, on shard: inout Shard
    ) -> Bool {
        guard shard.acknowledge(id, group: group, in: &stream) else { return false }
        acknowledged?[group, default: []].append(id)
        return true
    }

    /// False if there was no such entry.
    mutating func remove(_ id: StreamID, from stream: inout CollectionRef, on shard: inout Shard) -> Bool {
        if policy == .delete {
            for group in groups { _ = acknowledge(id, group: group, in: &stream, on: &shard) }
        }
        guard shard.remove(.entries.adding(id), from: &stream) else { return false }
        shard.noteChangedEntries(of: stream)
        removed.append(id)
        return true
    }

    /// Acknowledges the entries at these ranks in all groups, before the caller removes them.
    mutating func acknowledge(ranks: Range<Int>, in stream: inout CollectionRef, on shard: inout Shard) {
        guard let first = ranks.first, let last = ranks.last else { return }
        let (low, high) = (shard.view(of: stream).id(at: first), shard.view(of: stream).id(at: last))
        for group in groups {
            let pending = shard.view(of: stream).ranks(under: .pending(of: group), from: low, through: high)
            for id in pending.map({ shard.view(of: stream).id(at: $0) })
            where shard.view(of: stream).contains(.entries.adding(id)) {
                _ = acknowledge(id, group: group, in: &stream, on: &shard)
            }
        }
    }

    /// Journals XACK for each group and XDEL, and notes the highest removed ID in the stream, as XDEL does.
    func finish(
        _ stream: inout CollectionRef, _ call: borrowing Call, on shard: inout Shard, journal: inout Records
    ) throws(CommandError) {
        for (group, ids) in acknowledged?.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) ?? [] {
            journal.record(3 + ids.count) { words in
                words.bulk("XACK" as StaticString)
                words.bulk(call.key)
                words.bulk(name: group)
                for id in ids { words.bulk(id) }
            }
        }
        guard let highest = removed.max() else { return }
        journal.record(2 + removed.count) { words in
            words.bulk("XDEL" as StaticString)
            words.bulk(call.key)
            for id in removed { words.bulk(id) }
        }
        var header = shard.view(of: stream).header
        header.maxDeletedID = max(header.maxDeletedID, highest)
        try shard.put(header: header, in: &stream).checked()
    }
}

/// The options of XDELEX and XACKDEL, in any order.
struct DeletionOptions {
    private(set) var policy = ReferencePolicy.keep
    /// Which arguments are the IDs.
    private(set) var ids = 0..<0

    init(_ call: borrowing Call) throws(CommandError) {
        var (index, hasPolicy) = (call.command == .xackdel ? 3 : 2, false)
        while index < call.arguments.count {
            if !hasPolicy, let named = ReferencePolicy(call.arguments[index]) {
                (policy, hasPolicy) = (named, true)
                index += 1
                continue
            }
            guard call.arguments[index].spells("ids"), index + 1 < call.arguments.count else { throw .syntax }
            guard let count = Decimal.parse(call.arguments[index + 1]), count > 0 else {
                throw .message("ERR Number of IDs must be a positive integer")
            }
            guard count <= call.arguments.count - index - 2 else {
                throw .message("ERR The `numids` parameter must match the number of arguments")
            }
            ids = index + 2..<index + 2 + Int(count)
            index = ids.upperBound
        }
        guard !ids.isEmpty else { throw .message("ERR IDS option is required") }
    }
}

/// The arguments of XNACK behind the group.
struct NackOptions {
    private enum Mode { case silent, fail, fatal }

    private let mode: Mode
    private var retryCount: Int64?
    private(set) var ids: [StreamID] = []
    private(set) var forces = false
    /// The first argument that is no option.
    private(set) var unknownIndex: Int?

    init(_ call: borrowing Call) throws(CommandError) {
        let name = call.arguments[3]
        guard name.spells("silent") || name.spells("fail") || name.spells("fatal") else {
            throw .message("ERR mode must be SILENT, FAIL, or FATAL")
        }
        mode = name.spells("silent") ? .silent : name.spells("fail") ? .fail : .fatal
        var (index, named) = (4, 0..<0)
        while index < call.arguments.count {
            let word = call.arguments[index]
            let remaining = call.arguments.count - index - 1
            if word.spells("ids"), remaining > 0 {
                guard let count = Decimal.parse(call.arguments[index + 1]), count > 0 else {
                    throw .message("ERR numids must be a positive integer")
                }
                guard count < remaining else { throw .message("ERR number of IDs doesn't match numids") }
                named = index + 2..<index + 2 + Int(count)
                index = named.upperBound
            } else if word.spells("retrycount"), remaining > 0 {
                let count = try call.integer(at: index + 1)
                guard count >= 0 else { throw .message("ERR Invalid RETRYCOUNT value, must be >= 0") }
                retryCount = count
                index += 2
            } else if word.spells("force") {
                forces = true
                index += 1
            } else {
                unknownIndex = index
                return
            }
        }
        guard !named.isEmpty else { throw .message("ERR syntax error, expected IDS keyword") }
        ids = try call.streamIDs(in: named)
    }

    /// An entry's delivery count once it has been given back.
    func deliveries(after old: Int64) -> Int64 {
        if let retryCount { return retryCount }
        return mode == .fatal ? .max : mode == .silent ? max(0, old - 1) : old
    }
}
