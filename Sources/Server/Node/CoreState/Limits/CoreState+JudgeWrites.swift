import Commands
import Hooks
import Keyspace
import MemoryBudget
import Reactor
import Scripting
import Wire

// A write that runs later than it was admitted, or on another core, is judged again right before it runs: many may be on their way, and
// each may grow far beyond its size.
extension CoreState {
    /// Whether the core that runs a client's writes has to judge them again.
    @inline(__always)
    func judgesMemory(of index: ConnectionIndex) -> Bool {
        (base.tuning.maxMemory > 0 || own.memory.groups.areEnforced)
            && clients.connections[index].flags.isDisjoint(with: [.executing, .primaryLink, .regionLink])
    }

    @inline(__always)
    func needsMemory(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        judgesMemory(of: index)
            && base.commands.profile(of: call.command).deniesOOM(call.command, call.arguments)
            && !isCopy(index, call.command)
    }

    /// Whether a command may store far more than it sends, under a limit. It then does not travel where nothing can be evicted for it.
    @inline(__always)
    func mayOutgrowLimit(_ index: ConnectionIndex, _ call: borrowing Call) -> Bool {
        needsMemory(index, call) && own.mayOutgrowRequest(call.command, call.arguments)
    }

    /// An owner cannot make a write wait, since the write may hold the very keys that eviction needs.
    private mutating func refusal(of write: PendingWrite) -> MemoryRefusal? {
        var marks = WaitingWrites.Marks()
        guard case .lacksMemory(let refusal) = askLimits(for: write, marks: &marks) else { return nil }
        return refusal
    }

    /// A limit is passed when a write of a batch is about to run. False if the write is refused.
    @inline(never)
    mutating func judgeWrite(at index: Int, _ body: inout HopBatch.Body) -> Bool {
        let (request, group) = (body.requests[index], body.group(at: index))
        noteSituation(
            "a wave appends to compressed values on a full node",
            if: request.command == .append && own.compression.isInUse)
        noteSituation(
            "a write runs on a full node ahead of a step that has been granted the shard",
            if: own.locks.isWholeShardHeld)
        let kind: WriteKind = own.mayOutgrow(group, in: body) ? .unbounded : .asSent
        var write = own.pendingWrite(kind, of: request.command, body.arguments(of: request))
        if request.attachment != nil || group.count > 1 {
            (write.groups, write.payer) = (own.groupsWritten(by: group, in: body, base), nil)
        }
        write.isRefusable = !request.asker.isShare
        guard let found = refusal(of: write) else { return true }
        if let command = ShardOwner.commandOfRefused(request.command, body.arguments(of: request)) {
            body.requests[index].command = command
            return true
        }
        refuse(at: index, &body, with: own.error(for: found))
        return false
    }

    /// Before a script runs. Its first write to a full group is refused, if it gets there.
    mutating func judge(_ script: inout ScriptRequest, _ arguments: Arguments) {
        guard script.needsMemory, own.isOverMemory(base) else { return }
        var groups = own.memory.groups.limitedGroups(
            of: script.command.keyIndices(in: arguments), in: arguments, on: own.shard)
        if script.script.reach != .declared { groups += own.memory.overfullGroups(on: &own.shard) }
        noteSituation(
            "a script that computes its keys meets a full group",
            if: script.script.reach != .declared && !groups.isEmpty)
        let write = PendingWrite(.unbounded)
        var marks = WaitingWrites.Marks()
        for group in groups { _ = askLimit(.group(group), for: write, marks: &marks) }
        if refusal(of: write) != nil { script.lacksMemory = true }
    }

    // MARK: Results across cores
    //
    // They lock their destinations while they queue, and those may be all that could be evicted. So a connection sends one at first, and
    // then as many as would fit if they were as large as the last.

    /// The error for a result that does not fit.
    mutating func refusalOfResult(of command: CommandID, _ arguments: Arguments) -> String? {
        guard own.isOverMemory(base) else { return nil }
        return refusal(of: own.pendingWrite(.result, of: command, arguments)).map { own.error(for: $0) }
    }

}

extension Call {
    /// COPY may name another one.
    var databaseOfResult: DatabaseIndex {
        guard command == .copy else { return database }
        for place in (3..<max(3, arguments.count - 1)).reversed() where arguments[place].spells("db") {
            guard let number = Decimal.parse(arguments[place + 1]),
                (0..<Int64(databaseCount)).contains(number)
            else { break }
            return DatabaseIndex(number: Int(number))
        }
        return database
    }
}
