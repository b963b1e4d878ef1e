import Bounds
import Keyspace
import Wire

extension RelayBatch {
    /// What the core does after a visit.
    package enum Next {
        /// Sends the batch to the other side, which will send it back.
        case travel
        /// Sends the batch to the other side for good, and releases the keys on this side.
        case leave
        /// Serves the clients that are blocked on the run's keys, makes room, and visits again. No member is half done.
        case serveWaiters
        /// Makes room, and goes on with the visit: results have taken the shard past `Terms.usedBytesMax`, and more have arrived.
        case makeRoom
        /// All members are done.
        case finish
    }

    struct Progress {
        /// The members before this one are done.
        var firstOpen = 0
        var underWay = 0
        /// Where a visit goes on after `Next.makeRoom`, and whether the members before that need the side again.
        var pause: (member: Int, comesBack: Bool)?
        /// Each has a bit for each side. `visited`: the batch has been there. `left`: the side has released its keys. `woken`: a member has
        /// written a key there that a client is blocked on, or has passed `Terms.usedBytesMax`. No further member starts until that client
        /// has been served, or eviction has run.
        var (visited, left, woken): (UInt8, UInt8, UInt8) = (0, 0, 0)
    }

    /// The settings and limits of one visit.
    package struct Terms {
        let side: UInt8
        let mayLeave: Bool
        let cyclesMax: UInt64
        /// When the shard uses more, no more members start in this visit, and no result is stored before room has been made.
        package var usedBytesMax: Int?
        /// The error for members that `judgeLast` has marked, if this side has no memory for their results.
        package var refusal: String?

        /// - Parameters:
        ///   - mayLeave: whether the side may free its keys before the run is over.
        ///   - cyclesMax: after so long no more members start, so that the core can serve others.
        package init(side: Int, mayLeave: Bool, cyclesMax: UInt64) {
            (self.side, self.mayLeave, self.cyclesMax) = (UInt8(side), mayLeave, cyclesMax)
        }
    }

    /// Lets every member do what it can on one side. Both sides hold their keys, and take turns.
    /// - Parameter spare: an empty `EffectLog.blockPart`.
    package mutating func visit(
        _ terms: Terms, on shard: inout Shard, effects: inout EffectLog, spare: inout EffectLog,
        clock: () -> UInt64
    ) -> Next {
        let here: UInt8 = 1 << terms.side
        if progress.pause == nil { begin(terms.side, on: shard) }
        let isAlone = cores.second < 0 || progress.left != 0
        // These fields are moved into locals, so that spans over them can be held while other fields change.
        var requests = exchange(&bytes, with: ByteBuffer())
        var parcels = exchange(&arrived, with: ByteBuffer())
        var (list, counts) = (exchange(&members, with: []), exchange(&keys, with: []))
        let comesBack = advance(
            &list, &counts, requests.bytes, parcels.bytes, terms, cyclesMax: isAlone ? .max : terms.cyclesMax,
            on: &shard, effects: &effects, spare: &spare, clock: clock)
        swap(&requests, &bytes)
        swap(&parcels, &arrived)
        swap(&list, &members)
        swap(&counts, &keys)
        while progress.firstOpen < members.count,
            members[progress.firstOpen].state == .done || members[progress.firstOpen].state == .failed
        {
            progress.firstOpen += 1
        }
        if progress.pause != nil { return .makeRoom }
        if progress.firstOpen == members.count { return .finish }
        if progress.woken & here != 0, progress.underWay == 0 {
            progress.woken &= ~here
            return .serveWaiters
        }
        precondition(!isAlone, "a run has work for a side that holds no keys")
        guard terms.mayLeave, !comesBack, progress.woken & here == 0 else { return .travel }
        progress.left = here
        return .leave
    }

