import Wire

/// A key, a slot or the whole keyspace that a request touches.
///
/// A client's request is not sent while a conflicting one is unanswered: a node may refuse the first and serve the
/// second, and retrying the first would then reverse them.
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

    static var everything: Access { Access(key: nil, isWrite: true) }

    private func sharesSlot(with other: Access) -> Bool {
        slot == other.slot || slot == nil || other.slot == nil
    }

    func overlaps(_ other: Access) -> Bool {
        sharesSlot(with: other) && (key == nil || other.key == nil || key == other.key)
    }

    func delays(_ later: Access) -> Bool {
        guard sharesSlot(with: later) else { return false }
        if stage == .deferred || later.goesWithWrites && !goesWithWrites { return true }
        return (isWrite || later.isWrite || stage == .repeated || endpoint != later.endpoint)
            && overlaps(later)
    }
}

extension Router {
    @inline(__always)
    func access(to key: RawSpan, isWrite: Bool, by client: Client) -> Access {
        let slot = Slot.of(key: key)
        let owner = Int32(map.owner(of: slot) ?? -1)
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
