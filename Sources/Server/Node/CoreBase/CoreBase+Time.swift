import Commands
import Hooks
import Keyspace
import Reactor

// Keeps `CoreClock` in step with the wall clock and with the waves in the mail, and gives steps their time.
extension CoreBase {
    /// The time at which a request that runs at once sees deadlines.
    @inline(__always) package var now: UnixMillis { clock.now }

    /// Takes a reading of the clocks.
    /// - Parameter look: reads the wall clock, and after it the monotonic clock.
    @inline(__always)
    package mutating func readClock(
        at instant: Instant, cycles: UInt64, look: () -> (wall: Int64, after: Instant)
    ) {
        let setBack = node.wallClock.setBackMillis.load(ordering: .relaxed)
        let nanos =
            background.clock.mustLook(at: instant, setBackMillis: setBack)
            ? readWall(at: instant, seen: look())
            : Int64(bitPattern: instant.nanoseconds) &+ background.clock.offset
        clock.read(wallNanos: nanos, cycles: cycles, milliCycles: tuning.milliCycles)
        advanceTime()
    }

    /// Not inlined, since it counts a reference.
    @inline(never)
    private mutating func readWall(at instant: Instant, seen: (wall: Int64, after: Instant)) -> Int64 {
        background.clock.read(at: instant, node.wallClock) { seen }
    }

    /// Time goes on in the middle of a turn too. Otherwise a lock that is taken behind something slow would have expired before its
    /// owner hears of it.
    /// - Parameter cycles: what the processor's counter says.
    @inline(__always)
    mutating func followTime(to cycles: UInt64) {
        if cycles >= clock.dueCycles { passTime(to: cycles) }
    }

    @inline(never)
    private mutating func passTime(to cycles: UInt64) {
        guard cycles >= clock.endCycles else { return advanceTime() }
        readClock(at: SystemClock.monotonic, cycles: cycles) {
            (SystemClock.wallNanos, SystemClock.monotonic)
        }
    }

    /// Brings `now` as near to the present as the waves in the mail allow.
    @inline(__always)
    mutating func advanceTime() {
        if clock.isBehind { announcePresent() }
    }

    @inline(never)
    private mutating func announcePresent() {
        let wave =
            coreCount == 1
            ? nil : office.announce(millis: clock.present.rawValue, setBack: background.clock.setBackMillis)
        clock.advance(notPast: wave.map { UnixMillis(rawValue: $0) })
    }

    /// A part takes its place among those that want its keys.
    mutating func queueTime(of part: Part, _ step: Step) {
        part.mark = expiryPins.mark
        guard hasFenceTime(step) else { return }
        (part.looked, part.hasFenceTime) = (now, true)
        part.expiryPin = expiryPins.begin(at: now, isFenced: true)
    }

    /// A part has got its keys.
    mutating func readClock(for part: Part, of step: Step) {
        followTime(to: Cycles.now())
        guard !part.hasFenceTime else { return }
        let stopsExpiry = step.stopsExpiry
        if step.parts.count == 1, !step.isTimed, let time = expiryPins.timeOfWave(since: part.mark) {
            fixTime(of: step, at: time)
        }
        part.looked = step.isTimed ? step.now : now
        if stopsExpiry { part.expiryPin = expiryPins.begin(at: part.looked, isFenced: false) }
        if step.parts.count == 1, step.work.heldLocks == nil, part.commands == nil, !step.isTimed {
            fixTime(of: step, at: part.looked)
        }
    }

    /// All parts have their keys, and no other core is working on the step.
    func settleTime(of step: Step) {
        guard !step.isTimed else { return }
        let earliest = step.parts.reduce(UnixMillis(rawValue: 0)) { max($0, $1.looked) }
        noteSituation(
            "a step gets its time in a wave from before the clock was set back", if: now > clock.present)
        let hasRead = step.work.command?.readsAtOnce == true
        let isLate = latestTime > earliest && !step.isDoneInFirstPhase && !hasRead
        fixTime(of: step, at: isLate && mayCatchUp(step) ? latestTime : earliest)
    }

    /// `now` is ahead of the present while a wave runs that was sent before the clock was set back.
    private var latestTime: UnixMillis { min(now, clock.present) }

    /// Whether a step that holds its keys may go on to the present: nothing waits behind it that has an earlier time, or whose
    /// effects somebody may have seen on another shard.
    func mayCatchUp(_ step: Step) -> Bool {
        coreCount == 1
            || step.parts.allSatisfy {
                office.fencedCount(on: $0.core, afterRaisingTo: latestTime.rawValue)
                    == ($0.hasFenceTime ? 1 : 0)
            }
    }

    private func fixTime(of step: Step, at time: UnixMillis) {
        step.isTimed = true
        let asked = exchange(&step.time, with: clock.time(at: time))
        switch step.work {
        case .hold(let hold): hold.time = step.time
        case .planned(let command, let planning) where step.time != asked:
            // The plan has turned relative times into deadlines.
            let request = step.request
            planning.plan = Plan(
                call(command, request.arguments, of: step), version: step.client.version,
                isAlone: step.parts.count == 1)
        default: break
        }
    }

    package var moment: Moment { Moment(now: now, instant: instant) }
}
