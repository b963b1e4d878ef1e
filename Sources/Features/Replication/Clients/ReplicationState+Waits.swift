import Commands
import Configuration
import Hooks
import ReplicationProtocol
import Synchronization
import Wire

/// The arguments of WAIT.
package struct WaitCommand {
    let replicas: Int64
    /// 0: no limit.
    let millis: Int64
    /// False in a transaction.
    let mayBlock: Bool
}

/// A WAIT that has not been answered. Lives on the core of its connection, which has one at most.
struct ReplicaWait {
    let reply: PendingReply
    let offset: Int64
    let replicas: Int64
    var deadline: Int64
}

/// Consecutive writes of one connection whose replies wait for `sync-replicas`. Lives on the connection's core.
///
/// The requests of one turn share a round trip to the replicas. Each has one reply in the buffer from `start` on, so a time-out can turn
/// those of the writes into errors. Any request that might have none or several, or wait for long, comes after they are settled.
struct HeldWrites {
    let start: Int
    /// For each request so far, whether it is a write. Nil if some of them have no reply: then only writes join them.
    var areWrites: [Bool]?
    /// The request that is being dispatched is a write.
    var isWriting = true
    /// Its turn is over: later writes wait too.
    var isSealed = false
    var blocksConnection = false
    /// Its last command waits for a key, and whatever ends that wait also wakes the core.
    var isParked = false
    /// Both are set once all of the writes have been executed.
    var offset: Int64?
    var deadline: Int64?
}

/// How far a connection with held writes is.
package struct HeldClient {
    /// It is in the middle of EXEC, or awaits replies from other cores.
    package var isExecuting = false
    /// It is blocked by something other than a pause.
    package var isBlocked = false
    /// It waits for a key, as in BLPOP.
    package var isParked = false
    /// Nobody will read its replies.
    package var dropsOutput = false

    package init() {}
}

extension ReplicationState {
    // MARK: WAIT

    /// WAIT numreplicas timeout
    func wait(_ arguments: Arguments, _ client: ReplicationClient) throws(ReplicationError)
        -> ReplicationCommandOutcome
    {
        guard !isReplica else { throw ReplicationError("ERR WAIT cannot be used with replica instances.") }
        guard let replicas = Decimal.parse(arguments[1]) else { throw .notInteger }
        guard let millis = Decimal.parse(arguments[2]) else {
            throw ReplicationError("ERR timeout is not an integer or out of range")
        }
        guard millis >= 0 else { throw ReplicationError("ERR timeout is negative") }
        return .wait(WaitCommand(replicas: replicas, millis: millis, mayBlock: !client.isInTransaction))
    }

    /// The reply to a WAIT for the stream up to `offset`; nil if the client has to `beginWait`.
    package func answerAtOnce(_ command: WaitCommand, offset: Int64) -> Int? {
        let count = shared.offsets.count(reaching: offset)
        return count < command.replicas && command.mayBlock ? nil : count
    }

    package mutating func beginWait(_ command: WaitCommand, offset: Int64, reply: PendingReply) {
        let deadline = command.millis == 0 ? .max : clock + 1 + min(command.millis, 1 << 40)
        waits.append(
            ReplicaWait(reply: reply, offset: offset, replicas: command.replicas, deadline: deadline))
        (isInUse, wantsAcks) = (true, true)
    }

    /// A client has closed its side: its WAIT is answered in this turn. False if it has none.
    package mutating func cutWaitShort(of client: ClientID) -> Bool {
        guard let index = waits.firstIndex(where: { $0.reply.client == client }) else { return false }
        waits[index].deadline = 0
        return true
    }

    package mutating func clientClosed(_ client: ClientID) {
        if !waits.isEmpty { waits.removeAll { $0.reply.client == client } }
        if !heldWrites.isEmpty { heldWrites[client] = nil }
    }

    /// The clients in WAIT, and those of them that have a time-out.
    package var waitingClients: (count: Int, timed: Int) {
        (waits.count, waits.count { $0.deadline != .max })
    }

    /// Whether `settleWaits` or `settleHeldWrites` has anything to look at.
    package var hasWaits: Bool { !waits.isEmpty || !heldWrites.isEmpty }

