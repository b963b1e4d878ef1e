/// Why a connection's further requests wait in its query buffer. `CoreState.block` sets it, and `unblock` clears it.
package enum WaitReason: UInt8, CaseIterable {
    /// The replies to all that it has asked so far.
    case earlierReplies
    /// The first attempt of a blocking command, on another core.
    case firstAttempt
    /// The keys of its transaction.
    case transactionKeys
    /// The start of an exclusive step, which runs its script or its pipeline.
    case exclusiveStep
    /// Whole shards, for its scripts or its pipeline.
    case shards
    /// A reply that a feature or a control call writes later.
    case deferredReply
    /// The replicas' acknowledgement of its earlier writes, under `sync-replicas`.
    case heldWrites
    /// The moment at which all other clients wait for its transaction.
    case ownNodeChange
    /// The end of a pause that the node itself ends soon: another client's `NodeChange`, or a snapshot's backlog.
    case briefPause
    /// Room for a large reply in the `FlightBudget`.
    case room
    /// The end of CLIENT PAUSE, a failover or the node.
    case pause
    /// Data in the keys of a blocking command (`Waiter`).
    case keys
    /// The end of another client's lease.
    case lease
    /// WAIT
    case replicas
    /// WAITAOF, with replicas.
    case aof

    /// What it waits for may never come. If the client leaves, it waits no longer.
    var isOpenEnded: Bool {
        switch self {
        case .pause, .keys, .lease, .replicas, .aof: true
        case .earlierReplies, .firstAttempt, .transactionKeys, .exclusiveStep, .shards, .deferredReply,
            .heldWrites,
            .ownNodeChange, .briefPause, .room:
            false
        }
    }

    /// Only other cores have to answer, so the replies that are ready may wait for that, and leave in one send with the next.
    var endsWithinTurns: Bool {
        switch self {
        case .earlierReplies, .firstAttempt, .transactionKeys, .exclusiveStep: true
        case .shards, .deferredReply, .heldWrites, .ownNodeChange, .briefPause, .room, .pause, .keys, .lease,
            .replicas, .aof:
            false
        }
    }
}

extension Connection {
    var waitsOpenEnded: Bool { wait?.isOpenEnded == true }
    /// It waits for more than other cores' answers.
    var waitsLong: Bool { wait?.endsWithinTurns == false }
    package var isPaused: Bool { wait == .pause || wait == .briefPause }
    /// Its EXEC is about to run.
    var awaitsExec: Bool { flags.contains(.inTransaction) && wait?.endsWithinTurns == true }
}
