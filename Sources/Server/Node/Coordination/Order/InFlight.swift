/// What a connection has in flight, and so which way its next request takes to keep the connection's order. Pure, and the only owner of that
/// rule: commands, transactions, scripts, messages and read copies all ask it.
///
/// Each request has its place in one order of the node: when it runs at once, when its owner opens it, or with its fence. Those for a locked
/// key run in that order too. So a request keeps its connection's order if it travels in the wave, and behind the steps that have not left yet.
/// Only the journal needs more, since each core appends its own records: a write has to follow the block of the one before.
///
/// For example, behind `SET a` on another core, `GET b` travels in the wave even if `b` is here, `RENAME b c` is a step, and `BLPOP` waits.
struct InFlight {
    enum Way {
        /// It runs at once, on the connection's core.
        case here
        case inWave
        case inStep
        /// Until all earlier requests are answered.
        case wait
    }

    /// What a request needs.
    enum Need: Equatable {
        /// Only its connection: PING, SELECT.
        case connection
        /// All that the earlier requests leave: administration, a blocking command, a script on several shards.
        case allReplies
        /// INFO and the like, which ask other cores and change nothing.
        case report
        /// One shard after the other: SCAN, RANDOMKEY.
        case scan
        /// PUBLISH, unless the earlier requests may yet send something that has to precede it.
        case message
        /// This core's copy of another core's key, or else its owner.
        case readCopy
        /// A watch of this core's key begins at once.
        case watch(isOwn: Bool)
        /// One shard; `isOwn` if that is this core's.
        case shard(isOwn: Bool)
        /// Several shards that need nothing from each other.
        case shares
        /// Locks, for the time that data flows between shards or a decision is made.
        case locks
    }

    /// What a write has to follow in the journal, and among invalidations and keyspace events.
    enum Writes {
        case nothing
        /// The earlier writes are in blocks (`WriteOrder`).
        case blocks
        case replies
    }

    var awaitsReplies = false
    /// One more request may wait for its reply.
    var hasRoom = true
    /// Requests for this core's shard may be on their way.
    var isInWave = false
    /// `pipeline-order strict`. Otherwise only requests for one slot keep their order.
    var keepsOneOrder = true
    /// For the keys of the request.
    var steps = Dependencies.Verdict.now
    var writes = Writes.nothing

    /// - Parameter followsSteps: it can be sent behind steps that are in flight.
    @inline(__always)
    func way(for need: Need, isWrite: Bool = false, followsSteps: Bool = false) -> Way {
        let way: Way
        switch need {
        case .connection: return .here
        case .allReplies: return awaitsReplies ? .wait : .here
        case .report: return awaitsReplies && steps != .wait ? .wait : .here
        case .scan: return awaitsReplies && (steps != .wait || !hasRoom) ? .wait : .inWave
        case .message: return awaitsReplies && !hasRoom ? .wait : isInWave ? .inWave : .here
        case .readCopy: return awaitsReplies && keepsOneOrder ? .inWave : .here
        case .watch(let isOwn): way = isOwn && isInWave ? .wait : .inWave
        case .shard(let isOwn): way = isOwn && !isInWave && steps == .now ? .here : .inWave
        case .shares: way = .inWave
        case .locks: way = .inStep
        }
        guard awaitsReplies else { return way }
        if steps == .wait || steps == .behindSteps && !followsSteps || way != .here && !hasRoom {
            return .wait
        }
        guard isWrite, writes != .nothing else { return way }
        return writes == .blocks && steps == .now && way == .inWave ? .inWave : .wait
    }
}
