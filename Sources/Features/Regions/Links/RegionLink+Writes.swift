import Commands
import Keyspace
import Wire

// What a link does with the node's journal and with the replies to its writes.
extension RegionLink {
    /// The journal record of an export: `region.export peer target key [command]`. Without a command the key was locked; with an
    /// empty one there is nothing to send. A word after the command says that the key must be sent in pieces.
    static let exportRecord: StaticString = "region.export"

    /// One command of the journal, other than SELECT.
    func journaled(_ arguments: Arguments, in database: Int) {
        if arguments.count == 1, arguments[0].spells("multi") || arguments[0].spells("exec") {
            isInTransaction = arguments[0].spells("multi")
        } else if targets.isEmpty {
            (lastSet, lastDeleted, onlyDeleted) = (nil, nil, nil)
        } else {
            let wasInTransaction = isInTransaction
            pass(record: arguments, in: database)
            isInTransaction = wasInTransaction
        }
        guard !isInTransaction else { return }
        noteDeletions()
        for target in targets { target.sendTransaction(now: context.now) }
    }

    private func pass(record arguments: Arguments, in database: Int) {
        var deleted = onlyDeleted.take()
        if arguments[0].spells(Self.exportRecord) { return exported(arguments, in: database) }
        if arguments[0].spells(KeySender.markerRecord) {
            for target in targets { target.large.current?.sender.noteMarker(arguments) }
            return
        }
        if let invalidation = TagRequest.recorded(in: arguments) { return pass(invalidation, in: database) }
        guard let command = CommandTable.find(arguments[0]) else { return }
        func key(_ index: Int, in number: Int = database) -> RegionKey {
            RegionKey(database: number, name: arguments[index].copied())
        }
        if identity.merges { return journaledWhileMerging(command, arguments, in: database) }
        let keys = command.keyIndices(in: arguments)
        if command == .move || keys.count > 1 && [.del, .unlink, .mset, .rename, .renamenx].contains(command)
        {
            isInTransaction = true
        }
        if command != .del, command != .unlink, targets.contains(where: { $0.deletions.hasEntries }) {
            for index in keys { noteWrite(to: key(index)) }
        }
        switch command {
        case .flushall, .flushdb, .swapdb:
            lastDeleted = nil
            resync()
        case .del, .unlink, .mset:
            for index in keys {
                if command == .mset, isTooLong(arguments[index + 1].byteCount, for: key(index)) {
                    markStale(key(index))
                    continue
                }
                send(key(index), isWhole: true) {
                    $0.array(command == .mset ? 3 : 2)
                    $0.bulk(command == .mset ? "SET" as StaticString : "DEL")
                    $0.bulk(arguments[index])
                    if command == .mset { $0.bulk(arguments[index + 1]) }
                }
                guard command != .mset else { continue }
                lastDeleted = key(index)
                deleted?.append(key(index))
            }
            if command != .mset { onlyDeleted = deleted }
        case .move, .copy:
            // The only number after the keys names the other database.
            let written = command == .move ? 1 : 2
            markStale(key(written))
            for index in written + 1..<arguments.count {
                guard let number = Decimal.parse(arguments[index]) else { continue }
                noteWrite(to: key(written, in: Int(number)))
                markStale(key(written, in: Int(number)))
            }
        case .rename, .renamenx: rename(key(1), to: key(2))
        case _ where keys.count == 1: pass(command, arguments, keyIndex: keys[0], key: key(keys[0]))
        default:
            // The keys may lie on different nodes over there, so the result is sent.
            for index in command.writtenKeyIndices(in: arguments) { markStale(key(index)) }
        }
    }

    /// Passes on a write to one key.
    private func pass(_ command: CommandID, _ arguments: Arguments, keyIndex: Int, key: RegionKey) {
        let isWhole = Self.replacesKey(command, arguments)
        let creates = key == lastDeleted && targetOfSlot[key.slot]?.takesTransactions == true
        if key == lastDeleted { lastDeleted = nil }
        if !isWhole, let current = targetOfSlot[key.slot]?.large.current, current.key == key {
            return current.sender.noteWrite(command, arguments, keyIndex: keyIndex)
        }
        var longest = 0
        for index in 0..<arguments.count { longest = max(longest, arguments[index].byteCount) }
        if isTooLong(longest, for: key) {
            guard KeySender.isIncremental(command) else { return markStale(key) }
            return send(key, isWhole: false, as: .piece(partialKey: nil)) {
                KeySender.writeChange(arguments, keyIndex: keyIndex, to: &$0)
            }
        }
        send(key, isWhole: isWhole) {
            $0.array(arguments.count + (isWhole ? 0 : creates ? 3 : 2))
            if !isWhole {
                $0.bulk("REGION.APPLY" as StaticString)
                $0.bulk(arguments[keyIndex])
                if creates { $0.bulk("CREATE" as StaticString) }
            }
            for index in 0..<arguments.count { $0.bulk(arguments[index]) }
        }
    }

