import Bounds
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
    /// For a record that several cores execute together: its progress, and whether this core awaits their data for the current round.
    private var plan: Plan?
    private var round = 0
    package private(set) var isAwaiting = false

    /// Records between two looks at the clock.
    private static var recordsPerCheck: Int { Bound.varied(16, atLeast: 1) }
    private static var looksForOthers: Int { Bound.varied(100, atLeast: 1) }

    init(_ job: ReplayJob, core: CoreID, logger: Logger) {
        (self.job, self.core, self.logger) = (job, core, logger)
    }

    func begin(_ batch: ReplayBatch) { (self.batch, index) = (batch, 0) }

    /// The record to execute next.
    package var record: ReplayRecord? { batch?.records[index] }

    /// Moves past `record`, unless it waits for other cores and must be tried again.
    /// - Returns: whether to continue. False if the record waits, the batch is finished, the shard has reached its memory ceiling
    ///   (`hasRoom`), or the cycle counter has reached `end`.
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

    /// Checks a replayed command's reply. Most errors mean that earlier data differs, as after a repair of the base file: the record
    /// is skipped and the replay continues, as in redis-server. Lack of memory, an unknown option or an unreadable payload fails the
    /// replay, because continuing would lose data.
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

    /// Executes this core's part of a command that moves data between keys on `cores` cores.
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
            // The other cores are probably about to reach this record, and yielding is cheaper than a turn of the event loop.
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
