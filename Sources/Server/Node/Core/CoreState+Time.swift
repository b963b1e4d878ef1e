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
    /// - Returns: what time it is, and whether that stood still already.
    mutating func stopTime(at time: UnixMillis) -> (UnixMillis, Bool) {
        defer { (now, timeStands) = (time, true) }
        return (now, timeStands)
    }

    /// Time goes on from what `stopTime` has returned.
    mutating func letTimePass(from time: (UnixMillis, Bool)) { (now, timeStands) = time }

    // MARK: One time for a step: see `Step`

    /// What a fence has brought takes its place among those that want its keys. Until `endWait`, nothing ahead of it runs later than now.
    mutating func beginWait() {
        ordering.beginWait(ofWaveAt: now)
        office.countWait(1)
    }

    mutating func endWait(since time: UnixMillis) {
        ordering.endWait(ofWaveAt: time)
        office.countWait(-1)
    }

    /// A part has got its keys.
    mutating func readClock(for part: Part, of step: Step) {
        followTime(to: Cycles.now())
        // It has had its fence's time since it was queued.
        guard !part.waitsAtWaveTime else { return }
        let stopsExpiry = step.stopsExpiry
        if step.parts.count == 1, !step.isTimed, let time = ordering.timeOfWave(behind: part.queuedAt) {
            // It must not expire a key that is alive for that wave on the other shards.
            fixTime(of: step, at: time)
        }
        part.looked = step.isTimed ? step.now : shard.earliestTime(from: now)
        if stopsExpiry { ordering.stopExpiry(for: part, at: part.looked) }
        if step.parts.count == 1, step.work.hold == nil, part.commands == nil, !step.isTimed {
            fixTime(of: step, at: max(step.now, part.looked))
        }
    }

    /// All parts have their keys, and no other core is working on the step.
    func settleTime(of step: Step) {
        guard !step.isTimed else { return }
        let earliest = step.parts.reduce(UnixMillis(rawValue: 0)) { max($0, $1.looked) }
        let isLate = now > earliest && !step.isDoneInFirstRound
        fixTime(of: step, at: isLate && mayCatchUp(step) ? now : earliest)
    }

    /// Whether a step that holds its keys may go on to the present: nothing with an earlier time can wait behind it.
    func mayCatchUp(_ step: Step) -> Bool {
        coreCount == 1
            || step.parts.allSatisfy {
                office.timedCount(on: $0.core, afterRaisingTo: now.rawValue) == ($0.waitsAtWaveTime ? 1 : 0)
            }
    }

    private func fixTime(of step: Step, at time: UnixMillis) {
        step.isTimed = true
        let asked = exchange(&step.now, with: time)
        switch step.work {
        case .relay(let relay): relay.batch.setTime(step.now)
        case .hold(let hold): hold.time = step.now
        case .planned(let command, let planning) where step.now != asked:
            // The plan has turned relative times into deadlines.
            let request = step.request
            planning.plan = Plan(
                call(command, request.arguments, of: step), version: step.client.version,
                isAlone: step.parts.count == 1)
        default: break
        }
    }

    @inline(never)
    private mutating func passTime(to cycles: UInt64) {
        // A counter that steps back (another processor, another
        // machine) says nothing.
        guard !timeStands, cycles > nowCycles else { return }
        let millis = (cycles &- nowCycles) / tuning.milliCycles
        guard coreCount == 1 || office.advance(toMillis: now.rawValue + Int64(millis)) else {
            // Only the next turn opens the wave that holds the time back.
            if millis >= TurnSlice.lagMillisMax { slice.isLagging = true }
            return
        }
        now = UnixMillis(rawValue: now.rawValue + Int64(millis))
        nowCycles &+= millis * tuning.milliCycles
    }
}
