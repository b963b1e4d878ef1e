import ReplicationProtocol
import Commands
import Reactor
import Wire

/// A WAIT that has not been answered. Lives on the core of its connection, which has one at most.
struct ReplicaWait {
    let socket: SocketID
    let ticket: UInt32
    let offset: Int64
    let replicas: Int64
    var deadline: Int64
}

/// Consecutive writes of one connection whose replies wait for `sync-replicas`. Lives on the connection's core.
///
/// The writes of one turn share a round trip to the replicas. Any other command waits until they are settled, so the
/// reply buffer holds nothing else from `start` on, and a time-out can turn each of those replies into an error.
struct HeldWrites {
    let start: Int
    /// Its turn is over: later writes wait too.
    var isSealed = false
    var blocksConnection = false
    /// Both are set once all of the writes have been executed.
    var offset: Int64?
    var deadline: Int64?
}

extension CoreState {
    /// WAIT numreplicas timeout
    mutating func waitForReplicas(_ index: Int, _ call: borrowing Call) throws(ReplicationError) -> Progress {
        guard !replication.isReplica else {
            throw ReplicationError("ERR WAIT cannot be used with replica instances.")
        }
        guard let replicas = Decimal.parse(call.arguments[1]) else { throw .notInteger }
        guard let millis = Decimal.parse(call.arguments[2]) else {
            throw ReplicationError("ERR timeout is not an integer or out of range")
        }
        guard millis >= 0 else { throw ReplicationError("ERR timeout is negative") }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        publishEffects()
        let offset = node.journal.offset
        let count = node.replication.roster.count(reaching: offset)
        guard count < replicas, !connections[index].flags.contains(.executing) else {
            connections[index].reply.integer(count)
            return .goOn
        }
        let wait = ReplicaWait(
            socket: connections[index].socket, ticket: awaitPlace(slot: index), offset: offset,
            replicas: replicas,
            deadline: millis == 0 ? .max : replicationClock + 1 + min(millis, 1 << 40))
        replication.waits.append(wait)
        (replication.isInUse, replication.wantsAcks) = (true, true)
        blockOpenEnded(slot: index)
        return .stopAfter
    }

    /// A client has closed its side: its WAIT is answered in this turn. False if it has none.
    mutating func cutReplicaWaitShort(on socket: SocketID) -> Bool {
        guard let wait = replication.waits.firstIndex(where: { $0.socket == socket }) else { return false }
        replication.waits[wait].deadline = 0
        return true
    }

    /// Before a write under `sync-replicas`: holds the connection's replies. Nil if the write may go on.
    @inline(never)
    mutating func holdReplyForReplicas(_ index: Int, for command: CommandID? = nil) -> Progress? {
        if needsNoReplicas(index, command) { return nil }
        guard connections[index].flags.isDisjoint(with: [.awaitsReplicas, .executing]) else { return nil }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        connections[index].flags.insert(.awaitsReplicas)
        replication.heldWrites[connections[index].socket] = HeldWrites(
            start: connections[index].reply.buffer.count)
        replication.isInUse = true
        return nil
    }

    /// Whether a connection with held replies has to wait before this command; if so it is blocked.
    mutating func waitsBehindHeldWrites(_ index: Int, _ command: CommandID?) -> Bool {
        let socket = connections[index].socket
        guard !connections[index].flags.contains(.executing), let held = replication.heldWrites[socket] else {
            return false
        }
        // A command that may block would hold back the replies before it for as long as it waits.
        let flags = command.map { commands.profile(of: $0).flags } ?? []
        if !held.isSealed, flags.contains(.write), !flags.contains(.blocking) { return false }
        replication.heldWrites[socket]?.blocksConnection = true
        block(slot: index)
        return true
    }

    /// Answers those whose replicas have caught up or whose time is over.
    mutating func settleReplicaWaits() {
        let roster = rosterAwaitingAck()
        let waits = replication.waits
        replication.waits = []
        for wait in waits where isCurrent(wait.socket) {
            let count = roster.count(reaching: wait.offset)
            var reply = ReplyWriter(version: .v2)
            if replication.isReplica {
                reply.error("UNBLOCKED this node has become a replica" as StaticString)
            } else if count >= wait.replicas || replicationClock >= wait.deadline || isStopping {
                reply.integer(count)
            } else {
                replication.waits.append(wait)
                continue
            }
            fulfil(wait.socket, ticket: wait.ticket, with: reply.buffer.bytes)
            unblock(wait.socket)
        }
        for (socket, held) in replication.heldWrites.sorted(by: { $0.key.slot < $1.key.slot }) {
            replication.heldWrites[socket] = isCurrent(socket) ? settle(held, of: socket, roster) : nil
        }
    }

    /// The roster as it is now; the next acknowledgement wakes this core.
    func rosterAwaitingAck() -> ReplicaRoster {
        let core = id
        return node.replication.acknowledgements.withLock { shared in
            shared.waitingCores.insert(core)
            return shared.roster
        }
    }

    /// Returns nil once the replies may go.
    private mutating func settle(_ writes: HeldWrites, of socket: SocketID, _ roster: ReplicaRoster)
        -> HeldWrites?
    {
        let (index, wanted) = (Int(socket.slot), tuning.replication.syncReplicas)
        var held = writes
        held.isSealed = true
        if held.offset == nil {
            let isRunning =
                connections[index].flags.contains(.executing)
                || connections[index].flags.contains(.blocked) && !held.blocksConnection
                    && !connections[index].flags.contains(.paused)
            guard connections[index].order.isEmpty, !isRunning else { return held }
            publishEffects()
            (held.offset, held.deadline) = (
                node.journal.offset, replicationClock + tuning.replication.syncTimeoutMillis
            )
            replication.wantsAcks = true
        }
        // A replica's offsets may be those of another history.
        let count = replication.isReplica ? 0 : roster.count(reaching: held.offset ?? .max)
        if count < wanted, !connections[index].dropsOutput, connections[index].reply.buffer.count > held.start
        {
            guard replicationClock >= held.deadline ?? 0 || replication.isReplica else { return held }
            ReplyScan.fail(
                from: held.start, in: &connections[index].reply,
                with:
                    "REPLTIMEOUT The write was applied on the primary, but only \(count) of \(wanted) replicas acknowledged it within sync-replicas-timeout"
            )
        }
        connections[index].flags.remove(.awaitsReplicas)
        addToFlushList(slot: index)
        if held.blocksConnection { unblock(socket) }
        return nil
    }

    /// One request per turn serves all that have begun to wait in it.
    mutating func requestAcksIfWanted() {
        guard replication.wantsAcks else { return }
        replication.wantsAcks = false
        sendToReplicas(Self.getAckCommand)
    }

    private static let getAckCommand = Array("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n".utf8)
}
