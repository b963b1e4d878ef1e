import Commands
import Glibc
import Keyspace
import Reactor
import Scripting
import Wire

/// One core's part in the replay: executes the batches that `LogSplitter` makes for it. Lives on its core.
final class LogReplay {
    let job: LogReplayJob
    /// The batch that is being executed, and its next record.
    private(set) var batch: ReplayBatch?
    private var index = 0
    /// Of the record that is executed with other cores: how far it is, and whether their data for that round is awaited.
    private var plan: Plan?
    private var round = 0
    private(set) var isAwaiting = false

    /// Why a log cannot be replayed.
    struct Failure: Error {
        let text: String
    }

    /// Records between two looks at the clock.
    private static let recordsPerCheck = 16

    init(_ job: LogReplayJob) { self.job = job }

    func begin(_ batch: ReplayBatch) { (self.batch, index) = (batch, 0) }

    /// Executes records until the batch ends, that time has come, or other cores have to catch up.
    func execute(_ batch: ReplayBatch, on state: inout CoreState, until end: UInt64) throws(Failure) {
        let block = batch.block
        try execute(batch, block.bytes, batch.ranges, on: &state, until: end)
        if index == batch.records.count { self.batch = nil }
    }

    private func execute(
        _ batch: ReplayBatch, _ window: borrowing ByteBuffer, _ ranges: [ArgumentRange],
        on state: inout CoreState, until end: UInt64
    ) throws(Failure) {
        var reply = ReplyWriter(version: .v2)
        let empty = reply.place()
        var bytesDone = 0
        defer { job.note(bytesDone, by: state.id) }
        let allRanges = ranges.span
        while index < batch.records.count {
            let record = batch.records[index]
            let arguments = Arguments(
                bytes: window.bytes.extracting(record.bytes), ranges: allRanges.extracting(record.arguments))
            reply.discard(from: empty)
            try perform(record, arguments, of: batch.block, on: &state, reply: &reply)
            // The same record again, when all have come here.
            guard !isAwaiting else { return }
            if record.reports { bytesDone += record.bytes.count }
            index += 1
            if index % Self.recordsPerCheck == 0, Cycles.now() >= end { return }
        }
    }

    private func perform(
        _ record: ReplayRecord, _ arguments: Arguments, of block: ReplayBlock, on state: inout CoreState,
        reply: inout ReplyWriter
    ) throws(Failure) {
        switch record.action {
        case .run:
            Executor.execute(call(record, arguments, on: state), on: &state.shard, reply: &reply)
            try judge(reply.buffer.bytes, to: record, arguments, of: block, on: state)
        case .runTogether(let cores):
            try runTogether(record, arguments, of: block, cores: Int(cores), on: &state, reply: &reply)
        case .changeFunctions:
            guard let error = state.replayFunctionChange(arguments) else { return }
            throw block.failure(at: record.bytes.lowerBound, "'FUNCTION' answers: \(error.text)")
        case .skip: passOver(record, arguments, of: block, "changes no data", on: state)
        case .removeKey:
            let (key, database) = (arguments[0], record.database)
            if let id = state.shard.find(key, state.shard.hash(key), in: database, at: state.now, .peek) {
                state.shard.remove(id, in: database)
            }
        }
    }

    @_lifetime(copy arguments)
    private func call(_ record: ReplayRecord, _ arguments: Arguments, on state: borrowing CoreState) -> Call {
        let first = Int(CommandTable.profile(of: record.command).keys.first)
        let hash = first > 0 && first < arguments.count ? state.shard.hash(arguments[first]) : .none
        return Call(
            record.command, arguments, hash: hash, database: record.database, now: state.now, flags: .replays,
            stringLengthMax: Int(UInt32.max) >> 1, databaseCount: state.tuning.databases)
    }

    /// What a record answers. An error means that the data before it is not what it was (a base that has been repaired): the record
    /// changes nothing, as with redis-server, and what follows counts. Where there is no room, or an option is unknown, going on would
    /// lose data.
    private func judge(
        _ reply: RawSpan, to record: ReplayRecord, _ arguments: Arguments, of block: ReplayBlock,
        on state: borrowing CoreState
    ) throws(Failure) {
        guard reply.byteCount > 0, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
        let error = String(decoding: reply.copied().dropFirst().prefix { $0 != 0x0D }, as: UTF8.self)
        if error.hasPrefix("OOM ") || error == "ERR syntax error" || error == "ERR Bad data format" {
            throw block.failure(at: record.bytes.lowerBound, "'\(arguments[0].text)' answers: \(error)")
        }
        passOver(record, arguments, of: block, "answers: \(error)", on: state)
    }

    /// Says that a record changes nothing.
    private func passOver(
        _ record: ReplayRecord, _ arguments: Arguments, of block: ReplayBlock, _ reason: String,
        on state: borrowing CoreState
    ) {
        guard record.reports, job.countPassedOver() <= LogReplayJob.passedOverNamed else { return }
        let text = block.failure(at: record.bytes.lowerBound, "'\(arguments[0].text)' \(reason)").text
        state.node.sink.logger(core: state.id.index).error("append-only file: skipped: \(text)")
    }

    private static var looksForOthers: Int { 100 }

    /// A command whose data flows between the keys of several cores.
    private func runTogether(
        _ record: ReplayRecord, _ arguments: Arguments, of block: ReplayBlock, cores: Int,
        on state: inout CoreState, reply: inout ReplyWriter
    ) throws(Failure) {
        let call = call(record, arguments, on: state)
        var plan = self.plan.take() ?? Plan(call, version: .v2)
        var unread = EffectLog()
        while true {
            let exchange = LogReplayJob.Exchange(
                block: ObjectIdentifier(block), offset: record.bytes.lowerBound, round: round)
            if !isAwaiting {
                let own = record.command.keyIndices(in: arguments).filter {
                    state.owner(of: arguments[$0]) == state.id
                }
                job.give(plan.read(call, keys: own, on: &state.shard, effects: &unread), to: exchange)
            }
            var found = job.take(exchange, cores: cores)
            // The others are about to get there: cheaper than a turn of the loop.
            for _ in 0..<Self.looksForOthers where found == nil {
                sched_yield()
                found = job.take(exchange, cores: cores)
            }
            isAwaiting = found == nil
            guard let images = found else { return self.plan = plan }
            round += 1
            guard let writes = plan.decide(call, images, reply: &reply) else { continue }
            round = 0
            try judge(reply.buffer.bytes, to: record, arguments, of: block, on: state)
            for write in writes where state.owner(of: arguments[write.keyIndex]) == state.id {
                guard MultiKey.apply(write, of: call, on: &state.shard, effects: &unread) else {
                    throw block.failure(at: record.bytes.lowerBound, "no memory")
                }
            }
            return
        }
    }
}
