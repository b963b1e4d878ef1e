import Buffers
import Commands
import Hooks
import PubSub

// Applies `client-output-buffer-limit` and `maxmemory-clients` on the client's own core.
extension CoreState {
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
        let start = clients.connections[index].reply.buffer.count
        clients.connections[index].reply.limit = start + room.bytes
        clients.clientBudget.replying = index
        let progress = route(index, call, profile)
        clients.clientBudget.replying = nil
        if clients.connections[index].reply.isOverLimit { account.mark(room.limit) }
        clients.connections[index].reply.limit = .max
        checkLimits(index)
        if clients.connections[index].flags.contains(.closing) { clients.connections[index].dropOutput() }
        return progress
    }

    /// The connection's buffers have grown or shrunk. May disconnect it, or other clients.
    @inline(__always)
    mutating func enforceLimits(_ index: ConnectionIndex) {
        // Also where the limit has been lifted since: a reply may have been abandoned under it.
        if base.tuning.limitsClients || clients.connections[index].account != nil { checkLimits(index) }
    }

    @inline(never)
    private mutating func checkLimits(_ index: ConnectionIndex) {
        guard clients.connections[index].flags.isDisjoint(with: .unlimited) else { return }
        if let limit = clients.connections[index].account?.exceededLimit {
            return disconnect(index, over: limit)
        }
        clients.updateAccount(index, base)
        if base.tuning.clientBytesMax > 0 { weighClient(index) }
    }

    /// Closes a client and frees its replies at once. A transaction that has begun to execute still runs to its end.
    mutating func disconnect(_ index: ConnectionIndex, over limit: ClientLimit) {
        // A running command holds an offset into the buffer; without a limit on all clients nobody notes whose that is.
        if clients.clientBudget.replying == index || !base.tuning.limitsClients {
            clients.connections[index].dropOutputAtFlush()
        } else {
            clients.connections[index].dropOutput()
        }
        guard !clients.connections[index].isDisconnected else { return }
        switch limit {
        case .outputBuffer: base.statistics.counters.outputLimitDisconnections += 1
        case .memory: base.statistics.counters.clientsEvicted += 1
        }
        clients.connections[index].account?.mark(limit)
        requestClose(clients.connections[index].socket)
        recountClient(index)
        clients.publishClientBytes(base)
    }
}

extension Connection {
    /// It is being closed, or will be when its transaction has been executed.
    var isDisconnected: Bool { flags.contains(.closing) || afterExec == .closes }
}
