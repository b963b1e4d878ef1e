import Commands
import Wire

/// Commands between MULTI and EXEC. They are sent in one piece at EXEC, so they can share a connection.
final class Transaction {
    var commands = ByteBuffer()
    var count = 0
    var slot: Slot?
    /// It has keys in several slots.
    var isSplit = false
    var isAborted = false
    /// It has a command without keys, such as PUBLISH, which must follow the client's earlier writes.
    var hasKeylessCommand = false
    var runsScripts = false
    var signal = Access.Signal.none
}

/// WATCH is state of a node's connection, so it needs one that the client has to itself.
struct Watch {
    let slot: Slot
    var backend: Backend?
    /// Changes may have been missed, so EXEC fails as if a key had changed.
    var isBroken = false
}

extension Router {
    func queueInTransaction(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard let transaction = client.transaction else { return true }
        let slots = slots(arguments, spec)
        guard Subscription.Kind(spec.id) == nil,
            !slots.isEmpty || spec.id.runsScript
                || [.ping, .echo, .time, .publish, .unwatch].contains(spec.id)
        else {
            return refuse(client, "ERR the proxy cannot run '\(spec.name)' in a transaction: it has no key")
        }
        transaction.slot = transaction.slot ?? slots.first
        if slots.isEmpty { transaction.hasKeylessCommand = true }
        if !slots.allSatisfy({ $0 == transaction.slot }) {
            if let error = obstacleToSplit(arguments, spec, slots, of: client) {
                return refuse(client, error)
            }
            transaction.isSplit = true
        }
        if !transaction.isAborted { transaction.commands.append(command: arguments) }
        if spec.id.runsScript { transaction.runsScripts = true }
        if spec.id.signal != .none { transaction.signal = .other }
        transaction.count += 1
        guard transaction.commands.count <= options.clientBytesMax else {
            return refuse(client, "ERR the transaction exceeds the proxy's --client-buffer-mb")
        }
        answer(client) { $0.queued() }
        return true
    }

    func controlTransaction(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        let isInOneSlot = client.transaction.map { !$0.isSplit && !$0.hasKeylessCommand } ?? true
        let joinsPipeline = client.watch == nil && spec.id != .watch && isInOneSlot
        guard joinsPipeline || client.admits(.everything) else { return false }
        switch (spec.id, client.transaction) {
        case (.multi, nil):
            client.transaction = Transaction()
            client.transaction?.slot = client.watch?.slot
            answer(client) { $0.ok() }
        case (.multi, _): answer(client) { $0.error("ERR MULTI calls can not be nested") }
        case (.watch, nil): watch(arguments, slots(arguments, spec), of: client)
        case (.watch, _): answer(client) { $0.error("ERR WATCH inside MULTI is not allowed") }
        case (.exec, let transaction?): execute(transaction, of: client)
        case (.exec, nil), (.discard, nil):
            answer(client) { $0.error("ERR \(spec.name.uppercased()) without MULTI") }
        default:
            (client.transaction, client.watch) = (nil, nil)
            answer(client) { $0.ok() }
        }
        return true
    }

    private func watch(_ arguments: Arguments, _ slots: [Slot], of client: Client) {
        let slot = client.watch?.slot ?? slots[0]
        guard slots.allSatisfy({ $0 == slot }) else { return answer(client) { $0.error(Self.crossSlot) } }
        let request = makeRequest(for: client)
        request.state.slot = slot
        request.state.isRepeatable = true
        request.state.kind = client.watch == nil ? .firstWatch : .laterWatch
        request.command.append(command: arguments)
        client.enqueue(request, .everything, bytes: request.command.count)
        if let watch = client.watch { return send(request, under: watch) }
        client.watch = Watch(slot: slot)
        dispatch(request)
    }

    private func execute(_ transaction: Transaction, of client: Client) {
        let watch = client.watch.take()
        client.transaction = nil
        guard !transaction.isAborted else {
            return answer(client) { $0.error("EXECABORT Transaction discarded because of previous errors.") }
        }
        if transaction.isSplit { return executeSplit(transaction, under: watch, of: client) }
        let request = makeRequest(for: client)
        if transaction.runsScripts {
            request.state.scriptUse = scriptUse(of: transaction.commands, of: client)
        }
        request.aim(at: transaction.slot)
        request.state.leadingReplies = 1 + transaction.count
        request.command.append(texts: ["MULTI"])
        request.command.append(contentsOf: transaction.commands)
        request.command.append(texts: ["EXEC"])
        let access = Access(
            key: nil, isWrite: true, slot: transaction.hasKeylessCommand ? nil : transaction.slot,
            signal: transaction.signal)
        guard let watch else {
            return submit(request, CollectionOfOne(access), bytes: request.command.count, of: client)
        }
        client.enqueue(request, .everything, bytes: request.command.count)
        request.state.kind = .watchedExec
        send(request, under: watch)
    }

    func send(_ request: Request, under watch: Watch) {
        guard !watch.isBroken, let backend = watch.backend, !backend.isClosed else {
            return loseWatch(request)
        }
        send(request, over: backend)
    }

    /// Answers a request that cannot run on the connection that watches the keys.
    func loseWatch(_ request: Request) {
        if request.state.kind == .watchedExec { return complete(request) { $0.nullArray() } }
        request.client?.watch?.isBroken = true
        complete(request) { $0.ok() }
    }
}
