import Buffers
import CacheTables
import Commands
import Hooks
import MemoryBudget
import Reactor
import Wire

/// A read that several shards answer in part (MGET, EXISTS, DBSIZE, KEYS over several cores). Lives on the core
/// of its connection; the shards see ordinary requests.
///
/// The parts are read without locks, one hop per core. A part that may show the one half of a multi-shard write of which
/// another part shows the other comes back as torn (`MultiWrites`): then the read is done again as a step,
/// in order. All parts read at the origin's time; one whose shard has expired something since then is torn too.
///
/// A connection may have many under way. They are answered in their order, and what follows one that is done again is done
/// again too: it must not show an older state. So a read of one core that shares a key with them is a gathering too.
final class Gathering {
    var asker = SocketID.none
    var ticket: UInt32 = 0
    /// A copy of the request, in case it must be done again.
    var request = HopBatch.Body()
    /// Nil if there is one part.
    var merge: Merge?
    var replies = ReplyMerge()
    var partsAwaited = 0
    /// Must be done again.
    var isTorn = false
    /// An earlier one of the connection is still under way.
    var isBehind = false
    /// The connection's next one.
    var follower: UInt32?
    /// The connection's previous one, and whether the connection's `Dependencies` have the keys of this one.
    var predecessor: UInt32?
    var isNoted = false
    /// One of its parts took so long that the slow log has it.
    var isInSlowLog = false
    /// What the parts that have come back count against.
    var charge: ReplyCharge?
}

/// The gatherings of one core.
struct GatheringState {
    /// Kept for reuse, each with at most twice `ReplyMerge.bytesKept`; and small ones, up to the second number.
    fileprivate static let (pooledMax, smallPooledMax) = (64, 512)

    var underWay = FlatMap<UInt32, Gathering>()
    var begun: UInt32 = 0
    fileprivate var pool: [Gathering] = []
}

extension CoreState {
    /// Asks each shard for its part.
    mutating func beginGathering(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ division: Division
    ) {
        if case .whole(let core) = division {
            ordering.split.assignWhole(to: CoreID(core))
        } else {
            splitKeys(of: call, profile)
        }
        defer { ordering.split.trim() }
        let account = replyAccount(index)
        let gatheringID = openGathering(index, call, profile, account)
        // A write that follows one part of the read must not overtake another part.
        if !profile.isForEveryShard { requestFence() }
        ask(for: gatheringID, call, profile, account, version: connections[index].reply.version)
    }

    /// Enters the keys of the connection's gatherings into its `Dependencies`. A pipeline of MGETs alone never needs them.
    mutating func noteGatheredKeys(of index: ConnectionIndex) {
        let number = connections[index].dependencies
        var next = ordering.dependencies[number].lastGathering
        while let id = next, let gathering = gatherings.underWay[id], !gathering.isNoted {
            (gathering.isNoted, next) = (true, gathering.predecessor)
            noteKeys(of: gathering.request, in: number)
        }
    }

    private mutating func noteKeys(of copy: borrowing HopBatch.Body, in number: UInt32) {
        withKeys(of: copy.call(of: copy.requests[0], at: now, tuning)) {
            $0.ordering.dependencies[number].noteGathered($1)
        }
    }

    /// Takes the place of the reply, and returns the number under which the parts of `ordering.split` are expected.
    private mutating func openGathering(
        _ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile, _ account: OutputAccount?
    ) -> UInt32 {
        gatherings.begun &+= 1
        let gatheringID = gatherings.begun
        let (ticket, number) = (awaitPlace(index, for: call), openDependencies(index))
        let predecessor = ordering.dependencies[number].lastGathering
        let earlier = predecessor.flatMap { gatherings.underWay[$0] }
        earlier?.follower = gatheringID
        let gathering = gatherings.pool.popLast() ?? Gathering()
        gathering.asker = connections[index].socket
        (gathering.ticket, gathering.predecessor, gathering.isNoted) = (ticket, predecessor, false)
        gathering.request.append(call, from: .nobody, version: connections[index].reply.version)
        gathering.merge = ordering.split.cores.count > 1 ? profile.route.merge : nil
        gathering.partsAwaited = ordering.split.cores.count
        gathering.replies.begin(partCount: ordering.split.cores.count)
        gathering.replies.partOfKey += ordering.split.partOfKey
        gathering.isBehind = earlier != nil
        gathering.charge = account.map { ReplyCharge($0) }
        gatherings.underWay[gatheringID] = gathering
        ordering.dependencies[number].noteGathering(gatheringID, ticket: ticket)
        return gatheringID
    }

