import Bounds
import Commands
import Hooks
import Keyspace
import Wire

// What follows from a core's place in the node and from its settings: who owns a key, and how steps are ordered.
extension CoreBase {
    @inline(__always) var isInCluster: Bool { stripeWidth != nil }

    /// The core that owns `slot`.
    @inline(__always)
    func owner(of slot: Slot) -> CoreID {
        CoreID(
            rawValue: UInt16(
                truncatingIfNeeded: slot.owner(amongCores: coreCount, stripeWidth: stripeWidth)))
    }

    /// The core that owns `key`. A node of one core does not compute the slot.
    @inline(__always)
    package func owner(of key: RawSpan) -> CoreID {
        coreCount == 1 ? id : owner(of: Slot.of(key: key))
    }

    /// Whether the writes of a wave may share a `WaveBlock`. A region stamps each write in a step of its own, and in a cluster a block
    /// would span slots.
    var mayFormBlocks: Bool { coreCount > 1 && !isInCluster && !conditions.contains(.region) }

    /// Whether a step's parts take the time of the fence that brings them. FLUSHALL and SWAPDB look at no deadline.
    func hasFenceTime(_ step: Step) -> Bool {
        if step.isWrite, case .everyShard = step.work.command?.route { return false }
        return step.parts.count > 1 && !step.isTimed && takesLocks(step)
    }

    /// Not a command of a transaction: that holds the keys already.
    func takesLocks(_ step: Step) -> Bool {
        !step.flags.contains(.holdsKeys)
            || step.work.heldLocks?.runsScripts == true
    }

    func division(of call: borrowing Call, _ profile: CommandProfile) -> Division {
        Division(
            call.command, call.arguments, profile, coreCount: coreCount, stripeWidth: stripeWidth,
            firstSlot: call.knownSlot)
    }

    /// Whether a command may run on this shard without its owner's turn. Only the owner can stamp a region's writes.
    var mayLendShard: Bool { !isStopping && conditions.isDisjoint(with: [.region, .loading]) }

    @_lifetime(copy arguments)
    func call(_ command: StepCommand, _ arguments: Arguments, of step: Step, at now: UnixMillis? = nil)
        -> Call
    {
        Call(
            command.id, arguments, hash: .none, database: command.database, now: now ?? step.now,
            lateMillis: step.isTimed ? step.time.lateMillis : 0, flags: step.flags,
            stringLengthMax: tuning.parserLimits.maxBulkLength, databaseCount: tuning.databases,
            maxMemory: tuning.maxMemory)
    }

    /// The shards of a transaction that would spend most of its time on round trips between them, as for COPY; nil for any other.
    /// Also nil during a long script, for which it would wait with all other clients of those shards behind it.
    /// - Parameter inAnyCase: its keyspace events keep their order only if one core runs it.
    func shardsWorthBorrowing(for queued: borrowing HopBatch.Body, inAnyCase: Bool) -> ShardSet? {
        guard coreCount > 1,
            inAnyCase
                || queued.requests.count <= Self.borrowingCountMax && node.scripting.running.isEmpty
        else { return nil }
        var (shards, roundTrips) = (ShardSet(id), 0)
        for place in queued.requests.indices {
            let request = queued.requests[place]
            guard inAnyCase || request.command.isBrief else { return nil }
            let call = queued.call(of: request, at: now, tuning)
            let profile = commands.profile(of: request.command)
            if profile.route == .multiKey, division(of: call, profile) == .indivisible {
                roundTrips += 1
            }
            for key in call.keyIndices {
                shards.insert(owner(of: call.arguments[key]), coreCount: coreCount)
            }
        }
        let least = max(
            LoanCredit.price(ofShards: shards.count(coreCount: coreCount)), queued.requests.count / 16)
        return inAnyCase || roundTrips >= least ? shards : nil
    }

    /// Borrowed shards serve nobody else, so a longer transaction locks only its keys.
    private static var borrowingCountMax: Int { Bound.varied(16_384, atLeast: 16) }
}

extension CommandID {
    /// It computes little, so that many can run while other clients wait.
    var isBrief: Bool {
        switch self {
        case .copy, .rename, .lmove, .rpoplpush, .set, .mset, .msetnx, .del: true
        default: CommandTable.profile(of: self).flags.contains(.fast)
        }
    }
}
