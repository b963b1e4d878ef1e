import Durability
import Keyspace
import Wire

extension Call {
    /// Whether the journal gets the call as it came, since the data alone determine what it does.
    package var isRecordedVerbatim: Bool {
        CommandTable.profile(of: command).propagation == .verbatim && !hasNewerOptions
    }

    /// Whether Redis 7.0 would refuse a call that is otherwise journaled verbatim. Then the journal gets its result.
    var hasNewerOptions: Bool {
        switch command {
        case .bitop: (try? BitVerb(arguments[1]))?.isNewer == true
        case .zunionstore, .zinterstore:
            arguments.count > 5 && (try? AlgebraRequest(self))?.aggregate == .count
        default: false
        }
    }
}

extension EffectLog {
    /// A call has changed the shard.
    package mutating func note(_ call: borrowing Call, on shard: inout Shard) {
        note(call, CommandTable.profile(of: call.command).propagation, on: &shard)
    }

    @inline(__always) mutating func note(
        _ call: borrowing Call, _ propagation: Propagation, on shard: inout Shard
    ) {
        switch propagation {
        case .never, .asRecorded: break
        case .verbatim where call.hasNewerOptions:
            let destination = call.arguments[call.command == .bitop ? 2 : 1]
            noteValue(destination, shard.hash(destination), in: call.database, at: call.now, on: &shard)
        case .verbatim: if !recordsPerKey || !noteResult(of: call, on: &shard) { repeatCall(call) }
        case .valueIfOptions where call.arguments.count <= 3: repeatCall(call)
        case .value, .valueIfOptions:
            noteValue(call.key, call.hash, in: call.database, at: call.now, on: &shard)
        case .valueOnly: noteValueOnly(call, on: &shard)
        case .expiry: noteExpiry(call, on: &shard)
        case .item: noteItem(call, on: &shard)
        }
    }

    /// One write of a call over several keys has been applied.
    package mutating func note(_ write: KeyWrite, of call: borrowing Call, on shard: inout Shard) {
        let key = call.arguments[write.keyIndex]
        noteValue(key, shard.hash(key), in: write.database, at: call.now, on: &shard)
    }

    /// Writes a key's present value, so that whoever repeats the stream need not know what came before. Nothing if there is no key.
    package mutating func restate(
        _ key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex, at now: UnixMillis, on shard: inout Shard
    ) {
        guard shard.find(key, hash, in: database, at: now, .peek) != nil else { return }
        noteValue(key, hash, in: database, at: now, on: &shard)
    }

    /// Keys that the shard has removed by itself since it was last asked. They were removed before whatever is noted
    /// next, so this comes first.
    package mutating func noteRemovals(of shard: inout Shard, at now: UnixMillis) {
        guard shard.hasRemovals else { return }
        let before = commandCount
        defer { removalCount += commandCount - before }
        shard.takeRemovals { database, key in
            remove(key, in: database, at: now)
        } fields: { database, key, field in
            remove(field: field, of: key, in: database, at: now)
        }
    }

    /// Writes a call as it came.
    package mutating func repeatCall(_ call: borrowing Call) {
        if call.command.invalidatesTags { return noteInvalidation(call) }
        if let length = OwnForm.length(of: call.arguments) {
            return repeatBytes(
                call.arguments.bytes.extracting(0..<length), in: call.database, at: call.now)
        }
        begin(call.arguments.count, in: call.database, at: call.now)
        for index in 0..<call.arguments.count { word(call.arguments[index]) }
    }

    /// A key that was written with a deadline in the past is recorded as removed. So the shard must not keep it either: it would come
    /// back here alone if the clock were set back.
    private mutating func findOrNoteRemoval(
        _ key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex, at now: UnixMillis,
        on shard: inout Shard
    ) -> EntryID? {
        if let id = shard.find(key, hash, in: database, at: now, .alter) { return id }
        remove(key, in: database, at: now)
        return nil
    }

    private mutating func noteValue(
        _ key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex, at now: UnixMillis,
        on shard: inout Shard
    ) {
        guard let id = findOrNoteRemoval(key, hash, in: database, at: now, on: &shard) else { return }
        let expiry = shard.expiry(of: id)
        guard shard.kind(of: id) == .string else {
            begin(6, in: database, at: now)
            DumpPayload.writeRestore(
                key, shard.view(of: id), in: repeatsFieldTTLs ? nil : .redis, expiry: expiry, to: &writer)
            if repeatsFieldTTLs { noteFieldTTLs(of: shard.view(of: id), key, in: database, at: now) }
            return
        }
        let tag = shard.tag(of: id)
        guard tag.isEmpty, !shard.hasTags(id) else {
            begin(6, in: database, at: now)
            return DumpPayload.writeRestore(
                key, shard.value(of: id), tag: tag, tags: shard.tags(of: id), expiry: expiry, to: &writer)
        }
        begin(expiry == nil ? 3 : 5, in: database, at: now)
        word("SET")
        word(key)
        word(shard.value(of: id))
        guard let expiry else { return }
        word("PXAT")
        writer.bulk(integer: expiry.rawValue)
    }

    private mutating func noteFieldTTLs(
        of view: CollectionView, _ key: RawSpan, in database: DatabaseIndex, at now: UnixMillis
    ) {
        guard view.deadlineCount > 0 else { return }
        view.forEachDeadline(in: 0..<view.deadlineCount) { field, deadline in
            begin(6, in: database, at: now)
            writer.writeFieldDeadline(deadline, of: field, in: key)
        }
    }

    private mutating func noteValueOnly(_ call: borrowing Call, on shard: inout Shard) {
        guard let id = findOrNoteRemoval(call.key, call.hash, in: call.database, at: call.now, on: &shard)
        else { return }
        guard shard.tag(of: id).isEmpty, !shard.hasTags(id) else {
            return noteValue(call.key, call.hash, in: call.database, at: call.now, on: &shard)
        }
        begin(4, in: call.database, at: call.now)
        word("SET")
        word(call.key)
        word(shard.value(of: id))
        word("KEEPTTL")
    }

    private mutating func noteItem(_ call: borrowing Call, on shard: inout Shard) {
        // Beyond the expiry, only `md` and a counter change a value here, and `mg` may create a leased one.
        if call.command == .mcalter || call.arguments[2].spells("mg"), !call.arguments[2].spells("md"),
            !call.arguments.countsItem,
            let id = shard.locate(call.key, call.hash, in: call.database),
            shard.tag(of: id).isDisjoint(with: [.stale, .leased])
        {
            return noteExpiry(call, on: &shard)
        }
        noteValue(call.key, call.hash, in: call.database, at: call.now, on: &shard)
    }

    private mutating func noteExpiry(_ call: borrowing Call, on shard: inout Shard) {
        guard let id = findOrNoteRemoval(call.key, call.hash, in: call.database, at: call.now, on: &shard)
        else { return }
        guard let expiry = shard.expiry(of: id) else {
            begin(2, in: call.database, at: call.now)
            word("PERSIST")
            return word(call.key)
        }
        begin(3, in: call.database, at: call.now)
        word("PEXPIREAT")
        word(call.key)
        writer.bulk(integer: expiry.rawValue)
    }
}
