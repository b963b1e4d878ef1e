import BasicContainers
import Buffers
import Commands
import Configuration
import Hooks
import MemoryBudget
import PubSub
import Service

// Applies `client-output-buffer-limit` and `maxmemory-clients` on the client's own core.
extension CoreState {
    /// What the reply to the connection's current command counts against; nil if it may have any size. Ask before
    /// `awaitPlace`, which uses up a CLIENT REPLY SKIP.
    @inline(__always)
    mutating func replyAccount(_ index: ConnectionIndex) -> OutputAccount? {
        tuning.limitsClients
            || connections[index].flags.contains(anyOf: [.dropsOutput, .subscribed, .scriptClient])
            ? openAccount(index) : nil
    }

    @inline(never)
    private mutating func openAccount(_ index: ConnectionIndex) -> OutputAccount? {
        let flags = connections[index].flags
        if flags.contains(.scriptClient) { return openScriptAccount(index) }
        guard flags.isDisjoint(with: .unlimited) else { return nil }
        let isSilenced = flags.contains(anyOf: flags.contains(.executing) ? .replyOff : .silenced)
        if isSilenced || connections[index].dropsOutput { return .discarding }
        if connections[index].account == nil { connections[index].account = OutputAccount(node.clientMemory) }
        updateAccount(index)
        return connections[index].account
    }

    /// A reply that another core builds for a script is limited by `lua-memory-limit`, like one of the script's own core.
    private mutating func openScriptAccount(_ index: ConnectionIndex) -> OutputAccount {
        let account = connections[index].account ?? OutputAccount(ClientMemory())
        account.update(queued: 0, outputMax: tuning.scripts.memoryLimit, memoryMax: 0)
        connections[index].account = account
        return account
    }

    /// Shows the connection's output and limits to the cores that build its replies.
    func updateAccount(_ index: ConnectionIndex) {
        guard let account = connections[index].account else { return }
        let flags = connections[index].flags
        account.update(
            queued: connections[index].outputBytes,
            outputMax: Int(clamping: tuning.outputLimit(of: flags).hardBytes),
            memoryMax: flags.contains(.noEvict) ? 0 : tuning.clientBytesMax)
        guard flags.contains(.shared) else { return }
        account.share(
            queued: connections[index].outputBytes, isInTransaction: flags.contains(.executing),
            nowMillis: now.rawValue)
    }

    /// Routes a command, and limits what it writes to the connection's output buffer.
    @inline(never)
    mutating func routeLimited(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ account: OutputAccount
    ) -> Progress {
        // Confirmations are sent although replies are off.
        if account === OutputAccount.discarding, CorePubSub.confirmsByPush(call.command) {
            return route(index, call, profile)
        }
        let room = account.room
        let start = connections[index].reply.buffer.count
        connections[index].reply.limit = start + room.bytes
        clientBudget.replying = index
        let progress = route(index, call, profile)
        clientBudget.replying = nil
        if connections[index].reply.isOverLimit { account.mark(room.limit) }
        connections[index].reply.limit = .max
        checkLimits(index)
        if connections[index].flags.contains(.closing) { connections[index].dropOutput() }
        return progress
    }

    /// The connection's buffers have grown or shrunk. May disconnect it, or other clients.
    @inline(__always)
    mutating func enforceLimits(_ index: ConnectionIndex) {
        // Also where the limit has been lifted since: a reply may have been abandoned under it.
        if tuning.limitsClients || connections[index].account != nil { checkLimits(index) }
    }

    @inline(never)
    private mutating func checkLimits(_ index: ConnectionIndex) {
        guard connections[index].flags.isDisjoint(with: .unlimited) else { return }
        if let limit = connections[index].account?.exceededLimit { return disconnect(index, over: limit) }
        updateAccount(index)
        if tuning.clientBytesMax > 0 { weighClient(index) }
    }

    /// Closes a client and frees its replies at once. A transaction that has begun to execute still runs to its end.
    mutating func disconnect(_ index: ConnectionIndex, over limit: ClientLimit) {
        // A running command holds an offset into the buffer; without a limit on all clients nobody notes whose that is.
        if clientBudget.replying == index || !tuning.limitsClients {
            connections[index].flags.insert(.dropsOutput)
        } else {
            connections[index].dropOutput()
        }
        guard !connections[index].isDisconnected else { return }
        switch limit {
        case .outputBuffer: statistics.counters.outputLimitDisconnections += 1
        case .memory: statistics.counters.clientsEvicted += 1
        }
        connections[index].account?.mark(limit)
        requestClose(connections[index].socket)
        recountClient(index)
        publishClientBytes()
    }
}

extension Connection {
    /// It is being closed, or will be when its transaction has been executed.
    var isDisconnected: Bool { flags.contains(.closing) || afterExec == .closes }
}
