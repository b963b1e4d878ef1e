import Commands
import Keyspace
import Reactor

extension CoreState {
    /// Time goes on in the middle of a turn too. Behind something slow what lives for a moment only would else be born dead, and
    /// a lock be somebody else's before its owner hears that he has it.
    /// - Parameter cycles: what the processor's counter says.
    @inline(__always)
    mutating func followTime(to cycles: UInt64) {
        if cycles &- nowCycles >= tuning.milliCycles { passTime(to: cycles) }
    }

    /// Until `letTimePass` it is `time`, however long something takes: a transaction has one time.
    /// - Returns: what time it is.
    mutating func stopTime(at time: UnixMillis) -> UnixMillis {
        defer { (now, timeStands) = (time, true) }
        return now
    }

    /// Time goes on from what `stopTime` has returned.
    mutating func letTimePass(from time: UnixMillis) { (now, timeStands) = (time, false) }

    // MARK: One time for a call on several shards: see `MultiCall`

    /// A part has got its keys.
    mutating func readClock(for part: MultiPart, of call: MultiCall) {
        followTime(to: Cycles.now())
        part.looked = call.isTimed ? call.now : shard.earliestTime(from: now)
        if call.stopsExpiry { ordering.stopExpiry(for: part, at: part.looked) }
        if call.parts.count == 1, call.transaction == nil { settleTime(of: call) }
        part.isLate = !call.isTimed && call.readsOnArrival && shard.expiredThrough >= call.now
    }

    /// All parts have their keys, and no other core is working on the call.
    func settleTime(of call: MultiCall) {
        guard !exchange(&call.isTimed, with: true) else { return }
        let asked = exchange(&call.now, with: call.parts.reduce(max(now, call.now)) { max($0, $1.looked) })
        call.pair?.run.setTime(call.now)
        // A plan has turned relative times into deadlines.
        if call.plan != nil, call.now != asked { call.plan = plan(for: call) }
        guard let transaction = call.transaction else { return }
        transaction.time = call.now
        // Some time may have passed since the first core looked at what is watched there.
        if transaction.watched.hasExpired(at: call.now) { call.parts[0].hasChanged = true }
    }

    @inline(never)
    private mutating func passTime(to cycles: UInt64) {
        // A counter that steps back (another processor, another
        // machine) says nothing.
        guard !timeStands, cycles > nowCycles else { return }
        let millis = (cycles &- nowCycles) / tuning.milliCycles
        now = UnixMillis(rawValue: now.rawValue + Int64(millis))
        nowCycles &+= millis * tuning.milliCycles
    }
}
