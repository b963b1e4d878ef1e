import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

// MIGRATE locks its keys, sends them as RESTORE commands or in pieces, deletes those that the target has stored, and unlocks.
// Requests for other keys are served meanwhile.
extension CoreState {
    mutating func migrate(_ connection: Int, _ call: borrowing Call) -> Progress {
        guard connections[connection].order.isEmpty else { return stopUntilAnswered(connection) }
        let options = MigrateRequest(call.arguments)
        if let error = options.error { return refuseMigrate(connection, error) }
        guard let port = Decimal.parse(call.arguments[2]).flatMap({ UInt16(exactly: $0) }),
            let database = Decimal.parse(call.arguments[4]), let timeout = Decimal.parse(call.arguments[5])
        else { return refuseMigrate(connection, "ERR value is not an integer or out of range") }
        guard !options.keys.isEmpty else {
            connections[connection].reply.simple("NOKEY")
            return .goOn
        }
        if cluster.isOn, let progress = checkSlot(connection, ofMigrating: options.keys, call.arguments) {
            return progress
        }
        var login: [[UInt8]] = []
        for index in options.logins.last ?? 0..<0 { login.append(call.arguments[index].copied()) }
        keyTransfers.begun += 1
        let transfer = KeyTransfer(
            socket: connections[connection].socket, ticket: awaitPlace(slot: connection),
            to: .init(host: call.arguments[1].text, port: port, database: database, login: login),
            timeoutMillis: timeout > 0 ? min(timeout, 1 << 40) : 1000, options: options,
            call: lockingCall(for: call, options, number: keyTransfers.begun))
        keyTransfers.active[keyTransfers.begun] = transfer
        launch(transfer.call)
        block(slot: connection)
        return .stopAfter
    }

    private mutating func refuseMigrate(_ connection: Int, _ error: String) -> Progress {
        connections[connection].reply.error(error)
        return .goOn
    }

    /// In a slot that is migrating or importing, MIGRATE runs here whether or not the keys exist.
    private mutating func checkSlot(_ connection: Int, ofMigrating keys: Range<Int>, _ arguments: Arguments)
        -> Progress?
    {
        let slot = Slot.of(key: arguments[keys.lowerBound])
        for index in keys where Slot.of(key: arguments[index]) != slot {
            return refuseMigrate(connection, RoutingTable.crossSlot)
        }
        var request = request(connection, slot, isWrite: true)
        request.isAsking = true
        switch verdict(on: request) {
        case nil: return postpone(connection)
        case .refuse(let error): return refuseMigrate(connection, error)
        case .serve, .checkKeys: return nil
        }
    }

    /// A call that serializes the keys on their cores and keeps them locked until it is released.
    private func lockingCall(for call: borrowing Call, _ options: MigrateRequest, number: UInt64) -> MultiCall
    {
        let (request, database, origin) = (RequestCopy(call.arguments), call.database, id)
        var byCore: [[Int]] = Array(repeating: [], count: coreCount)
        for index in options.keys { byCore[owner(of: call.arguments[index]).index].append(index) }
        let step = WholeNodeStep(
            body: { [byCore] state in
                var writer = ReplyWriter()
                var (found, large) = ([Int](), [Int]())
                var fieldTTLs: [Int: KeyTransfer.FieldTTLs] = [:]
                for index in byCore[state.id.index] {
                    if state.isLarge(request.arguments[index], in: database) {
                        large.append(index)
                    } else if state.writeRestore(
                        of: index, request, in: database, replaces: options.replaces, to: &writer)
                    {
                        found.append(index)
                        fieldTTLs[index] = state.fieldTTLs(of: request.arguments[index], in: database)
                    }
                }
                let commands = writer.buffer.bytes.copied()
                state.tell(origin) { [found, large, fieldTTLs] state in
                    guard let transfer = state.keyTransfers.active[number] else { return }
                    transfer.commands += commands
                    transfer.unanswered += found.map { .restore($0) }
                    transfer.largeKeys += large
                    transfer.fieldTTLs.merge(fieldTTLs) { $1 }
                }
            }, whileHeld: { _ in }, finish: { $0.connectTransfer(number) }, keepsShards: true)
        let parts = byCore.indices.filter { !byCore[$0].isEmpty }.map {
            MultiPart(core: CoreID($0), keyIndices: byCore[$0])
        }
        return MultiCall(
            origin: id, asker: .none, ticket: 0, command: .migrate, route: .everyShard(.ok), step: 1,
            database: database,
            flags: [], version: .v2, request: request, parts: parts, isWrite: false, now: now,
            wholeNodeStep: step)
    }