    /// Whether an argument may be above the peer's `proto-max-bulk-len`, and can be divided. A transaction tries it whole: if the
    /// peer closes the connection for that, the key is stale and follows in pieces.
    private func isTooLong(_ byteCount: Int, for key: RegionKey) -> Bool {
        guard byteCount > KeySender.argumentBytesMax, let target = targetOfSlot[key.slot] else {
            return false
        }
        return target.large.isSupported
            && !(isInTransaction && target.takesTransactions && byteCount < LinkTransaction.bytesMax)
    }

    /// RENAME is passed on if the peer has the current value, and can run the command on one node.
    private func rename(_ key: RegionKey, to name: RegionKey) {
        let (old, new) = (key.name, name.name)
        lastDeleted = nil
        guard let target = targetOfSlot[key.slot], target === targetOfSlot[name.slot],
            !target.isCluster || key.slot == name.slot, target.hasRoom, let channel = target.open,
            target.stale[key] == nil, target.unsynced.isEmpty, !Shard.isPartial(old.span.raw)
        else {
            markStale(key)
            return markStale(name)
        }
        target.write(
            key, since: target.markFresh(name) ?? context.now, as: .rename(to: name), isInTransaction: true,
            on: channel, now: context.now
        ) {
            $0.array(3)
            $0.bulk("RENAME" as StaticString)
            $0.bulk(old.span.raw)
            $0.bulk(new.span.raw)
        }
    }

    /// A local write to a merged key is its command followed by an HSET of its stamps. After a SET those two are the key's whole
    /// state; after any other command it has to be read.
    private func journaledWhileMerging(_ command: CommandID, _ arguments: Arguments, in database: Int) {
        let set = lastSet.take()
        if command == .set {
            if mergedPrefixes.contains(arguments[1]) {
                lastSet = (arguments[1].copied(), arguments[2].copied())
            }
            return
        }
        guard command == .hset, arguments.count == 4, MergeState.isLocal(arguments[3]),
            Shard.isReserved(arguments[1]),
            !Shard.isReserved(arguments[2])
        else { return }
        let key = RegionKey(database: database, name: arguments[2].copied())
        guard let set, set.key == key.name, MergeState.isPlainValue(arguments[3]) else {
            return markStale(key)
        }
        var state = ByteBuffer(arguments[3])
        state.append(set.value)
        send(key, isWhole: true) {
            $0.array(3)
            $0.bulk("REGION.MERGE" as StaticString)
            $0.bulk(arguments[2])
            $0.bulk(state.bytes)
        }
    }

    /// Whether a journaled command leaves its key in one state, whatever was there before.
    private static func replacesKey(_ command: CommandID, _ arguments: Arguments) -> Bool {
        switch command {
        case .set: arguments.count == 3 || (arguments.count == 5 && arguments[3].spells("pxat"))
        case .restore:
            arguments.count == 6 && (arguments[4].spells("replace") || arguments[5].spells("replace"))
        default: false
        }
    }

    private func markStale(_ key: RegionKey) {
        let name = key.name
        if key == lastDeleted { lastDeleted = nil }
        guard !targets.isEmpty, let target = targetOfSlot[key.slot], !Shard.isPartial(name.span.raw) else {
            return
        }
        if target.large.current?.key == key { target.cancelTransfer() }
        target.markStale(key, since: context.now, now: context.now)
        if isInTransaction { target.awaitValue(of: key) }
    }

    private func send(
        _ key: RegionKey, isWhole: Bool, as kind: RegionChannel.WriteKind = .plain,
        _ command: (inout ReplyWriter) -> Void
    ) {
        let (slot, name) = (key.slot, key.name)
        if key == lastDeleted { lastDeleted = nil }
        guard let target = targetOfSlot[slot], !Shard.isPartial(name.span.raw) else { return }
        guard target.hasRoom, let channel = target.open,
            isWhole || (target.stale[key] == nil && !target.unsynced.contains(slot))
        else { return markStale(key) }
        target.write(
            key, since: target.markFresh(key) ?? context.now, as: kind, isInTransaction: isInTransaction,
            on: channel, now: context.now, command)
    }

