import Bounds
import Commands
import Persistence
import Reactor
import Wire

// Executes the records of the AOF at a node's start.
extension CoreState {
    /// What a turn spends on the replay before it looks at its clients.
    private static var replaySliceMicros: Int64 { Bound.varied(2000, atLeast: 10) }

    /// A slice, which ends early when the shard has `ceiling` bytes.
    package mutating func continueReplay(upTo ceiling: Int) {
        let end = Cycles.now() &+ Cycles.ticks(micros: Self.replaySliceMicros)
        while let (replay, batch) = aof.nextBatch(until: end, at: base.instant) {
            let block = batch.block
            do throws(ReplayFailure) {
                try execute(replay, block.bytes, batch.ranges, until: end, upTo: ceiling)
            } catch {
                return aof.replayFailed(error, at: base.instant)
            }
            if replay.isAwaiting || Cycles.now() >= end || own.shard.usedBytes >= ceiling { return }
        }
    }

    private mutating func execute(
        _ replay: Replay, _ window: borrowing ByteBuffer, _ ranges: [ArgumentRange], until end: UInt64,
        upTo ceiling: Int
    ) throws(ReplayFailure) {
        var reply = ReplyWriter(version: .v2)
        let empty = reply.place()
        let allRanges = ranges.span
        while let record = replay.record {
            let arguments = Arguments(
                bytes: window.bytes.extracting(record.bytes), ranges: allRanges.extracting(record.arguments))
            reply.discard(from: empty)
            switch record.action {
            case .run:
                Executor.execute(
                    replay.call(record, arguments, on: own.shard, at: base.now), on: &own.shard, reply: &reply
                )
                try replay.judge(reply.buffer.bytes, to: record, arguments)
            case .runTogether(let cores):
                try replay.runTogether(
                    record, arguments, cores: Int(cores), on: &own.shard, at: base.now, reply: &reply)
            case .changeFunctions:
                if let error = replayFunctionChange(arguments) {
                    throw replay.failure(of: record, "'FUNCTION' answers: \(error.text)")
                }
            case .scheduleFlush:
                base.node.persistence.flushDueMillis.store(
                    FlushRecord.dueMillis(in: arguments) ?? 0, ordering: .relaxed)
            case .skip: replay.skip(record, arguments)
            case .removeKey: replay.removeKey(record, arguments, on: &own.shard, at: base.now)
            }
            guard replay.advance(past: record, until: end, hasRoom: own.shard.usedBytes < ceiling) else {
                return
            }
        }
    }
}