    private mutating func isLarge(_ key: RawSpan, in database: DatabaseIndex) -> Bool {
        guard let id = shard.find(key, shard.hash(key), in: database, at: now, .peek) else { return false }
        return KeyReader.isLarge(id, in: shard)
    }

    /// Nil if the key has none.
    private mutating func fieldTTLs(of key: RawSpan, in database: DatabaseIndex) -> KeyTransfer.FieldTTLs? {
        guard let id = shard.locate(key, shard.hash(key), in: database), shard.kind(of: id) == .hash
        else { return nil }
        let view = shard.view(of: id)
        var found: KeyTransfer.FieldTTLs = []
        view.forEachDeadline(in: 0..<view.deadlineCount) { found.append(($0.copied(), $1)) }
        return found.isEmpty ? nil : found
    }

    /// Returns false if the key does not exist.
    private mutating func writeRestore(
        of index: Int, _ request: RequestCopy, in database: DatabaseIndex, replaces: Bool,
        to writer: inout ReplyWriter
    ) -> Bool {
        let dump = RequestCopy(bytes: request.bytes, ranges: [request.ranges[0], request.ranges[index]])
        let arguments = dump.arguments
        let hash = shard.hash(arguments[1])
        guard let entry = shard.find(arguments[1], hash, in: database, at: now, .peek) else { return false }
        let time = now
        writer.array(replaces ? 5 : 4)
        writer.bulk((cluster.isOn ? "RESTORE-ASKING" : "RESTORE") as StaticString)
        writer.bulk(arguments[1])
        writer.bulk(integer: shard.expiry(of: entry).map { max(1, $0.rawValue - time.rawValue) } ?? 0)
        Executor.execute(
            Call(.dump, arguments, hash: hash, database: database, now: time), on: &shard, reply: &writer)
        if replaces { writer.bulk("REPLACE" as StaticString) }
        return true
    }

    private mutating func connectTransfer(_ number: UInt64) {
        guard let transfer = keyTransfers.active[number] else { return }
        transfer.hasKeys = !transfer.isAnswered
        guard transfer.hasKeys else { return endTransfer(number) }
        if let index = transfer.largeKeys.first ?? transfer.fieldTTLs.keys.min() {
            let request = transfer.call.request
            transfer.add(.probe) { KeySender.writeProbe(key: request.arguments[index].copied(), to: &$0) }
        }
        let destination = transfer.destination
        transfer.deadline = replicationClock + transfer.timeoutMillis
        closeIdleLinks()
        if let index = keyTransfers.idleLinks.lastIndex(where: { $0.destination == destination }) {
            return transfer.link = keyTransfers.idleLinks.remove(at: index).link
        }
        let link = links.open(
            host: destination.host, port: destination.port, usesTLS: tuning.tls.coversCluster)
        var writer = ReplyWriter()
        if !destination.login.isEmpty {
            writer.array(1 + destination.login.count)
            writer.bulk("AUTH" as StaticString)
            for word in destination.login { writer.bulk(word.span.raw) }
        }
        writer.array(2)
        writer.bulk("SELECT" as StaticString)
        writer.bulk(integer: destination.database)
        links.send(writer.buffer.bytes, on: link)
        (transfer.link, transfer.setupReplies) = (link, destination.login.isEmpty ? 1 : 2)
    }

    @inline(never)
    mutating func continueKeyTransfers() {
        closeIdleLinks()
        for number in keyTransfers.active.keys.sorted() {
            guard let transfer = keyTransfers.active[number], let link = transfer.link else { continue }
            if !transfer.takeReplies(&link.input, now: replicationClock) {
                links.close(link, reason: "unexpected reply")
            }
            if replicationClock > transfer.deadline { links.close(link, reason: "timeout") }
            if isStopping { links.close(link, reason: "this node is stopping") }
            transfer.addPieces(at: now, isCluster: cluster.isOn)
            transfer.addFieldTTLs(isCluster: cluster.isOn)
            if !link.isClosed { startLargeKey(of: transfer, number: number) }
            if transfer.isAnswered {
                keyTransfers.idleLinks.append(
                    (transfer.destination, link, replicationClock + KeyTransfers.idleMillis))
                endTransfer(number)
            } else if case .closed(let reason) = link.state {
                transfer.error =
                    transfer.error ?? "IOERR error or timeout talking to the target instance: \(reason)"
                endTransfer(number)
            } else if transfer.setupReplies == 0 {
                sendPiece(of: transfer, on: link)
            }
        }
        continueKeySenders()
    }

