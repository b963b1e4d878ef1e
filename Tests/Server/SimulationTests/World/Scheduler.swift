import Reactor

/// Keeps the time, and decides which core runs. While a core is slow or stalled in the middle of a turn, the others run inside that turn.
final class Scheduler: SimulatedTime {
    private(set) var monotonic = Instant(nanoseconds: 1_000_000_000)
    private var wallOffset: Int64 = 1_767_225_599_000_300_000
    /// When the wall clock was set, and its times before and after in milliseconds.
    private(set) var clockSteps: [(at: Instant, from: Int64, to: Int64)] = []

    private(set) var turns = 0
    /// How often the run has reached each situation.
    private(set) var situations: [String: Int] = [:]
    var random: SimulatedRandom
    /// A core stalls at one of so many looks at the clock; 0 for never.
    var stallRarity = 0
    /// What the outside does between two turns. Returns when it wants to act next.
    var actOutside: () -> Instant? = { nil }
    var afterTurn: (SimulatedCPU) -> Void = { _ in }

    private var machines: [Machine] = []
    private var cpus: [SimulatedCPU] = []
    /// The cores that are in a turn, the one that runs last.
    private var stack: [SimulatedCPU] = []

    /// Looks at the clock since the latest command or the start of the turn.
    private var looks: UInt64 = 0

    init(seed: UInt64) { random = SimulatedRandom(seed: seed) }

    var wallNanos: Int64 { Int64(monotonic.nanoseconds) + wallOffset }
    var wallMillis: Int64 { wallNanos / 1_000_000 }
    var running: SimulatedCPU? { stack.last }

    func start(_ machine: Machine) {
        machines.append(machine)
        cpus += machine.cpus
        advance(by: 0)
        for cpu in machine.cpus { cpu.start() }
    }

    func stop(_ machine: Machine) {
        machines.removeAll { $0 === machine }
        cpus.removeAll { $0.world === machine.world }
    }

    func setWallClock(byNanos nanos: Int64) {
        let before = wallMillis
        wallOffset += nanos
        clockSteps.append((monotonic, before, wallMillis))
        advance(by: 0)
    }

    // MARK: Inside a turn

    func note(situation: String) { situations[situation, default: 0] += 1 }

    func readCycles() -> UInt64 {
        payForCommand()
        // A loop that looks at the clock again and again is doing work too.
        advance(by: 20 << min(10, looks / 6))
        looks += 1
        if let cpu = running, stallRarity > 0, random.once(in: stallRarity) {
            let began = monotonic
            pass(nanos: UInt64(random.pick([100, 500, 2000, 10_000]) * (1 + random.below(1000))))
            cpu.stalledNanos += monotonic.nanoseconds(since: began)
        }
        return monotonic.nanoseconds
    }

    func payForCommand() {
        guard let cpu = running, cpu.owedNanos > 0 else { return }
        pass(nanos: exchange(&cpu.owedNanos, with: 0))
        looks = 0
    }

    private func pass(nanos: UInt64) {
        guard nanos > 20_000 else { return advance(by: nanos) }
        let end = monotonic.advanced(byNanoseconds: nanos)
        while monotonic < end { step(notPast: end) }
    }

    private func advance(by nanos: UInt64) {
        monotonic.nanoseconds += nanos
        for machine in machines { machine.world.setClocks(monotonic, wallNanos: wallNanos) }
    }

    // MARK: Between turns

    /// False if the condition does not hold within so long.
    @discardableResult
    func run(atMostMillis millis: UInt64, until condition: () -> Bool = { false }) -> Bool {
        let end = monotonic.advanced(byMillis: millis)
        while !condition() {
            guard monotonic < end else { return false }
            step(notPast: end)
        }
        return true
    }

    private func step(notPast end: Instant) {
        let outside = actOutside()
        let runnable = cpus.filter(\.isRunnable)
        guard runnable.isEmpty else { return turn(random.pick(runnable)) }
        // A disk answers in whole milliseconds, and tells nobody when.
        var next = min(end, outside ?? end, monotonic.advanced(byMillis: 5))
        for cpu in cpus where !cpu.isInTurn {
            next = min(next, cpu.frozenUntil > monotonic ? cpu.frozenUntil : cpu.deadline)
        }
        advance(by: max(1000, next.nanoseconds(since: monotonic)))
    }

    private func turn(_ cpu: SimulatedCPU) {
        advance(by: UInt64(2000 + random.below(20_000)))
        (cpu.isInTurn, cpu.stalledNanos, looks) = (true, 0, 0)
        turns += 1
        stack.append(cpu)
        cpu.turn()
        payForCommand()
        stack.removeLast()
        cpu.isInTurn = false
        if stallRarity > 0, random.once(in: stallRarity / 10) {
            cpu.frozenUntil = monotonic.advanced(byMicros: UInt64(random.below(random.pick([500, 10_000]))))
        }
        afterTurn(cpu)
    }
}
