import Backup
import ClusterAdmin
import Commands
import Synchronization
import Wire

/// What the copiers of a Redis, Valkey or Coronet shard have in common.
class ShardCopier: Copier {
    let slots: [ClosedRange<Int>]
    let isOwn: [Bool]
    /// The target may hold keys of these slots.
    var needsPurge: Bool
    /// Keys whose value on the target is that of the source at a later offset than the stream has reached. Writes up to it are in the value.
    var aheadUntil: [[UInt8]: Int] = [:]
    var expiring = ExpiringKeys()
    private var primary: Pipe?
    private var repairs: KeyExport?
    private var reader = CommandReader()

    /// Whether the offset of a value that is read again has to be known.
    var follows: Bool { false }
    var database: Int { options.database ?? 0 }

    init(slots: [ClosedRange<Int>], needsPurge: Bool, _ context: ImportContext, _ panel: CopierPanel) {
        var isOwn = [Bool](repeating: false, count: Slot.count)
        for slot in slots.joined() { isOwn[slot] = true }
        (self.slots, self.isOwn, self.needsPurge) = (slots, isOwn, needsPurge)
        super.init(context, panel)
    }

    /// Throws while its slots have no single owner. The `Importer` then replaces the copier.
    func currentShard() throws -> Layout.Shard {
        guard let shard = context.source.withLock({ $0?.shard(with: slots) }) else {
            throw LinkError("the source's slots have moved")
        }
        return shard
    }

    override func startOver() {
        update { ($0.hasCopy, $0.position, $0.keyCount, $0.expiredCount) = (false, nil, 0, 0) }
    }

    /// Lends the connection to the shard's primary.
    func withPrimary<Value>(_ body: (Pipe) throws -> Value) throws -> Value {
        let address = try currentShard().primary
        let known = primary.take().flatMap { $0.address == address ? $0 : nil }
        let pipe =
            try known ?? Pipe(to: address, of: options.source[0], timeoutSeconds: options.timeoutSeconds)
        if known == nil, database != 0 { try pipe.run(["SELECT", "\(database)"], nil, idle) }
        let value = try body(pipe)
        primary = pipe
        return value
    }

    // MARK: Values

    /// Turns values into commands that any target takes, large ones in pieces.
    func makeExport(isForRepairs: Bool) throws -> KeyExport {
        let isCoronet = writer.layout.isCoronet
        let targets = KeyExport.Targets(
            owners: Array(repeating: 0, count: Slot.count), takePieces: isCoronet, readFieldTTLs: isCoronet)
        let export = try KeyExport(to: targets, database: isForRepairs ? nil : options.database) {
            [unowned self] commands, _, _ in
            try write(exported: commands, isForRepairs: isForRepairs)
        }
        export.keepsExpired = follows
        if follows, !writer.isInImportMode {
            export.noteDeadline = { [unowned self] in expiring.note($0, of: $1, field: $2) }
        }
        return export
    }

    /// In one transaction.
    private static var fieldTTLsMax: Int { 1000 }

    /// A hash goes together with the commands that give its fields their TTLs, so that no interruption leaves it without them.
    /// A target keeps a transaction's commands in its memory, at several hundred bytes each, so a large hash takes several.
    private func write(exported commands: [UInt8], isForRepairs: Bool) throws {
        var (key, start, end, count) = ([UInt8](), 0, 0, 0)
        func writeValue() throws {
            defer { (start, count) = (end, 0) }
            guard count > 0, isForRepairs || isCurrent(key.span.raw, at: 0) else { return }
            try writer.add(key: key, commands: commands.span.raw.extracting(start..<end), count: count)
        }
        _ = try reader.read(commands.span.raw) { arguments, whole in
            if !arguments[0].spells("hpexpireat") || count > Self.fieldTTLsMax { try writeValue() }
            end += whole.byteCount
            guard !arguments[0].spells("select") else { return }
            if count == 0 { key = arguments[1].copied() }
            count += 1
        }
        try writeValue()
    }

    /// Lends the export for single values, and sends what `body` has added.
    func withRepairs(_ body: (KeyExport) throws -> Void) throws {
        // After a failure it may hold values that are out of date by the next attempt.
        let export = try repairs.take() ?? makeExport(isForRepairs: true)
        try body(export)
        try export.flush()
        repairs = export
    }

    /// Whether the target has a key as the source had it before the write that ends at an offset.
    func isCurrent(_ key: RawSpan, at offset: Int) -> Bool {
        guard !aheadUntil.isEmpty || !writer.doubts.isEmpty else { return true }
        let name = key.copied()
        return aheadUntil[name] ?? -1 < offset && !writer.doubts.contains(name)
    }

    override func reread(_ keys: [[UInt8]]) throws {
        try withRepairs { export in
            try withPrimary { pipe in
                try pipe.inGroups(keys, { try waitForSource(at: pipe.address) }) { group in
                    try read(group, from: pipe, into: export)
                }
            }
        }
    }

