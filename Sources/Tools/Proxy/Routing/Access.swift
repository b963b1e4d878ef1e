import Commands
import Wire

/// A key, a slot or the whole keyspace that a request touches.
///
/// A client's request is not sent while a conflicting one is unanswered: a node may refuse the first and serve the
/// second, and retrying the first would then reverse them. `SteadySlots` has the rule for writes to one key.
struct Access {
    enum Stage {
        case sent
        /// Later requests for its slot wait too, so that those with one hash tag reach their node in order.
        case deferred
        /// A read that will run again. New reads wait for it, or they would all have to run twice as well.
        case repeated
        /// Answered for good. Its reply waits for earlier ones.
        case settled
    }

    /// Whether a write can wake a blocked client, who then expects the writes before it, as on one server. So it waits for its client's
    /// earlier writes to other slots, except those of its own kind.
    enum Signal {
        case none
        /// It adds elements to a list, a sorted set or a stream, or is a message.
        case push
        /// It may do that, or store the data for a later push.
        case other
    }

    enum Run {
        case alone
        /// Later writes to its key may follow it.
        case leads
        /// It may follow an earlier one as well.
        case follows
    }

    /// A request with more keys counts as touching its whole slot, or every slot.
    static let keysMax = 16

    /// A hash of the key; nil stands for any key.
    var key: UInt16?
    var isWrite: Bool
    /// Identifies the connection that the map named. Reads of one key may overlap only on one connection.
    var endpoint: Int32 = -1
    /// Nil stands for any slot.
    var slot: Slot?
    var stage = Stage.sent
    /// As in `Request.State`. It must not overtake a read of its slot on the connection for reads.
    var goesWithWrites = false
    var signal = Signal.none
    var run = Run.alone

    static var everything: Access { Access(key: nil, isWrite: true) }

    private func sharesSlot(with other: Access) -> Bool {
        slot == other.slot || slot == nil || other.slot == nil
    }

    func overlaps(_ other: Access) -> Bool {
        sharesSlot(with: other) && (key == nil || other.key == nil || key == other.key)
    }

    func delays(_ later: Access) -> Bool {
        guard sharesSlot(with: later) else {
            return later.signal != .none && isWrite && signal != later.signal && stage != .settled
        }
        if stage == .deferred || later.goesWithWrites && !goesWithWrites { return true }
        if later.run == .follows, run != .alone, endpoint == later.endpoint { return false }
        return (isWrite || later.isWrite || stage == .repeated || endpoint != later.endpoint)
            && overlaps(later)
    }
}

extension CommandID {
    @inline(__always)
    var signal: Access.Signal {
        switch self {
        case .lpush, .rpush, .lpushx, .rpushx, .linsert, .lmove, .rpoplpush, .xadd, .zadd, .zincrby,
            .spublish:
            .push
        case .rename, .renamenx, .copy, .restore, .sort, .zunionstore, .zinterstore, .zdiffstore,
            .zrangestore,
            .geoadd, .geosearchstore, .eval, .evalsha, .fcall:
            .other
        default: .none
        }
    }

    /// It stores nothing. Right after a push to its key, it counts as part of the push.
    @inline(__always)
    var tidiesKey: Bool {
        switch self {
        case .expire, .pexpire, .expireat, .pexpireat, .ltrim, .xtrim, .zremrangebyrank, .zremrangebyscore:
            true
        default: false
        }
    }
}

extension Router {
    /// For `Access.endpoint`; never negative.
    @inline(__always)
    func endpointID(of slot: Slot, _ version: RESPVersion) -> Int32 {
        Int32(truncatingIfNeeded: ((map.owner(of: slot) ?? -1) + 1) * 2 + (version == .v2 ? 0 : 1))
    }

    @inline(__always)
    func access(to key: RawSpan, isWrite: Bool, by client: Client) -> Access {
        let slot = Slot.of(key: key)
        let owner = endpointID(of: slot, client.version)
        let isTracked = client.tracking?.coversNextCommand == true
        return Access(
            key: Slot.checksum(key), isWrite: isWrite, endpoint: isTracked ? -3 - owner : owner, slot: slot)
    }

    /// Adds a request to its client's pipeline, and sends it now or when those that it conflicts with are answered.
    @inline(__always)
    func submit(_ request: Request, _ accesses: some Collection<Access>, bytes: Int, of client: Client) {
        request.state.isDeferred = !accesses.allSatisfy(client.admits)
        client.enqueue(request, touching: accesses, bytes: bytes)
        if !request.state.isDeferred { begin(request) }
    }

    func begin(_ request: Request) {
        if request.command.isEmpty { dispatchParts(of: request) } else { dispatch(request) }
    }
}