    private mutating func startLargeKey(of transfer: KeyTransfer, number: UInt64) {
        guard let takesPieces = transfer.takesPieces, transfer.current == nil, !transfer.isSerializing,
            takesPieces || transfer.commands.isEmpty, let index = transfer.largeKeys.popLast()
        else { return }
        let (request, database, replaces) = (
            transfer.call.request, transfer.call.database, transfer.options.replaces
        )
        let (key, origin) = (request.arguments[index].copied(), id)
        if takesPieces {
            let sender = KeySender(
                key: key, in: database, window: KeyTransfer.window, replaces: replaces,
                sendsAbsoluteTime: false)
            transfer.current = (index, sender)
            return drive(sender, for: [])
        }
        // The timeout is for the target, and does not count this node's own work.
        (transfer.isSerializing, transfer.deadline) = (true, .max)
        tell(owner(of: key.span.raw)) { state in
            var writer = ReplyWriter()
            let exists = state.writeRestore(of: index, request, in: database, replaces: replaces, to: &writer)
            let command = writer.buffer.bytes.copied()
            let fieldTTLs = state.fieldTTLs(of: request.arguments[index], in: database)
            state.tell(origin) { state in
                guard let transfer = state.keyTransfers.active[number] else { return }
                (transfer.commands, transfer.isSerializing) = (command, false)
                transfer.deadline = state.replicationClock + transfer.timeoutMillis
                transfer.fieldTTLs[index] = fieldTTLs
                if exists { transfer.unanswered.append(.restore(index)) }
            }
        }
    }

    /// In pieces, because the timeout bounds each wait for progress and not the whole transfer.
    private mutating func sendPiece(of transfer: KeyTransfer, on link: Link) {
        let (commands, pieceBytes) = (transfer.commands, 512 << 10)
        guard transfer.sentBytes < commands.count, link.unsentBytes <= pieceBytes else { return }
        let end = min(commands.count, transfer.sentBytes + pieceBytes)
        links.send(commands.span.raw.extracting(transfer.sentBytes..<end), on: link)
        (transfer.sentBytes, transfer.deadline) = (end, replicationClock + transfer.timeoutMillis)
        // What has been sent is dropped once it is the larger part.
        guard end == commands.count || transfer.current != nil && 2 * end > commands.count else { return }
        (transfer.commands, transfer.sentBytes) = (Array(commands[end...]), 0)
    }

    private mutating func closeIdleLinks() {
        let excess = keyTransfers.idleLinks.count - KeyTransfers.idleLinksMax
        for (index, idle) in keyTransfers.idleLinks.enumerated()
        where index < excess || replicationClock >= idle.end || !idle.link.input.isEmpty {
            links.close(idle.link, reason: "idle")
        }
        keyTransfers.idleLinks.removeAll { $0.link.isClosed }
    }

    /// Replies once the deletions are in the journal.
    private mutating func endTransfer(_ number: UInt64) {
        guard let transfer = keyTransfers.active.removeValue(forKey: number) else { return }
        let (call, socket, ticket) = (transfer.call, transfer.socket, transfer.ticket)
        transfer.current?.sender.cancel()
        if let refusal = transfer.fieldTTLRefusal, replicationClock >= keyTransfers.nextWarningAt {
            keyTransfers.nextWarningAt = replicationClock + 60_000
            logger.warning(
                """
                MIGRATE: \(transfer.destination.host):\(transfer.destination.port) refuses hash-field TTLs; \
                unless it is Coronet, those fields will not expire there: \(refusal.prefix(28))
                """)
        }
        let moved = transfer.options.keepsKeys ? [] : transfer.stored
        var writer = ReplyWriter()
        if let error = transfer.error {
            writer.error(error)
        } else {
            writer.status(transfer.hasKeys ? "OK" : "NOKEY")
        }
        let reply = writer.buffer.bytes.copied()
        collectFromCores { state in
            state.deleteMigrated(moved, of: call.request, in: call.database)
        } then: { state, _ in
            state.tell(call, .release)
            state.noteWrite(of: socket)
            state.fulfil(socket, ticket: ticket, with: reply.span.raw)
            state.unblock(socket)
        }
    }

    private mutating func deleteMigrated(
        _ indices: [Int], of request: RequestCopy, in database: DatabaseIndex
    ) {
        let arguments = request.arguments
        if effects.isOn { effects.noteRemovals(of: &shard, at: now) }
        for index in indices where owner(of: arguments[index]) == id {
            guard let entry = shard.locate(arguments[index], shard.hash(arguments[index]), in: database)
            else { continue }
            shard.remove(entry, in: database)
            shard.notify("del", .generic, key: arguments[index], in: database.number)
            if effects.isOn { effects.remove(arguments[index], in: database, at: now) }
        }
    }
}
