import Commands
import Hooks
import Service
import Wire

// MULTI, what is queued behind it, DISCARD.
extension CoreState {
    /// MULTI
    mutating func multi(_ slot: Int) {
        guard !connections[slot].flags.contains(.inTransaction) else {
            return connections[slot].reply.error(Refusal.nested)
        }
        _ = transaction(of: slot)
        connections[slot].flags.insert(.inTransaction)
        connections[slot].reply.ok()
    }

    /// What the client queues and watches; new if there is nothing yet.
    mutating func transaction(of slot: Int) -> Transaction {
        if let transaction = connections[slot].transaction { return transaction }
        let transaction = Transaction(commands: outbox.emptyBatch())
        connections[slot].transaction = transaction
        return transaction
    }

    /// DISCARD
    mutating func discard(_ slot: Int) {
        guard connections[slot].flags.contains(.inTransaction) else {
            return connections[slot].reply.error(Refusal.discardWithoutMulti)
        }
        forgetTransaction(slot)
        connections[slot].reply.ok()
    }

    /// What was queued, and what is watched.
    mutating func forgetTransaction(_ slot: Int) {
        guard let transaction = connections[slot].transaction else { return }
        // Not that of one whose keys are held: those who hold them have looked.
        if connections[slot].hold == nil {
            endWatches(transaction.watched)
            outbox.recycle(transaction.commands)
        }
        detachTransaction(slot)
    }

    /// It goes on without the connection, or is over.
    mutating func detachTransaction(_ slot: Int) {
        connections[slot].flags.subtract([.inTransaction, .awaitsWatch])
        (connections[slot].transaction, connections[slot].hold) = (nil, nil)
    }

    /// A request behind MULTI. Returns nil if it is one of those that are executed at once.
    mutating func queue(_ slot: Int, _ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        guard let command = request.command else {
            guard arguments.count > 0 else { return nil }
            connections[slot].transaction?.hasErrors = true
            return rejectUnknown(slot, arguments)
        }
        let profile = commands.profile(of: command)
        if let progress = refuseToQueue(slot, command, profile, arguments) {
            if case .goOn = progress { connections[slot].transaction?.hasErrors = true }
            if command == .exec { forgetTransaction(slot) }
            return progress
        }
        switch command {
        // They say themselves that they do not belong here.
        case .multi, .watch: return nil
        case .discard, .reset, .quit: return nil
        case .exec: return beginExec(slot)
        default:
            let call = Call(
                command, arguments, hash: request.hash, database: connections[slot].database, now: now,
                flags: callFlags(slot).union(.holdsKeys))
            return enqueue(slot, call, profile)
        }
    }

    private mutating func enqueue(_ slot: Int, _ call: borrowing Call, _ profile: CommandProfile) -> Progress
    {
        let transaction = transaction(of: slot)
        let bytes = transaction.commands.body.bytes.count + call.arguments.bytes.byteCount
        guard bytes <= min(tuning.queryBufferLimit, HopBatch.bytesMax) || isPrimaryLink(slot) else {
            statistics.counters.queryBufferLimitDisconnections += 1
            requestClose(connections[slot].socket)
            return .stopAfter
        }
        transaction.queue(
            call, profile, owner: executor(of: call, profile), from: connections[slot].socket,
            version: connections[slot].reply.version)
        let flags = flags(of: call.command, profile, call.arguments) ?? []
        transaction.flags = transaction.flags.including(flags)
        if call.command.runsScript,
            let declared = scripting.code.declaredFlags(of: call.command, call.arguments)
        {
            transaction.flags = transaction.flags.including(declared)
        }
        if flags.contains(.denyOOM) { transaction.needsMemory = true }
        connections[slot].lastCommand = StatIndex(call)
        let start = beginReply(slot: slot)
        connections[slot].reply.queued()
        endReply(slot: slot, since: start)
        enforceLimits(slot)
        return .goOn
    }

    /// What is known to be wrong already, or has to wait. Nil if neither.
    private mutating func refuseToQueue(
        _ slot: Int, _ command: CommandID, _ profile: CommandProfile, _ arguments: Arguments
    ) -> Progress? {
        guard profile.accepts(argumentCount: arguments.count) else { return rejectCount(slot, command) }
        if [.discard, .exec, .quit, .reset].contains(command) { return nil }
        if cluster.isOn, let progress = checkSlot(slot, command, profile, arguments) { return progress }
        if let progress = admit(slot, command, profile, arguments, isQueued: true) { return progress }
        if profile.flags.contains(.noMulti) || Self.takesAllShards(command) {
            return reject(slot, StatIndex(command)) { $0.error(Refusal.notInside) }
        }
        // A primary's commands have been checked, and may include Valkey's CLUSTER FLUSHSLOT.
        if command.isContainer, !isPrimaryLink(slot) {
            let call = Call(command, arguments, hash: .none, database: connections[slot].database, now: now)
            if refusesSubcommand(slot, call) { return .goOn }
        }
        return nil
    }

    /// Commands that wait for an instant at which nobody holds any key, or for what comes after this one.
    static func takesAllShards(_ command: CommandID) -> Bool {
        switch command {
        case .bgsave, .bgrewriteaof, .debug, .migrate, .shutdown: true
        default: false
        }
    }
}
