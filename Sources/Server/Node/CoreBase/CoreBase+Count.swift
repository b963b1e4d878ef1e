import Admin
import Commands
import Hooks
import Reactor
import Service
import Wire

// Counting commands, errors and delays that belong to no connection here.
extension CoreBase {
    /// A command took so many cycles, which is long enough to be worth a look.
    mutating func noteLatency(_ cycles: UInt64, _ command: CommandID) {
        let isFast = CommandTable.profile(of: command).flags.contains(.fast)
        noteLatency(cycles, of: isFast ? .fastCommand : .command)
    }

    /// A slice of active expiry that removed something.
    mutating func noteExpiry(cycles: UInt64) {
        statistics.counters.expireCycles &+= cycles
        noteLatency(cycles, of: .expireCycle)
    }

    /// Something took so many cycles.
    package mutating func noteLatency(_ cycles: UInt64, of event: LatencyEvent) {
        guard cycles >= tuning.latencyCycles else { return }
        latency.note(event, millis: Int64(Cycles.micros(cycles) / 1000), at: now)
    }

    /// Notes a slow request of another core: its client is known there, and so its entry belongs there. A call that goes from shard
    /// to shard enters the slow log once, with the time of the first that was slow.
    @inline(never)
    mutating func noteSlow(
        _ cycles: UInt64, at index: Int, in body: inout HopBatch.Body, of origin: CoreID
    ) {
        let request = body.requests[index]
        followTime(to: statistics.cyclesMark)
        noteLatency(cycles, request.command)
        guard belongsInSlowLog(cycles, request.command), !request.asker.isInSlowLog else { return }
        if case .share(_, _, let command, _) = request.asker {
            if command >= 0 { body.noteSlow(command: command, cycles: max(1, cycles)) }
            return
        }
        body.requests[index].asker.isInSlowLog = true
        let arguments = body.arguments(of: request)
        let words = SlowRequest(request.command, arguments, within: tuning.traffic.entryLimits)
        let client = request.asker.client
        tell(origin) { $0.logSlow(cycles, words, of: client) }
    }

    func belongsInSlowLog(_ cycles: UInt64, _ command: CommandID) -> Bool {
        cycles >= tuning.slowLogCycles && !CommandTable.profile(of: command).flags.contains(.skipSlowlog)
    }

    /// A request of another core has been executed; its time counts here, where it was spent. Returns the time.
    @inline(__always)
    mutating func noteServed(
        _ call: borrowing Call, of asker: Asker, _ reply: borrowing ReplyWriter, since start: Int
    ) -> UInt64 {
        let index = StatIndex(call)
        let spent =
            asker.isWholeCall
            ? statistics.noteCall(index, tracksLatency: tuning.tracksLatency) : statistics.notePart(index)
        // A command for every shard gets the same error on each.
        if reply.buffer.count > start, reply.buffer.bytes.byte(at: start) == UInt8(ascii: "-"),
            !asker.isShare || asker.isWholeCall || !commands.profile(of: call.command).isForEveryShard
        {
            statistics.byCommand[Int(index.rawValue)].failed &+= 1
            statistics.noteError(reply: reply.buffer.bytes.from(start))
        }
        return spent
    }

    /// The command that has just been counted has to wait. If that is for keys, it counts when it ends, as in Redis.
    mutating func takeBackBlockingCall(of command: CommandID) {
        if commands.profile(of: command).flags.contains(.blocking) { takeBackCall(of: command) }
    }

    /// The command that has just been counted will run again.
    mutating func takeBackCall(of command: CommandID) {
        statistics.counters.commands &-= 1
        statistics.byCommand[Int(StatIndex(command).rawValue)].calls &-= 1
    }

    /// A command that has waited for keys has this reply.
    mutating func noteEndOfWait(of command: CommandID, reply: RawSpan) {
        let (row, isError) = (
            Int(StatIndex(command).rawValue), reply.byteCount > 0 && reply.byte(at: 0) == UInt8(ascii: "-")
        )
        if isError, ["NOPERM", "MOVED", "ASK", "CLUSTERDOWN"].contains(CoreStatistics.errorCode(of: reply)) {
            return noteRefusal(of: command, reply: reply)
        }
        statistics.counters.commands &+= 1
        statistics.byCommand[row].calls &+= 1
        guard isError else { return }
        statistics.byCommand[row].failed &+= 1
        statistics.noteError(reply: reply)
    }

    /// A command that several cores worked on is done.
    mutating func noteShared(_ index: StatIndex, cycles: UInt64, reply: RawSpan, countsError: Bool = true) {
        statistics.noteCall(index, cycles: cycles, tracksLatency: tuning.tracksLatency)
        guard reply.byteCount > 0, reply.byte(at: 0) == UInt8(ascii: "-") else { return }
        statistics.byCommand[Int(index.rawValue)].failed &+= 1
        if countsError { statistics.noteError(reply: reply) }
    }

    /// The journal ends with a client's write. A cluster's primary that stops says where the last one is, since a replica that lacks
    /// only pings, messages and removals has lost nothing.
    func noteLastWrite() {
        if isInCluster { panel.lastWriteOffset.store(node.journal.offset, ordering: .relaxed) }
    }

    mutating func noteRefusal(of command: CommandID?, reply: RawSpan) {
        if let command { statistics.byCommand[Int(StatIndex(command).rawValue)].rejected += 1 }
        statistics.noteError(reply: reply)
    }
}