    private func exported(_ arguments: Arguments, in database: Int) {
        let key = RegionKey(database: database, name: arguments[3].copied())
        guard arguments[1].isEqual(to: peer.utf8.span.raw), let target = targetOfSlot[key.slot],
            Decimal.parse(arguments[2]) == Int64(target.id)
        else { return }
        if arguments.count == 6 { return target.markLarge(key, now: context.now) }
        guard arguments.count == 5, let channel = target.open else {
            return target.markStale(key, since: context.now, now: context.now)
        }
        let since = target.markFresh(key) ?? context.now
        guard !arguments[4].isEmpty else { return }
        target.write(key, since: since, as: .plain, isInTransaction: false, on: channel, now: context.now) {
            $0.raw(arguments[4])
        }
    }

    /// What the node is to export now.
    func takeExports() -> [RegionExport] {
        targets.compactMap { $0.retryAt <= context.now ? $0.nextExport() : nil }
    }

    /// The journal has been read past the records of a target's export.
    func finishExport(for id: Int, positions: [RegionExporter.Position?]) {
        targets.first { $0.id == id }?.finishExport(positions: positions)
    }

    func acknowledged(
        _ key: RegionKey, since: Int64, _ kind: RegionChannel.WriteKind, _ reply: Reply,
        by target: RegionTarget
    ) {
        switch kind {
        case .plain: break
        case .piece(let partialKey):
            pieceAnswered(key, partialKey: partialKey, failure: reply.failure, by: target)
        case .rename(let name):
            // The value that was renamed may have lacked the failed write.
            guard target.channel?.finishRename(of: key) == true || reply.failure != nil else { break }
            target.markStale(name, since: since, now: context.now)
            target.doubtRenames(of: name, now: context.now)
        }
        guard let failure = reply.failure else {
            writesSent += 1
            if identity.merges, reply == .integer(1) { conflicts += 1 }
            if target.pendingCount == 0 { (target.problem, target.lacksRoom) = (nil, false) }
            return
        }
        target.markStale(key, since: since, now: context.now)
        target.doubtRenames(of: key, now: context.now)
        // Only the error code is the peer's own: the rest may quote keys and values.
        let code = failure.prefix { $0 != " " }
        // A partial key that the peer has evicted may not fit the next time either, so that is retried after a pause.
        if case .piece(.some) = kind {} else if code == "NOKEY" || failure == "ERR no such key" { return }
        // There is another way to send what these were for.
        if case .piece = kind, KeySender.isUnsupported(failure) { return }
        if case .rename = kind, code == "NOPERM" { return }
        if code == "FENCED", let channel = target.channel {
            // Another node has written these slots meanwhile.
            target.resync(target.slots, now: context.now)
            return failed(channel, reason: failure)
        }
        if ["MOVED", "ASK", "CLUSTERDOWN", "READONLY"].contains(code) { askForMap() }
        (target.problem, target.retryAt) = ("\(target.address): \(failure)", context.now + Self.retryMillis)
    }

    // MARK: Finding the peer's strays

    func continueListing(_ target: RegionTarget) {
        guard let channel = target.open, !target.isListing, target.strays.isEmpty else { return }
        switch target.sync {
        case .none, .sending: return
        case .listingDatabases: channel.send(["INFO", "keyspace"], as: .databases)
        case .listing(let databases, let cursor):
            guard let database = databases.last else { return target.isExporting ? () : target.finishSync() }
            channel.select(database)
            channel.send(["SCAN", cursor, "COUNT", "5000"], as: .scan)
        }
        (target.isListing, target.ignoresListing) = (true, false)
    }

    func listed(
        _ reply: Reply, _ request: RegionChannel.Request, by target: RegionTarget, on channel: RegionChannel
    ) {
        target.isListing = false
        guard !target.ignoresListing else { return }
        switch (request, target.sync) {
        case (.databases, .listingDatabases):
            guard let text = reply.string else { return failed(channel, reason: "malformed INFO reply") }
            let lines = text.split(whereSeparator: \.isNewline).filter { $0.hasPrefix("db") }
            let databases = lines.compactMap { UInt16($0.dropFirst(2).prefix { $0 != ":" }) }.map { Int($0) }
            target.sync = .listing(databases: databases, cursor: "0")
        case (.scan, .listing(let databases, _)):
            guard let fields = reply.items, fields.count == 2, let cursor = fields[0].string,
                let names = fields[1].items,
                let database = databases.last
            else { return failed(channel, reason: "malformed SCAN reply") }
            let keys = names.compactMap(\.bytes).map { RegionKey(database: database, name: $0) }
            target.strays = keys.filter { target.unsynced.contains($0.slot) }
            target.sync = .listing(
                databases: cursor == "0" ? databases.dropLast() : databases, cursor: cursor)
        default: break
        }
    }
}
