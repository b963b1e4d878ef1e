import CacheTables
import Commands
import Hooks
import Keyspace
import Scripting
import Service
import Wire

/// One core's part in serving the read copies of hot keys. Those of its own keys are planned in its shard (`CopiedKeys`).
struct ReadCopyState {
    var table = CopyTable()
    /// By connection. Kept up only while the table is not empty: a copy becomes valid after what was forwarded before it came.
    var forwarded: [ForwardedRequests] = []
    var readsServed = 0
    var copiesMade = 0
    /// When the reads of this core's copies are counted next, in milliseconds.
    var nextCount = 0
}

// The connection's side of read copies: serves GET from them, and revokes them for the writes that it sends to other cores.
//
// The owner revokes a copy before the key changes, which is enough for linearizability. It is not enough for a pipeline: while
// `SET data` waits in the owner's mailbox, the same connection may read `data`, and so may a client that has seen the effect of the
// pipeline's next command. So the core that dispatches a write revokes the copy too. Reads are then forwarded, and the mail order
// (`PostOffice`) puts them behind the write.
extension CoreState {
    /// Before a request is forwarded to the one core that owns its keys. Returns nil if it is to be forwarded.
    @inline(never)
    mutating func consultCopies(_ index: Int, _ call: borrowing Call, owner: CoreID) -> Progress? {
        refreshForwarded(index)
        if call.command != .get {
            revokeCopies(writtenBy: call.command, call.arguments)
        } else if mayReadCopy(index, call),
            let found = caching.copies.table.find(
                call.arguments[1], hash: call.hash.rawValue, database: call.database.number,
                at: call.now.rawValue)
        {
            switch caching.copies.forwarded[index].verdict(onReadOf: owner.index) {
            case .serve: return serveCopy(found, to: index, call)
            case .wait: return stopUntilAnswered(index)
            case .forward: break
            }
        }
        caching.copies.forwarded[index].note(core: owner.index)
        return nil
    }

    /// Before a command that may involve several cores is routed.
    @inline(never)
    mutating func prepareCopies(_ index: Int, forSpread call: borrowing Call) {
        noteForwardedToAny(index)
        revokeCopies(writtenBy: call.command, call.arguments)
    }

    /// Before `EXEC`.
    @inline(never)
    mutating func prepareCopiesForExec(_ index: Int) {
        noteForwardedToAny(index)
        guard let queued = connections[index].transaction?.commands else { return }
        revokeCopies(writtenBy: queued.body)
    }

    /// Before a script is sent to the one core that runs it.
    @inline(never)
    mutating func prepareCopies(
        _ index: Int, forScript request: ScriptRequest, _ arguments: Arguments, on core: CoreID
    ) {
        refreshForwarded(index)
        caching.copies.forwarded[index].note(core: core.index)
        // One that takes all shards stops its connection until it has run.
        guard !request.isReadOnly, !request.isExclusive else { return }
        guard request.script.reach == .declared else { return caching.copies.table.revokeAll(of: core.index) }
        for key in 3..<(3 + request.keyCount) {
            caching.copies.table.revoke(hash: shard.hash(arguments[key]).rawValue)
        }
    }

    /// The owner has to see a tracking client's read, and decides about one in a transaction or a moving slot.
    private func mayReadCopy(_ index: Int, _ call: borrowing Call) -> Bool {
        call.flags.isDisjoint(with: [.holdsKeys, .checksKeys, .noTouch, .replays])
            && !connections[index].flags.contains(.tracking)
    }

    private mutating func serveCopy(_ found: Int, to index: Int, _ call: borrowing Call) -> Progress {
        let start = beginReply(slot: index)
        caching.copies.table.serve(found, to: &connections[index].reply)
        caching.copies.readsServed &+= 1
        shard.countHitOfCopy()
        connections[index].lastCommand = StatIndex(.get)
        noteExecution(index, of: StatIndex(.get), replySince: start, call)
        endReply(slot: index, since: start)
        return .goOn
    }

    private func revokeCopies(writtenBy queued: borrowing HopBatch.Body) {
        for request in queued.requests {
            revokeCopies(writtenBy: request.command, queued.arguments(of: request))
        }
    }

    private func revokeCopies(writtenBy command: CommandID, _ arguments: Arguments) {
        let profile = commands.profile(of: command)
        guard profile.flags.contains(.write) else { return }
        if profile.isForEveryShard { return caching.copies.table.revokeAll() }
        for key in command.keyIndices(in: arguments) {
            caching.copies.table.revoke(hash: shard.hash(arguments[key]).rawValue)
        }
    }

    private mutating func noteForwardedToAny(_ index: Int) {
        refreshForwarded(index)
        caching.copies.forwarded[index].note(core: nil)
    }

    private mutating func refreshForwarded(_ index: Int) {
        while caching.copies.forwarded.count <= index { caching.copies.forwarded.append(ForwardedRequests()) }
        if connections[index].order.isEmpty { caching.copies.forwarded[index] = ForwardedRequests() }
    }
}
