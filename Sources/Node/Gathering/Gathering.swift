import Commands
import Keyspace
import Reactor
import Wire

/// A read that several shards answer in part (MGET, EXISTS, DBSIZE, KEYS over several cores). Lives on the core
/// of its connection; the shards see ordinary requests.
///
/// The parts are read without locks, one hop per core. A part that may show the one half of a multi-shard write of which
/// another part shows the other is answered with nothing (`MultiWrites`): then the read is done again as a multi-shard call,
/// in order.
///
/// A connection may have many under way. They are answered in their order, and what follows one that is done again is done
/// again too: it must not show an older state.
final class Gathering {
    let asker: SocketID
    let ticket: UInt32
    let request: RequestCopy
    let command: CommandID
    let database: DatabaseIndex
    let version: RESPVersion
    let flags: CallFlags
    let route: Route
    /// Arguments from one key to the next.
    let step: Int
    /// Whom it asks, in the order of `parts`.
    let cores: [CoreID]
    /// Per core asked: the positions of its keys (nil: the whole shard), and its reply.
    var parts: [(keyIndices: [Int]?, reply: [UInt8])]
    var partsAwaited: Int
    /// Must be done again.
    var isTorn = false
    /// An earlier one of the connection is still under way.
    var isBehind: Bool
    /// The connection's next one.
    var follower: UInt32?
    /// One of its parts took so long that the slow log has it.
    var isInSlowLog = false
    /// What the parts that have come back count against.
    var charge: ReplyCharge?

    init(
        _ call: borrowing Call, _ profile: CommandProfile, asker: SocketID, ticket: UInt32,
        version: RESPVersion, parts: [(core: CoreID, keyIndices: [Int]?)], isBehind: Bool
    ) {
        self.asker = asker
        self.ticket = ticket
        self.version = version
        self.isBehind = isBehind
        request = RequestCopy(call.arguments)
        command = call.command
        database = call.database
        flags = call.flags
        route = profile.route
        step = Int(profile.keys.step)
        cores = parts.map(\.core)
        self.parts = parts.map { ($0.keyIndices, []) }
        partsAwaited = parts.count
    }
}

/// The gatherings of one core.
struct GatheringState {
    var underWay: [UInt32: Gathering] = [:]
    var begun: UInt32 = 0
}

extension CoreState {
    /// Asks each shard for its part.
    mutating func beginGathering(slot: Int, _ call: borrowing Call, _ profile: CommandProfile) {
        let (parts, account) = (parts(of: call, profile), replyAccount(slot))
        let gatheringID = openGathering(slot: slot, call, profile, parts, account)
        // A write that follows one part of the read must not overtake another part.
        if case .eachKey = profile.route { requestFence() }
        ask(parts, for: gatheringID, call, profile, account, version: connections[slot].reply.version)
        connections[slot].flags.insert(.gathering)
    }

    /// Takes the place of the reply, and returns the number under which the parts are expected.
    mutating func openGathering(
        slot: Int, _ call: borrowing Call, _ profile: CommandProfile,
        _ parts: [(core: CoreID, keyIndices: [Int]?)], _ account: OutputAccount?
    ) -> UInt32 {
        gatherings.begun &+= 1
        let gatheringID = gatherings.begun
        let earlier = gatherings.underWay[connections[slot].lastGathering]
        earlier?.follower = gatheringID
        gatherings.underWay[gatheringID] = Gathering(
            call, profile, asker: connections[slot].socket, ticket: awaitPlace(slot: slot, for: call),
            version: connections[slot].reply.version, parts: parts, isBehind: earlier != nil)
        if let account { gatherings.underWay[gatheringID]?.charge = ReplyCharge(account) }
        connections[slot].lastGathering = gatheringID
        return gatheringID
    }

    private mutating func ask(
        _ parts: [(core: CoreID, keyIndices: [Int]?)], for gatheringID: UInt32, _ call: borrowing Call,
        _ profile: CommandProfile, _ account: OutputAccount?, version: RESPVersion
    ) {
        let holdsKeys = call.flags.contains(.holdsKeys)
        let began = tuning.ordersMultiShardCalls && !holdsKeys ? node.multiWrites.now : .max
        for (number, part) in parts.enumerated() {
            let asker = Asker.gathering(id: gatheringID, part: UInt16(number), began: began)
            if let indices = part.keyIndices, let first = indices.first {
                outbox.request(
                    call, keyIndices: indices, step: Int(profile.keys.step),
                    hash: shard.hash(call.arguments[first]), of: asker, version: version, from: part.core)
            } else {
                outbox.request(call, of: asker, version: version, from: part.core)
            }
            outbox.chargeLast(from: part.core, to: account)
            if part.core != id { statistics.counters.hops += 1 }
        }
    }

    /// Whether a part that is read now may show half of a multi-shard write.
    mutating func mayBeTorn(_ call: borrowing Call, began: UInt64) -> Bool {
        guard began != .max else { return false }
        let keys = lockKeys(of: call)
        // Of the whole shard: a call that is here holds some keys of it.
        if keys == nil, !ordering.locks.isIdle { return true }
        return ordering.releases.hasReleased(keys, since: began)
    }

    /// A part has come back; nothing if it may be half of a write.
    mutating func gathered(_ gatheringID: UInt32, part: UInt16, reply: RawSpan) {
        guard let gathering = gatherings.underWay[gatheringID] else { return }
        gathering.parts[Int(part)].reply =
            if let charge = gathering.charge { charge.keep(reply) } else { reply.copied() }
        gathering.isTorn = gathering.isTorn || reply.byteCount == 0
        gathering.partsAwaited -= 1
        if gathering.partsAwaited == 0, !gathering.isBehind { settle(gatheringID) }
    }

    /// The connection's oldest gathering has all its parts: answers it, and those behind it that have theirs.
    private mutating func settle(_ oldest: UInt32) {
        var next: UInt32? = oldest
        var isOvertaken = false
        while let id = next, let gathering = gatherings.underWay[id] {
            gathering.isTorn = gathering.isTorn || isOvertaken
            gathering.isBehind = false
            guard gathering.partsAwaited == 0 else { return }
            gatherings.underWay[id] = nil
            gathering.charge?.release()
            isOvertaken = gathering.isTorn
            if isOvertaken { repeatInOrder(gathering) } else { answer(gathering) }
            next = gathering.follower
        }
    }

    private mutating func answer(_ gathering: Gathering) {
        var writer = ReplyWriter(version: gathering.version)
        ReplyMerge.write(gathering.route.merge, gathering.parts, into: &writer)
        gathering.parts = []
        fulfil(gathering.asker, ticket: gathering.ticket, with: writer.buffer.bytes)
    }

    /// Asks again, holding the keys. From now on the connection's reads go the same way.
    private mutating func repeatInOrder(_ gathering: Gathering) {
        guard isCurrent(gathering.asker) else { return }
        statistics.counters.gatheringsRepeated += 1
        connections[Int(gathering.asker.slot)].flags.insert(.ordering)
        let parts = zip(gathering.cores, gathering.parts).map {
            MultiPart(core: $0, keyIndices: $1.keyIndices)
        }
        for part in parts { part.charge(to: gathering.charge?.account) }
        launch(
            MultiCall(
                origin: id, asker: gathering.asker, ticket: gathering.ticket,
                command: gathering.command, route: gathering.route, step: gathering.step,
                database: gathering.database, flags: gathering.flags, version: gathering.version,
                request: gathering.request, parts: parts, isWrite: false, now: now))
    }
}
