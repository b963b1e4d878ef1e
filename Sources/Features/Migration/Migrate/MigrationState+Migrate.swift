import Commands
import Hooks
import Keyspace
import Links
import Logging
import Wire

// MIGRATE locks its keys, sends them as RESTORE commands or in pieces, deletes those that the target has stored, and unlocks.
// Requests for other keys are served meanwhile.
extension MigrationState {
    package mutating func begin(
        _ command: MigrateCommand, _ request: RequestCopy, in database: DatabaseIndex,
        for pending: PendingReply
    ) {
        transfersBegun += 1
        let keys = KeySelection(
            transfer: transfersBegun, origin: core, request: request, database: database,
            byCore: byCore(Array(command.keys), of: request), replaces: command.options.replaces,
            isCluster: isCluster)
        transfers[transfersBegun] = KeyTransfer(command, keys: keys, for: pending)
        actions.request(.lock(keys))
    }

    /// Keeps Node's handle of a transfer's locks until `.unlock`.
    package func keep(_ locks: any Sendable, of transfer: UInt64) { transfers[transfer]?.locks = locks }

    private func byCore(_ indices: [Int], of request: RequestCopy) -> [[Int]] {
        var byCore: [[Int]] = Array(repeating: [], count: coreCount)
        for index in indices { byCore[owner(of: request.arguments[index]).index].append(index) }
        return byCore
    }

    mutating func connect(
        _ number: UInt64, at now: Int64, _ settings: MigrationSettings, _ links: inout Links
    ) {
        guard let transfer = transfers[number] else { return }
        transfer.hasKeys = !transfer.isAnswered
        guard transfer.hasKeys else { return end(number, at: now) }
        if let index = transfer.largeKeys.first {
            let request = transfer.keys.request
            transfer.add(.probe) { KeySender.writeProbe(key: request.arguments[index].copied(), to: &$0) }
        }
        let destination = transfer.destination
        transfer.deadline = now + transfer.timeoutMillis
        closeIdleLinks(at: now, &links)
        if let index = idleLinks.lastIndex(where: { $0.destination == destination }) {
            return transfer.link = idleLinks.remove(at: index).link
        }
        let link = links.open(host: destination.host, port: destination.port, usesTLS: settings.usesTLS)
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

    mutating func continueTransfers(at moment: Moment, isStopping: Bool, _ links: inout Links) {
        let now = moment.millis
        closeIdleLinks(at: now, &links)
        for number in transfers.keys.sorted() {
            guard let transfer = transfers[number], let link = transfer.link else { continue }
            if !transfer.takeReplies(&link.input, now: now) { links.close(link, reason: "unexpected reply") }
            if now > transfer.deadline { links.close(link, reason: "timeout") }
            if isStopping { links.close(link, reason: "this node is stopping") }
            transfer.addPieces(at: moment.now, isCluster: isCluster)
            if !link.isClosed { startLargeKey(of: transfer) }
            if transfer.isAnswered {
                idleLinks.append((transfer.destination, link, now + Self.idleMillis))
                end(number, at: now)
            } else if case .closed(let reason) = link.state {
                transfer.error =
                    transfer.error ?? "IOERR error or timeout talking to the target instance: \(reason)"
                end(number, at: now)
            } else if transfer.setupReplies == 0 {
                transfer.sendSome(on: link, now: now, &links)
            }
        }
    }

    private mutating func startLargeKey(of transfer: KeyTransfer) {
        guard let takesPieces = transfer.takesPieces, transfer.current == nil, !transfer.isSerializing,
            takesPieces || transfer.commands.isEmpty, let index = transfer.largeKeys.popLast()
        else { return }
        var keys = transfer.keys
        if transfer.keysForValkey.contains(index) { keys.dialect = .valkey }
        let key = keys.request.arguments[index].copied()
        if takesPieces {
            let sender = KeySender(
                key: key, in: keys.database, window: KeyTransfer.window, replaces: keys.replaces,
                sendsAbsoluteTime: false)
            transfer.current = (index, sender)
            return drive(sender, for: [])
        }
        // The timeout is for the target, and does not count this node's own work.
        (transfer.isSerializing, transfer.deadline) = (true, .max)
        let keyCore = owner(of: key.span.raw)
        actions.append(.send(.serializeLarge(keys, key: index), to: keyCore))
    }

    private mutating func closeIdleLinks(at now: Int64, _ links: inout Links) {
        let excess = idleLinks.count - Self.idleLinksMax
        for (index, idle) in idleLinks.enumerated()
        where index < excess || now >= idle.end || !idle.link.input.isEmpty {
            links.close(idle.link, reason: "idle")
        }
        idleLinks.removeAll { $0.link.isClosed }
    }

    private mutating func end(_ number: UInt64, at now: Int64) {
        guard let transfer = transfers.removeValue(forKey: number) else { return }
        transfer.current?.sender.cancel()
        var moved = transfer.keys
        moved.byCore = byCore(transfer.keepsKeys ? [] : transfer.stored, of: transfer.keys.request)
        transfer.commands = []
        endingTransfers[number] = (transfer, coreCount)
        actions.append(.broadcast(.delete(moved)))
    }

    /// Replies once all cores have their deletions in the journal.
    mutating func noteDeleted(_ number: UInt64) {
        guard let (transfer, coresLeft) = endingTransfers.removeValue(forKey: number) else { return }
        guard coresLeft == 1 else { return endingTransfers[number] = (transfer, coresLeft - 1) }
        if let locks = transfer.locks { actions.request(.unlock(locks, transfer.pending.client)) }
        actions.reply(to: transfer.pending) { reply in
            if let error = transfer.error {
                reply.error(error)
            } else {
                reply.status(transfer.hasKeys ? "OK" : "NOKEY")
            }
        }
    }
}