    private mutating func ask(
        for gatheringID: UInt32, _ call: borrowing Call, _ profile: CommandProfile, _ account: OutputAccount?,
        version: RESPVersion
    ) {
        let mayTear = tuning.ordersMultiShardCalls && !call.flags.contains(.holdsKeys)
        let millis = Int32(truncatingIfNeeded: call.now.rawValue)
        for part in ordering.split.cores.indices {
            let core = ordering.split.cores[part]
            let began = mayTear ? node.multiWrites.now(on: core) : .max
            let asker = Asker.gathering(id: gatheringID, millis: millis, began: began, part: UInt16(part))
            if ordering.split.isDivided {
                let first = ordering.split.firstKeyIndex(of: part)
                let hash = first == Int(profile.keys.first) ? call.hash : shard.hash(call.arguments[first])
                outbox.request(
                    call, part: part, of: ordering.split, step: Int(profile.keys.step), hash: hash, of: asker,
                    version: version)
            } else {
                outbox.request(call, of: asker, version: version, from: core)
            }
            outbox.chargeLast(from: core, to: account)
            if core != id { statistics.counters.hops += 1 }
        }
    }

    /// Whether a part that is read now may show half of a multi-shard write, or lack a key that was alive at its time.
    mutating func mayBeTorn(_ call: borrowing Call, began: UInt64) -> Bool {
        guard began != .max else { return false }
        if shard.expiredThrough >= call.now { return true }
        guard !ordering.locks.isIdle || ordering.releases.hasReleased(since: began) else { return false }
        let keys = lockKeys(of: call)
        // Of the whole shard: a call that is here holds some keys of it.
        if keys == nil, !ordering.locks.isIdle { return true }
        return ordering.releases.hasReleased(keys, since: began)
    }

    /// A part has come back.
    mutating func gathered(_ gatheringID: UInt32, part: UInt16, reply: RawSpan, isTorn: Bool) {
        guard let gathering = gatherings.underWay[gatheringID] else { return }
        if gathering.charge?.admit(reply.byteCount) == false {
            let placeholder = ReplyCharge.placeholder
            gathering.replies.add(placeholder.span.raw, of: Int(part))
        } else {
            gathering.replies.add(reply, of: Int(part))
        }
        gathering.isTorn = gathering.isTorn || isTorn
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
            if isOvertaken { repeatInOrder(gathering, gathering.request) } else { answer(gathering) }
            next = gathering.follower
            recycle(gathering)
        }
    }

    private mutating func recycle(_ gathering: Gathering) {
        let isSmall = gathering.request.capacity + gathering.replies.capacity <= 1024
        guard gatherings.pool.count < (isSmall ? GatheringState.smallPooledMax : GatheringState.pooledMax),
            gathering.request.capacity <= ReplyMerge.bytesKept
        else { return }
        gathering.request.reset()
        gathering.replies.reset()
        (gathering.isTorn, gathering.isInSlowLog) = (false, false)
        (gathering.follower, gathering.charge) = (nil, nil)
        gatherings.pool.append(gathering)
    }

    private mutating func answer(_ gathering: Gathering) {
        var writer = ordering.borrowWriter(version: gathering.request.requests[0].version)
        if let merge = gathering.merge {
            gathering.replies.write(merge, into: &writer)
        } else {
            gathering.replies.writeOnlyPart(into: &writer)
        }
        note(gathering.request, replyBytes: writer.buffer.count, of: gathering.asker)
        fulfil(gathering.asker, ticket: gathering.ticket, with: writer.buffer.bytes)
        ordering.giveBack(&writer)
    }

    /// The parts have counted the time.
    private mutating func note(_ copy: borrowing HopBatch.Body, replyBytes: Int, of client: SocketID) {
        noteDone(0, copy.requests[0].command, copy.arguments(of: copy.requests[0]), replyBytes, of: client)
    }

    /// Asks again, holding the keys.
    private mutating func repeatInOrder(_ gathering: Gathering, _ copy: borrowing HopBatch.Body) {
        guard isCurrent(gathering.asker) else { return }
        statistics.counters.gatheringsRepeated += 1
        let request = copy.requests[0]
        let call = copy.call(of: request, at: now, tuning)
        let profile = commands.profile(of: request.command)
        guard profile.isForEveryShard else {
            let sender = OpenRun.Sender(
                client: gathering.asker, version: request.version, account: gathering.charge?.account,
                form: .repeatedRead)
            return addToRun(
                call, profile, division(of: call, profile), from: sender, ticket: gathering.ticket)
        }
        noteStep(of: gathering.asker.index, on: nil, ticket: gathering.ticket)
        let parts = allShards
        for part in parts { part.charge(to: gathering.charge?.account) }
        var command = StepCommand(call, profile)
        command.isRepeat = true
        launch(
            Step(
                .split(command), of: RequestCopy(call.arguments), flags: request.flags, parts: parts,
                isWrite: false, origin: id, at: now,
                answering: (gathering.asker, gathering.ticket, request.version)))
    }
}
