import Commands
import Hooks
import Keyspace
import Service
import Wire

// An MSET that travels as a wave of its own. Only storing shows whether a shard has room for its share. So each keeps what the keys held
// before, and all give that back if one of them has had no room.
extension CoreState {
    mutating func run(_ round: Round, _ part: Part, ofMSET body: borrowing HopBatch.Body, _ step: Step)
        -> Outcome
    {
        let time = step.time.moved(to: step.now(of: part))
        let request = body.requests[0]
        let share = request.call(body.arguments(of: request), at: time, tuning)
        guard round == .first else {
            MultiKey.takeBackPairs(exchange(&part.replaced, with: []), of: share, on: &shard)
            return .done
        }
        guard let replaced = MultiKey.storePairsForNow(share, on: &shard) else { return .noRoom }
        (part.replaced, part.changedBy) = (replaced, [0])
        // Its keyspace events are made after its reply, but its invalidations must not come that late.
        for index in share.keyIndices where shard.observation.isActive {
            shard.noteChange(of: share.arguments[index], in: share.database.number)
        }
        if shard.eventClasses.rawValue != 0 { part.announced = RequestCopy(share.arguments) }
        stamp(body, at: time.now)
        return .done
    }

    /// All shards had room: what the part has stored stays.
    mutating func keepStores(of part: Part, _ step: Step) {
        guard !part.replaced.isEmpty else { return }
        for replaced in exchange(&part.replaced, with: []) { shard.settle(replaced) }
        guard let request = part.announced.take(), let database = step.work.command?.database else { return }
        shard.observation.isMuted = true
        let hash = shard.hash(request.arguments[1])
        shard.notifyWrite(
            Call(.mset, request.arguments, hash: hash, database: database, now: now, flags: step.flags))
        shard.observation.isMuted = false
    }

    /// On the origin, when all parts have answered: writes a share's reply. The first share counts the command.
    mutating func answerShare(ofMSET body: inout HopBatch.Body, _ step: Step) {
        var reply = ordering.borrowWriter(version: step.client.version)
        defer { ordering.giveBack(&reply) }
        if step.stage.outcome == .done {
            reply.ok()
        } else {
            MultiKey.refuseForMemory(body.call(of: body.requests[0], at: now, tuning), reply: &reply)
        }
        body.replies.raw(reply.buffer.bytes)
        body.endReply()
        guard body.requests[0].asker.isWholeCall else { return }
        let cycles = step.parts.reduce(0) { $0 &+ $1.cycles }
        noteShared(StatIndex(.mset), cycles: cycles, reply: reply.buffer.bytes)
        noteLatency(cycles, .mset)
        if belongsInSlowLog(cycles, .mset) { body.noteSlow(command: 0, cycles: max(1, cycles)) }
    }
}
