import Buffers
import Commands
import Hooks
import Keyspace
import MemoryBudget
import Service
import Wire

// MULTI, what is queued behind it, DISCARD.
extension CoreState {
    /// MULTI
    mutating func multi(_ index: ConnectionIndex) {
        guard !clients.connections[index].flags.contains(.inTransaction) else {
            return clients.connections[index].reply.error(Refusal.nested)
        }
        beginTransaction(index)
        clients.connections[index].reply.ok()
    }

    mutating func beginTransaction(_ index: ConnectionIndex) {
        _ = clients.transaction(of: index, &base)
        clients.connections[index].beginQueuing()
    }

    /// DISCARD
    mutating func discard(_ index: ConnectionIndex) {
        guard clients.connections[index].flags.contains(.inTransaction) else {
            return clients.connections[index].reply.error(Refusal.discardWithoutMulti)
        }
        forgetTransaction(index)
        clients.connections[index].reply.ok()
    }

    /// What was queued, and what is watched.
    package mutating func forgetTransaction(_ index: ConnectionIndex) {
        guard let transaction = clients.connections[index].transaction else { return }
        // Not that of one whose keys are held: those who hold them have looked.
        if clients.connections[index].heldLocks == nil {
            own.endWatches(transaction.watched, &base)
            base.outbox.recycle(transaction.commands)
        }
        clients.connections[index].detachTransaction()
    }

    /// A request behind MULTI. Returns nil if it is one of those that are executed at once.
    mutating func queue(_ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments)
        -> Progress?
    {
        guard let command = request.command else {
            guard arguments.count > 0 else { return nil }
            clients.connections[index].failedToQueue()
            return rejectUnknown(index, arguments)
        }
        let profile = base.commands.profile(of: command)
        if let progress = refuseToQueue(index, command, profile, arguments) {
            if case .goOn = progress { clients.connections[index].failedToQueue() }
            if command == .exec { forgetTransaction(index) }
            return progress
        }
        switch command {
        // They say themselves that they do not belong here.
        case .multi, .watch: return nil
        case .discard, .reset, .quit: return nil
        case .exec: return beginExec(index)
        default:
            var call = Call(
                command, arguments, hash: request.hash, database: clients.connections[index].database,
                now: base.now,
                flags: callFlags(index).union(.holdsKeys))
            call.knownSlot = request.place.slot
            return enqueue(index, call, profile)
        }
    }

    private mutating func enqueue(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        let transaction = clients.transaction(of: index, &base)
        let bytes = transaction.commands.body.requests.byteCount + call.arguments.bytes.byteCount
        guard
            bytes <= min(clients.inputBytesMax(index, base), HopBatch.bytesMax)
                || clients.isPrimaryLink(index)
        else {
            base.statistics.counters.queryBufferLimitDisconnections += 1
            requestClose(clients.connections[index].socket)
            return .stopAfter
        }
        // Nothing makes it divisible again, so the owners of further keys are of no interest. FLUSHALL has to pass `execute`.
        let division =
            transaction.division == .indivisible || call.command == .flushall
            ? .indivisible : base.division(of: call, profile)
        transaction.queue(
            call, profile, division.orWhole(on: base.id), from: clients.connections[index].socket,
            version: clients.connections[index].reply.version)
        if own.mayOutgrowRequest(call.command, call.arguments) { transaction.mayOutgrowRequests = true }
        let flags = flags(of: call.command, profile, call.arguments) ?? []
        transaction.flags = transaction.flags.including(flags)
        if call.command.runsScript,
            let declared = scripting.code.declaredFlags(of: call.command, call.arguments)
        {
            transaction.flags = transaction.flags.including(declared)
        }
        clients.connections[index].lastCommand = StatIndex(call)
        let start = clients.beginReply(index)
        clients.connections[index].reply.queued()
        endReply(index, since: start)
        enforceLimits(index)
        return .goOn
    }

    /// What is known to be wrong already, or has to wait. Nil if neither.
    private mutating func refuseToQueue(
        _ index: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress? {
        guard profile.accepts(argumentCount: arguments.count) else { return rejectCount(index, command) }
        if [.discard, .exec, .quit, .reset].contains(command) { return nil }
        if cluster.isOn, let progress = checkSlot(index, command, profile, arguments) { return progress }
        if let progress = admit(index, command, profile, arguments, isQueued: true) { return progress }
        if base.tuning.maxMemory > 0, couldNeverFit(index, command, profile, arguments) {
            return report(.lacksMemory(MemoryRefusal(by: .all, isHopeless: true)), to: index, command)
        }
        if profile.flags.contains(.noMulti) || Self.takesAllShards(command) {
            return reject(index, StatIndex(command)) { $0.error(Refusal.notInside) }
        }
        // A primary's commands have been checked, and may include Valkey's CLUSTER FLUSHSLOT.
        if command.isContainer, !clients.isPrimaryLink(index) {
            let call = Call(
                command, arguments, hash: .none, database: clients.connections[index].database, now: base.now)
            if refusesSubcommand(index, call) { return .goOn }
        }
        return nil
    }

    /// A transaction is admitted as a whole, so one that is larger than the node is refused like such a value.
    private func couldNeverFit(
        _ index: ConnectionIndex, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Bool {
        guard let transaction = clients.connections[index].transaction else { return false }
        return transaction.commands.body.requests.byteCount + arguments.bytes.byteCount
            > Thresholds(base.tuning.maxMemory).largestValue
            && judgesMemory(of: index) && profile.deniesOOM(command, arguments)
    }

    /// Commands that wait for an instant at which nobody holds any key, or for what comes after this one.
    static func takesAllShards(_ command: CommandID) -> Bool {
        switch command {
        case .bgsave, .bgrewriteaof, .debug, .migrate, .shutdown: true
        default: false
        }
    }
}