    /// Answers the WAITs whose replicas have caught up or whose time is over.
    package mutating func settleWaits(by offsets: AcknowledgedOffsets) {
        var open: [ReplicaWait] = []
        for wait in waits {
            let count = offsets.count(reaching: wait.offset)
            if isReplica {
                actions.reply(to: wait.reply) {
                    $0.error("UNBLOCKED this node has become a replica" as StaticString)
                }
            } else if count >= wait.replicas || clock >= wait.deadline || inputs.isStopping {
                actions.reply(to: wait.reply) { $0.integer(count) }
            } else {
                open.append(wait)
            }
        }
        waits = open
    }

    // MARK: sync-replicas

    /// Holds a client's replies from byte `replyStart` of its buffer on, until its replicas have the writes.
    package mutating func holdWrites(of client: ClientID, replyStart: Int, isSilenced: Bool = false) {
        heldWrites[client] = HeldWrites(start: replyStart, areWrites: isSilenced ? nil : [])
        isInUse = true
    }

    /// The request that a client with held replies is dispatching is a write.
    package mutating func noteHeldWrite(of client: ClientID) { heldWrites[client]?.isWriting = true }

    /// That request has been dispatched.
    package mutating func endHeldRequest(of client: ClientID) {
        guard let isWriting = heldWrites[client]?.isWriting else { return }
        heldWrites[client]?.areWrites?.append(isWriting)
        heldWrites[client]?.isWriting = false
    }

    /// Whether a client with held replies has to be blocked before a request.
    /// - Parameter isBrief: it has one reply, and waits for nobody.
    package mutating func blocksBehindHeldWrites(_ client: ClientID, isBrief: Bool, isWrite: Bool) -> Bool {
        guard let held = heldWrites[client] else { return false }
        if !held.isSealed, isBrief, isWrite || held.areWrites != nil { return false }
        heldWrites[client]?.blocksConnection = true
        return true
    }

    /// In a fixed order, so that a simulation repeats.
    package var clientsWithHeldWrites: [ClientID] { heldWrites.keys.sorted { $0.slot < $1.slot } }

    /// Releases a client's replies once enough replicas have its writes, or as errors after the time-out. The writes that
    /// this core has executed must be in the journal.
    package mutating func settleHeldWrites(
        of id: ClientID, _ client: HeldClient, by offsets: AcknowledgedOffsets, replies: inout ReplyWriter
    ) {
        guard var held = heldWrites[id] else { return }
        (held.isSealed, held.isParked) = (true, client.isParked)
        if held.offset == nil {
            let isRunning = client.isExecuting || client.isBlocked && !held.blocksConnection
            guard !isRunning else { return heldWrites[id] = held }
            (held.offset, held.deadline) = (journal.offset, clock + settings.syncTimeoutMillis)
            wantsAcks = true
        }
        // A replica's offsets may be those of another history.
        let (count, wanted) = (
            isReplica ? 0 : offsets.count(reaching: held.offset ?? .max), settings.syncReplicas
        )
        if count < wanted, !client.dropsOutput, replies.buffer.count > held.start {
            guard clock >= held.deadline ?? 0 || isReplica else { return heldWrites[id] = held }
            ReplyScan.fail(
                from: held.start, in: &replies, only: held.areWrites,
                with:
                    "REPLTIMEOUT The write was applied on the primary, but only \(count) of \(wanted) replicas acknowledged it within sync-replicas-timeout"
            )
        }
        heldWrites[id] = nil
        request(.releaseReplies(id, unblocks: held.blocksConnection))
    }

    // MARK: Acknowledgements

    /// The replicas' offsets; the next acknowledgement wakes this core.
    package func offsetsAwaitingAck() -> AcknowledgedOffsets {
        shared.offsets.wakeAtNextUpdate(id)
        return shared.offsets
    }

    /// Asks the replicas for their offsets at the end of this turn.
    package mutating func askForAcks() {
        if isInUse { wantsAcks = true }
    }

    /// One request per turn serves all that have begun to wait in it.
    mutating func requestAcksIfWanted() {
        guard wantsAcks else { return }
        wantsAcks = false
        sendToReplicas(Self.getAckCommand)
        shared.awaitedOffset.store(journal.tip.offset, ordering: .sequentiallyConsistent)
    }

    private static let getAckCommand = Array("*3\r\n$8\r\nREPLCONF\r\n$6\r\nGETACK\r\n$1\r\n*\r\n".utf8)
}
