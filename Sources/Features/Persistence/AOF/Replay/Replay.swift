import Commands
import Glibc
import Hooks
import Keyspace
import Logging
import Reactor
import Wire

/// One core's place in the batches that `ReplaySplitter` makes for it. Lives on its core.
///
/// Node executes the commands and the function changes. The other kinds of record exist only in a replay, and are applied here.
package final class Replay {
    let job: ReplayJob
    private let core: CoreID
    private let logger: Logger
    /// The batch that is being executed, and its next record.
    private(set) var batch: ReplayBatch?
    private var index = 0
    /// Bytes that have been executed and not reported to the job.
    private var bytesDone = 0
    /// Nothing is queued for this core; the core that queues a batch wakes it.
    var isStarved = false
    /// Of the record that is executed with other cores: how far it is, and whether their data for that round is awaited.
    private var plan: Plan?
    private var round = 0
    package private(set) var isAwaiting = false

    /// Records between two looks at the clock.
    private static let recordsPerCheck = 16
    private static let looksForOthers = 100

    init(_ job: ReplayJob, core: CoreID, logger: Logger) {
        (self.job, self.core, self.logger) = (job, core, logger)
    }

    func begin(_ batch: ReplayBatch) { (self.batch, index) = (batch, 0) }

    /// The record to execute next.
    package var record: ReplayRecord? { batch?.records[index] }

    /// The record has been executed, or must be tried again when other cores have caught up.
    /// - Returns: whether to go on: false then, at the end of the batch, without room, and when the cycle counter has reached `end`.
    package func advance(past record: ReplayRecord, until end: UInt64, hasRoom: Bool) -> Bool {
        if !isAwaiting {
            if record.reports { bytesDone += record.bytes.count }
            index += 1
            if index == batch?.records.count { batch = nil }
        }
        let goesOn =
            hasRoom && !isAwaiting && batch != nil
            && (index % Self.recordsPerCheck != 0 || Cycles.now() < end)
        if !goesOn {
            job.note(bytesDone, by: core)
            bytesDone = 0
        }
        return goesOn
    }

    @_lifetime(copy arguments)
    package func call(
        _ record: ReplayRecord, _ arguments: Arguments, on shard: borrowing Shard, at now: UnixMillis
    ) -> Call {
        let first = Int(CommandTable.profile(of: record.command).keys.first)
        let hash = first > 0 && first < arguments.count ? shard.hash(arguments[first]) : .none
        return Call(
            record.command, arguments, hash: hash, database: record.database, now: now, flags: .replays,
            stringLengthMax: Int(UInt32.max) >> 1, databaseCount: job.databaseCount)
    }

    /// Checks what a record has answered. An error means that the data before it is not what it was (a base that has been repaired):
    /// the record changes nothing, as with redis-server, and what follows counts. Without memory, or with an unknown option, going on
    /// would lose data.
    package func judge(_ reply: RawSpan, to record: ReplayRecord, _ arguments: Arguments)
        throws(ReplayFailure)
    {
        guard reply.byteCount > 0, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
        let error = String(decoding: reply.copied().dropFirst().prefix { $0 != 0x0D }, as: UTF8.self)
        if error.hasPrefix("OOM ") { job.lacksMemory.store(true, ordering: .relaxed) }
        if error.hasPrefix("OOM ") || error == "ERR syntax error" || error == "ERR Bad data format" {
            throw failure(of: record, "'\(arguments[0].text)' answers: \(error)")
        }
        skip(record, arguments, "answers: \(error)")
    }

    /// Names the file and the offset of a record of the present batch.
    package func failure(of record: ReplayRecord, _ reason: String) -> ReplayFailure {
        batch?.block.failure(at: record.bytes.lowerBound, reason) ?? ReplayFailure(text: reason)
    }

    /// Logs that a record changes nothing.
    package func skip(_ record: ReplayRecord, _ arguments: Arguments, _ reason: String = "changes no data") {
        guard record.reports, job.countSkipped() <= ReplayJob.skippedLoggedMax else { return }
        let text = failure(of: record, "'\(arguments[0].text)' \(reason)").text
        logger.error("append-only file: skipped: \(text)")
    }

    package func removeKey(
        _ record: ReplayRecord, _ arguments: Arguments, on shard: inout Shard, at now: UnixMillis
    ) {
        let key = arguments[0]
        if let id = shard.find(key, shard.hash(key), in: record.database, at: now, .peek) {
            shard.remove(id, in: record.database)
        }
    }

    /// A command whose data flows between the keys of so many cores.
    package func runTogether(
        _ record: ReplayRecord, _ arguments: Arguments, cores: Int, on shard: inout Shard, at now: UnixMillis,
        reply: inout ReplyWriter
    ) throws(ReplayFailure) {
        guard let block = batch?.block else { return }
        let call = call(record, arguments, on: shard, at: now)
        var plan = self.plan.take() ?? Plan(call, version: .v2)
        var unread = EffectLog()
        while true {
            let exchange = ReplayJob.Exchange(
                block: ObjectIdentifier(block), offset: record.bytes.lowerBound, round: round)
            if !isAwaiting {
                let own = record.command.keyIndices(in: arguments).filter {
                    job.owner(of: arguments[$0]) == core
                }
                job.give(plan.read(call, keys: own, on: &shard, effects: &unread), to: exchange)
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
            try judge(reply.buffer.bytes, to: record, arguments)
            for write in writes where job.owner(of: arguments[write.keyIndex]) == core {
                guard MultiKey.apply(write, of: call, on: &shard, effects: &unread) else {
                    job.lacksMemory.store(true, ordering: .relaxed)
                    throw failure(of: record, "no memory")
                }
            }
            return
        }
    }
}
