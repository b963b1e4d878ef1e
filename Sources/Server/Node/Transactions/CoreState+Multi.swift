import Buffers
import Commands
import Hooks
import Service
import Wire

// MULTI, what is queued behind it, DISCARD.
extension CoreState {
    /// MULTI
    mutating func multi(_ index: ConnectionIndex) {
        guard !connections[index].flags.contains(.inTransaction) else {
            return connections[index].reply.error(Refusal.nested)
        }
        _ = transaction(of: index)
        connections[index].flags.insert(.inTransaction)
        connections[index].reply.ok()
    }

    /// What the client queues and watches; new if there is nothing yet.
    mutating func transaction(of index: ConnectionIndex) -> Transaction {
        if let transaction = connections[index].transaction { return transaction }
        let transaction = Transaction(commands: outbox.emptyBatch())
        connections[index].transaction = transaction
        return transaction
    }

    /// DISCARD
    mutating func discard(_ index: ConnectionIndex) {
        guard connections[index].flags.contains(.inTransaction) else {
            return connections[index].reply.error(Refusal.discardWithoutMulti)
        }
        forgetTransaction(index)
        connections[index].reply.ok()
    }

    /// What was queued, and what is watched.
    mutating func forgetTransaction(_ index: ConnectionIndex) {
        guard let transaction = connections[index].transaction else { return }
        // Not that of one whose keys are held: those who hold them have looked.
        if connections[index].hold == nil {
            endWatches(transaction.watched)
            outbox.recycle(transaction.commands)
        }
        detachTransaction(index)
    }

    /// It goes on without the connection, or is over.
    mutating func detachTransaction(_ index: ConnectionIndex) {
        connections[index].flags.subtract([.inTransaction, .awaitsWatch])
        (connections[index].transaction, connections[index].hold) = (nil, nil)
    }

    /// A request behind MULTI. Returns nil if it is one of those that are executed at once.
    mutating func queue(_ index: ConnectionIndex, _ request: PendingRequest, _ arguments: Arguments)
        -> Progress?
    {
        guard let command = request.command else {
            guard arguments.count > 0 else { return nil }
            connections[index].transaction?.hasErrors = true
            return rejectUnknown(index, arguments)
        }
        let profile = commands.profile(of: command)
        if let progress = refuseToQueue(index, command, profile, arguments) {
            if case .goOn = progress { connections[index].transaction?.hasErrors = true }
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
                command, arguments, hash: request.hash, database: connections[index].database, now: now,
                flags: callFlags(index).union(.holdsKeys))
            call.knownSlot = request.place.slot
            return enqueue(index, call, profile)
        }
    }

    private mutating func enqueue(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        let transaction = transaction(of: index)
        let bytes = transaction.commands.body.requests.byteCount + call.arguments.bytes.byteCount
        guard bytes <= min(tuning.queryBufferLimit, HopBatch.bytesMax) || isPrimaryLink(index) else {
            statistics.counters.queryBufferLimitDisconnections += 1
            requestClose(connections[index].socket)
            return .stopAfter
        }
        // Nothing makes it divisible again, so the owners of further keys are of no interest.
        let division = transaction.division == .indivisible ? .indivisible : division(of: call, profile)
        transaction.queue(
            call, profile, division.orWhole(on: id), from: connections[index].socket,
            version: connections[index].reply.version)
        if mayOutgrowRequest(call.command, call.arguments) { transaction.mayOutgrowRequests = true }
        let flags = flags(of: call.command, profile, call.arguments) ?? []
        transaction.flags = transaction.flags.including(flags)
        if call.command.runsScript,
            let declared = scripting.code.declaredFlags(of: call.command, call.arguments)
        {
            transaction.flags = transaction.flags.including(declared)
        }
        if flags.contains(.denyOOM) { transaction.needsMemory = true }
        connections[index].lastCommand = StatIndex(call)
        let start = beginReply(index)
        connections[index].reply.queued()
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
        if profile.flags.contains(.noMulti) || Self.takesAllShards(command) {
            return reject(index, StatIndex(command)) { $0.error(Refusal.notInside) }
        }
        // A primary's commands have been checked, and may include Valkey's CLUSTER FLUSHSLOT.
        if command.isContainer, !isPrimaryLink(index) {
            let call = Call(command, arguments, hash: .none, database: connections[index].database, now: now)
            if refusesSubcommand(index, call) { return .goOn }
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