    /// A follower reads each key in a transaction with ROLE, which tells the offset that the value has.
    private func read(_ keys: ArraySlice<[UInt8]>, from pipe: Pipe, into export: KeyExport) throws {
        let (step, timeCommand) = follows ? (5, "PEXPIRETIME") : (2, "PTTL")
        for key in keys {
            if follows { pipe.add(["MULTI"]) }
            for command in ["DUMP", timeCommand] { pipe.add([command], key) }
            if follows { for command in ["ROLE", "EXEC"] { pipe.add([command]) } }
        }
        var (left, replies) = (keys, [Reply]())
        let address = pipe.address
        try pipe.exchange(keys.count * step, { try waitForSource(at: address) }) { reply in
            replies.append(reply)
            guard replies.count == step else { return }
            var answers = exchange(&replies, with: [])
            if case .array(let results)? = answers.last, follows { answers = results }
            if let refusal = answers.first(where: { if case .error = $0 { true } else { false } }) {
                throw Pipe.failure(refusal.text, of: "DUMP of \(left[left.startIndex].shown)", on: address)
            }
            try write(left.removeFirst(), answers, export, from: address)
        }
    }

    /// For a connection that is silent.
    func waitForSource(at address: NodeAddress) throws {
        try idle()
        let shard = try currentShard()
        guard shard.primary == address || shard.replicas.contains(address) else {
            throw LinkError("\(address) is out of sync with its shard")
        }
    }

    private func write(_ key: [UInt8], _ answers: [Reply], _ export: KeyExport, from address: NodeAddress)
        throws
    {
        guard answers.count == (follows ? 3 : 2), case .integer(let time) = answers[1] else {
            throw ImportError("\(address): unexpected reply to DUMP")
        }
        if follows {
            guard case .array(let role) = answers[2], role.count > 1, role[0].text == "master",
                case .integer(let offset) = role[1]
            else {
                throw LinkError("\(address) is no primary any more")
            }
            aheadUntil[key] = Int(offset)
        }
        // Not otherwise: Redis keeps a hash whose fields have all expired, and may build on it.
        if time == -2 { expiring.forget(key.span.raw) }
        // It stays deleted if it has expired by now.
        try writer.unlink(key)
        guard let payload = answers[0].bytes, time != -2 else { return }
        do {
            try export.add(
                key, payload: payload, expiry: time == -1 ? nil : follows ? time : KeyExport.nowMillis + time)
        } catch let error as BackupError {
            throw ImportError("the key \(key.shown) of \(address) cannot be moved: \(error)")
        }
        if !follows { try pace(byteCount: key.count + payload.count) }
    }

    // MARK: Emptying

    /// Deletes the target's keys of these slots.
    func purge() throws {
        try writer.flush()
        (writer.doubts, aheadUntil, expiring) = ([], [:], ExpiringKeys())
        let layout = context.target.withLock { $0 }
        guard !layout.isMoving else { throw LinkError("the target's slots are moving") }
        for shard in layout.shards where shard.slots.joined().contains(where: { isOwn[$0] }) {
            try writer.withPipe(to: shard.primary) { pipe in
                guard !shard.slots.joined().allSatisfy({ isOwn[$0] }) else {
                    return _ = try pipe.run(["FLUSHDB", "ASYNC"], nil, idle)
                }
                var cursor = Optional("0")
                while let from = cursor {
                    let (keys, next) = try pipe.scan(from: from, idle)
                    let own = keys.filter { isOwn[$0.slot] }
                    for key in own { pipe.add(["UNLINK"], key) }
                    try pipe.exchange(own.count, idle) {
                        if case .error = $0 { throw Pipe.failure($0.text, of: "UNLINK", on: shard.primary) }
                    }
                    cursor = next
                    try idle()
                }
            }
        }
        // A key that has moved meanwhile may have been missed.
        let after: Layout
        do { after = try LayoutReader(options.target, knowing: layout).read() } catch {
            throw LinkError("\(error)")
        }
        guard layout.hasOwners(of: after) else { throw LinkError("the target's slots have moved") }
    }
}

/// Copies a shard once by SCAN and DUMP.
final class ShardScanner: ShardCopier {
    override func copy() throws {
        startOver()
        if needsPurge { try purge() }
        needsPurge = true
        let runID = try currentShard().runID
        var cursor = Optional("0")
        while let from = cursor {
            let (keys, next) = try withPrimary { try $0.scan(from: from, idle) }
            noteContact()
            writer.doubts.formUnion(keys.filter { isOwn[$0.slot] })
            let count = writer.doubts.count
            try settle(wholly: true)
            update { $0.keyCount += count }
            // A cursor means nothing to another process.
            guard try currentShard().runID == runID else {
                throw CopyAgain(reason: "a primary of the source has been replaced")
            }
            cursor = next
        }
        update { $0.hasCopy = true }
    }
}