    /// Goes through the members once. Returns whether any of them needs this side again.
    @inline(__always)
    private mutating func advance(
        _ list: inout [RelayMember], _ counts: inout [Key], _ allBytes: RawSpan, _ parcels: RawSpan,
        _ terms: Terms,
        cyclesMax: UInt64, on shard: inout Shard, effects: inout EffectLog, spare: inout EffectLog,
        clock: () -> UInt64
    ) -> Bool {
        let began = clock()
        let start = progress.pause.take() ?? (member: progress.firstOpen, comesBack: false)
        var (mark, comesBack) = (began, start.comesBack)
        let (ranges, uses, here) = (ranges, uses, UInt8(1) << terms.side)
        let (allRanges, allUses) = (ranges.span, uses.span)
        var members = list.mutableSpan
        var keys = counts.mutableSpan
        for number in start.member..<members.count {
            let state = members[number].state
            guard state == .waiting || state == .underWay else { continue }
            if state == .underWay, members[number].judgedSides & here != 0,
                shard.usedBytes > terms.usedBytesMax ?? .max
            {
                progress.pause = (number, comesBack)
                break
            }
            let own = allUses.extracting(members[number].uses)
            let isDue =
                if state == .underWay {
                    !Self.turnsBack(number, in: &members, own, keys.span, &progress)
                } else {
                    members[number].firstSide == terms.side && progress.woken == 0
                        && mark &- began <= cyclesMax
                        && (Self.isReady(own, keys.span)
                            || Self.joinsLeader(number, in: &members, allBytes, allRanges)
                            || Self.startsEarly(&members[number], own, keys.span))
                }
            guard isDue else {
                comesBack = comesBack || members[number].sides & here != 0
                continue
            }
            var member = members[number]
            member.visitedSides |= here
            let call = Call(
                member.command, Self.arguments(of: member, allBytes, allRanges), hash: member.hash,
                database: member.database, now: setting.now, lateMillis: setting.lateMillis,
                flags: member.flags,
                stringLengthMax: setting.stringLengthMax, databaseCount: setting.databaseCount,
                maxMemory: setting.maxMemory)
            let parcel = state == .underWay ? parcels.extracting(member.parcel) : parcels.extracting(0..<0)
            let step: RelayVisit.Step
            if member.judgedSides & here != 0, let refusal = terms.refusal {
                step = work.refuse(&member, with: refusal)
                if effects.isOn {
                    held.take(&spare, of: &member, isOver: true, into: &effects, at: setting.now)
                }
            } else if effects.isOn {
                effects.noteRemovals(of: &shard, at: setting.now)
                step = work.run(&member, call, own, parcel, on: &shard, effects: &spare)
                spare.noteRemovals(of: &shard, at: setting.now)
                held.take(&spare, of: &member, isOver: step.isOver, into: &effects, at: setting.now)
            } else {
                step = work.run(&member, call, own, parcel, on: &shard, effects: &effects)
            }
            if state == .underWay { progress.underWay -= 1 }
            switch step {
            case .done, .failed:
                member.state = step == .done ? .done : .failed
                for use in own.indices {
                    let key = Int(own[use].key)
                    keys[key].usesDone += 1
                    keys[key].lastDone = max(keys[key].lastDone, Int32(number))
                    if own[use].isWritten { keys[key].writesDone += 1 }
                }
            case .travel, .leave:
                member.state = .underWay
                progress.underWay += 1
            case .wait: member.startAgain()
            }
            comesBack = comesBack || step == .travel || step == .wait || member.held >= 0
            if shard.awaited.hasWritten { progress.woken |= here }
            if let most = terms.usedBytesMax, shard.usedBytes > most { progress.woken |= here }
            let end = clock()
            member.cycles &+= end &- mark
            (members[number], mark) = (member, end)
        }
        return comesBack
    }

    private mutating func begin(_ side: UInt8, on shard: borrowing Shard) {
        swap(&arrived, &work.leaving)
        work.leaving.removeAll()
        work.side = side
        guard progress.visited & 1 << side == 0 else { return }
        progress.visited |= 1 << side
        for key in keys where key.side == side { shard.prefetchBucket(key.hash, in: key.database) }
    }

    /// Bytes of renamed values that have been stored since the last call, and bytes whose originals have been removed.
    package mutating func takeMovedBytes() -> (stored: Int, removed: Int) {
        defer { work.movedBytes = (0, 0) }
        return work.movedBytes
    }

    /// A renamed value that this side has stored in a key group with limits. The other side removes the original in its next visit.
    package mutating func takeGroupMove() -> GroupMove? { work.groupMoves.popLast() }

    @inline(__always) @_lifetime(copy bytes, copy ranges)
    private static func arguments(of member: RelayMember, _ bytes: RawSpan, _ ranges: Span<ArgumentRange>)
        -> Arguments
    {
        Arguments(bytes: bytes.extracting(member.bytes), ranges: ranges.extracting(member.ranges))
    }

    private static func isReady(_ uses: Span<KeyUse>, _ keys: Span<Key>) -> Bool {
        for index in uses.indices {
            let key = keys[Int(uses[index].key)]
            if (uses[index].isWritten ? key.usesDone : key.writesDone) < uses[index].awaited { return false }
        }
        return true
    }

    // MARK: Moves between the same keys, and pops from the same keys
    //
    // Workers that take jobs from one queue would need a round trip each. So a move may start right behind its leader, on the assumption
    // that the leader succeeds: it takes the next element. At the destination it turns back if that was wrong.
    // Likewise a pop may see which keys are empty while earlier pops are under way, and turns back if they are not done by its next visit.

    /// At most so many SMOVEs travel together, because each compares its set member with those of all the others.
    private static var setMovesAheadMax: Int32 { Bound.varied(32, atLeast: 1) }

    private static func joinsLeader(
        _ number: Int, in members: inout MutableSpan<RelayMember>, _ bytes: RawSpan,
        _ ranges: Span<ArgumentRange>
    ) -> Bool {
        guard members[number].leader >= 0 else { return false }
        var leader = members[Int(members[number].leader)]
        guard leader.state == .underWay, leader.stage == .crossed else { return false }
        (members[number].rank, members[number].takesFromFront) = (leader.rank + 1, leader.takesFromFront)
        guard leader.kind == .setMove else { return true }
        let name = arguments(of: members[number], bytes, ranges)[3]
        while leader.rank < setMovesAheadMax, !arguments(of: leader, bytes, ranges)[3].isEqual(to: name) {
            guard leader.rank > 0 else { return true }
            leader = members[Int(leader.leader)]
        }
        members[number].rank = 0
        return false
    }

    private static func startsEarly(_ member: inout RelayMember, _ uses: Span<KeyUse>, _ keys: Span<Key>)
        -> Bool
    {
        guard member.kind == .firstPop else { return false }
        for index in uses.indices
        where uses[index].side == member.firstSide && keys[Int(uses[index].key)].mayGrow {
            return false
        }
        member.isEarly = true
        return true
    }

    /// Resets a member that has started early, and returns true, if the members that it relied on have not succeeded or a blocked client has
    /// to be served first.
    private static func turnsBack(
        _ number: Int, in members: inout MutableSpan<RelayMember>, _ uses: Span<KeyUse>, _ keys: Span<Key>,
        _ progress: inout Progress
    ) -> Bool {
        let mayGoOn: Bool
        if members[number].isEarly {
            members[number].isEarly = false
            mayGoOn = isReady(uses, keys)
        } else if members[number].leader >= 0, members[number].rank > 0, members[number].stage == .crossed {
            let state = members[Int(members[number].leader)].state
            mayGoOn = state == .underWay || state == .done
        } else {
            return false
        }
        guard !mayGoOn || progress.woken != 0 else { return false }
        members[number].startAgain()
        progress.underWay -= 1
        return true
    }
}
