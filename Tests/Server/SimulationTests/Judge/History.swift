import Commands
import Keyspace
import Reactor

/// What the shards have run and removed, by key and in order. It judges the times as they come.
///
/// A shard does not know whose command it runs. So among the unanswered commands on one key, no two have their names in the same letter
/// case. All capitals are left to the node's own commands.
final class History {
    struct Access {
        let request: Request
        let writes: Bool
        var isFromCopy = false
        /// Its reply tells of no write after this event. A copy outlives a write that changes nothing, while the owner's turn goes on.
        var seesUpTo = Int.max
    }

    let space: KeySpace
    private let scheduler: Scheduler
    let memory = MemoryRecord()
    let waits = WaitRecord()
    /// By key.
    private(set) var accesses: [[Access]]
    private(set) var removals: [Request] = []
    private(set) var evictionCount = 0
    /// The turn in which a command last ran for the first time.
    private(set) var turnOfLastStart = 0
    /// The first one of each rule.
    private(set) var findings: [Finding] = []

    private struct Spelling: Hashable {
        let name: [UInt8]
        let key: Int?
    }

    private var operations: [Spelling: Operation] = [:]
    private var owners: [ObjectIdentifier: Request] = [:]
    /// By key: the latest deadline at which it has expired, and from when on the clock may have been read for that.
    private var expired: [Int: (deadline: UnixMillis, at: Instant)] = [:]
    private var events = 0
    /// The request of the latest command. That command runs until its cost has been paid.
    private var running: Request?

    /// How far a time may lag, because cores look at the clock only now and then.
    private static let lagMillisMax: Int64 = 2
    private static let stallMillisMax: Int64 = 10
    /// A core looks at the wall clock every 100 ms, and may stall twice for 10 ms before it uses what it has read.
    private static let followNanos: UInt64 = 121_000_000

    init(_ space: KeySpace, _ scheduler: Scheduler) {
        (self.space, self.scheduler) = (space, scheduler)
        accesses = space.keys.map { _ in [] }
    }

    func nextEvent() -> Int {
        events += 1
        return events
    }

    func report(_ found: Finding) {
        if !findings.contains(where: { $0.rule == found.rule }) { findings.append(found) }
    }

    /// Reports what `body` throws.
    func check(_ body: () throws -> Void) {
        do { try body() } catch {
            report(error as? Finding ?? Finding(.copy, "the simulated disk has failed: \(error)"))
        }
    }

    // MARK: Clients

    /// Gives the commands names that no unanswered command on their keys has. False if there are none.
    func spell(_ all: [Operation], _ random: inout SimulatedRandom) -> Bool {
        for (count, operation) in all.enumerated() {
            let name = operation.words[0]
            let choices = (1 << min(name.count, 8)) - 1
            let first = random.below(choices)
            let isSpelled = (0..<choices).contains { attempt in
                let mask = 1 + (first + attempt) % choices
                operation.words[0] = name.enumerated().map {
                    mask >> $0 & 1 == 1 && (65...90).contains($1) ? $1 | 32 : $1
                }
                return operation.words[0] != name
                    && spellings(of: operation).allSatisfy { operations[$0] == nil }
            }
            guard isSpelled else {
                forget(all[..<count])
                return false
            }
            for spelling in spellings(of: operation) { operations[spelling] = operation }
        }
        return true
    }

    private func spellings(of operation: Operation) -> [Spelling] {
        (operation.keys.isEmpty ? [nil] : operation.keys.map { $0 }).map {
            Spelling(name: operation.words[0], key: $0)
        }
    }

    private func forget(_ all: some Sequence<Operation>) {
        for operation in all {
            for spelling in spellings(of: operation) { operations[spelling] = nil }
            owners[ObjectIdentifier(operation)] = nil
        }
    }

    func noteSent(_ request: Request) {
        (request.sentAt, request.sent) = (nextEvent(), (scheduler.monotonic, scheduler.wallMillis))
        for operation in request.operations { owners[ObjectIdentifier(operation)] = request }
        waits.noteSent(request, at: scheduler.monotonic)
    }

    func noteAnswered(_ request: Request) {
        request.answeredAt = nextEvent()
        forget(request.operations)
        check { try memory.judge(refusalOf: request) }
        check { try waits.judge(answered: request, at: scheduler.monotonic) }
    }

    // MARK: Shards

    /// By core: the last event before the end of its latest turn.
    private var turnEnds: [Int: Int] = [:]

    func noteEndOfTurn(of core: Int) { turnEnds[core] = events }

    func sampleMemory(_ shard: borrowing Shard, of core: Int, before request: Request?) {
        waits.noteChange(memory.sample(shard, of: core, before: request, at: scheduler.monotonic), of: core)
    }

    fileprivate func note(_ command: WitnessedCommand, on core: Int, _ shard: borrowing Shard) {
        scheduler.payForCommand()
        let keys = command.keys.compactMap { space.numbers[$0] }
        let operation =
            keys.isEmpty && !command.keys.isEmpty
            ? nil : operations[Spelling(name: command.name, key: keys.first)]
        let request = operation.flatMap { owners[ObjectIdentifier($0)] }
        sampleMemory(shard, of: core, before: request)
        if let request { check { try waits.judge(waitOf: request) } }
        waits.noteProgress(at: scheduler.monotonic)
        scheduler.running?.owedNanos += request?.costNanos ?? 500
        // A flush or SWAPDB looks at no deadline, so what expires next comes after it.
        running =
            operation?.template.isForWholeShards == true && operation?.template.writes == true ? nil : request
        guard let operation, let request else { return }
        // Only its effect could be judged, and it has none.
        guard operation.template.isChecked || operation.template.writes else { return }
        if case .command = request.form, operation.ranAt != .max, !operation.template.writes,
            CommandTable.profile(of: operation.template.command).route == .firstKey
                || operation.template.command == .mget && hasRun(request, on: keys, of: core)
        {
            // Its first reply has found no room.
            (operation.ranAt, request.ranAt, operation.time) = (.max, .max, nil)
            for key in operation.keys { accesses[key].removeAll { $0.request === request } }
        }
        if operation.ranAt == .max { turnOfLastStart = scheduler.turns }
        operation.ranAt = min(operation.ranAt, nextEvent())
        request.ranAt = min(request.ranAt, operation.ranAt)
        if request.mayBlock { request.lastTriedAt = nextEvent() }
        let all = operation.template.isForWholeShards ? Array(space.keys.indices) : keys
        let used = all.filter { command.way == .withoutOwner || space.keys[$0].core == core }
        judgeTime(of: command, operation, request, on: used)
        operation.time = (command.now, command.lateMillis)
        for key in used {
            if request.mayBlock {
                accesses[key].removeAll { $0.request === request }
            }
            // A key that had expired by the request's time may be removed while the request holds it.
            if let last = accesses[key].last, case .removal(_, _, let deadline?) = last.request.form,
                deadline < command.now
            {
                accesses[key].removeLast()
                insert(last.request, before: request, on: key)
            }
            var access = Access(request: request, writes: operation.writes(key))
            if case .command = request.form { access.isFromCopy = command.way == .withoutOwner }
            if access.isFromCopy { access.seesUpTo = turnEnds[space.keys[key].core] ?? 0 }
            accesses[key].append(access)
        }
    }

    private func hasRun(_ request: Request, on keys: [Int], of core: Int) -> Bool {
        keys.contains { space.keys[$0].core == core && accesses[$0].contains { $0.request === request } }
    }

    func noteRemoval(of name: [UInt8], in database: Int, deadline: UnixMillis?) {
        waits.noteProgress(at: scheduler.monotonic)
        if deadline == nil {
            evictionCount += 1
            memory.noteVictim(name, on: scheduler.running?.index ?? 0)
            check { try memory.judge(victim: name) }
            if waits.isOn, space.numbers[name] == nil {
                waits.noteEvictedFiller(on: scheduler.running?.index ?? 0)
                scheduler.running?.owedNanos += WaitRecord.evictionNanos
            } else if waits.isOn {
                waits.noteEvictedKey(
                    ofAtMost: max(30_000, memory.growthMax), on: scheduler.running?.index ?? 0)
            }
        }
        guard let key = space.numbers[name] else { return }
        // A key with a deadline could have been evicted too.
        if deadline != nil { memory.noteVictim(name, on: space.keys[key].core) }
        let removal = Request(.removal(key: key, database: database, deadline: deadline))
        removal.ranAt = nextEvent()
        removals.append(removal)
        let isFound = deadline != nil && scheduler.running?.owedNanos ?? 0 > 0
        let finder = isFound ? running : nil
        if let deadline {
            // A command sees deadlines at its own time, which it may have got before the clock was set back.
            var sent = (instant: scheduler.monotonic, wallMillis: scheduler.wallMillis)
            if isFound, let sender = running { sent = sender.sent }
            if deadline.rawValue >= clockRange(since: sent).upperBound {
                report(
                    Finding(
                        .early,
                        "\(name.summary) with the deadline \(deadline.rawValue) at \(scheduler.wallMillis)"))
            }
            expired[key] = (deadline, sent.instant)
        }
        // The command that has found it expired comes after it, also if that command has paused meanwhile.
        let writer = accesses[key].last.map(\.request).flatMap { last in
            last === running
                && last.operations.allSatisfy { operation in
                    operation.template.writes && deadline.map { operation.time?.now ?? $0 > $0 } == true
                } ? last : nil
        }
        insert(removal, before: finder ?? writer, on: key)
    }

    /// Adds a removal to a key's history: at the end, or before the request that is there.
    private func insert(_ removal: Request, before request: Request?, on key: Int) {
        if let request, !request.mayBlock, case .removal(_, _, let deadline?) = removal.form,
            request.operations.contains(where: { $0.writes(key) && $0.time?.now ?? deadline > deadline })
        {
            request.expiries.append(removal)
        }
        let place = accesses[key].lastIndex { $0.request !== request }.map { $0 + 1 } ?? 0
        accesses[key].insert(Access(request: removal, writes: true), at: place)
    }

    /// For a finding: what has happened to a request's keys shortly before and after it.
    func context(of request: Request) -> String {
        let isForAll = request.operations.contains(where: \.template.isForWholeShards)
        return Set(isForAll ? Array(space.keys.indices) : request.operations.flatMap(\.keys)).sorted().map {
            key in
            let place = accesses[key].firstIndex { $0.request === request } ?? accesses[key].count
            let (before, after) = (accesses[key][..<place], accesses[key][place...])
            let writes = before.filter { $0.writes && $0.request.database == request.database }
            let lines = (writes.suffix(4) + after.prefix(3)).map { "\n    \($0.request)" }
            return "\n  On \(space.keys[key].name.summary):" + lines.joined()
        }.joined()
    }

    // MARK: Time

    func judgeTime(
        of command: WitnessedCommand, _ operation: Operation, _ request: Request, on keys: [Int]
    ) {
        // A flush looks at no deadline.
        if operation.template.isForWholeShards, operation.template.writes { return }
        let (now, start) = (command.now.rawValue, command.now.rawValue + Int64(command.lateMillis))
        let clock = clockRange(since: request.sent)
        func fail(_ rule: Finding.Rule, _ detail: String) {
            report(Finding(rule, "\(request) runs at \(now)+\(command.lateMillis) \(detail)"))
        }
        if start > clock.upperBound {
            let steps = scheduler.clockSteps.map { ", and was set from \($0.from) to \($0.to)" }.joined()
            fail(
                .early,
                "while the clock says \(scheduler.wallMillis). It said \(request.sent.wallMillis) at the sending\(steps)"
            )
        }
        if now < clock.lowerBound - 1 { fail(.stale, "but was sent at \(request.sent.wallMillis)") }
        for other in request.operations where !request.mayBlock {
            guard let time = other.time, !(other.template.isForWholeShards && other.template.writes) else {
                continue
            }
            if time.now != command.now || other !== operation && time.lateMillis != command.lateMillis {
                fail(.oneTime, "and has run at \(time.now.rawValue)+\(time.lateMillis)")
            }
        }
        if case .command = request.form, operation.keys.count == 1, operation.template.writes,
            !request.mayBlock
        {
            let stalled = Int64((scheduler.running?.stalledNanos ?? 0) / 1_000_000)
            let present = clockRange(since: (scheduler.monotonic, scheduler.wallMillis)).lowerBound
            if start < present - stalled - Self.lagMillisMax {
                fail(.ttl, "while the clock says \(scheduler.wallMillis)")
            }
        }
        for key in keys {
            guard let (deadline, at) = expired[key], command.now <= deadline,
                steps(since: min(at, request.sent.instant)).isEmpty
            else { continue }
            fail(.early, "but \(space.keys[key].name.summary) has gone for its deadline \(deadline.rawValue)")
        }
    }

    private func steps(since instant: Instant) -> [(at: Instant, from: Int64, to: Int64)] {
        scheduler.clockSteps.filter { $0.at.advanced(byNanoseconds: Self.followNanos) >= instant }
    }

    /// The times that a core may have read from the wall clock since an instant.
    private func clockRange(since start: (instant: Instant, wallMillis: Int64)) -> ClosedRange<Int64> {
        var (low, high) = (
            min(start.wallMillis, scheduler.wallMillis), max(start.wallMillis, scheduler.wallMillis)
        )
        for step in steps(since: start.instant) {
            let passed = Int64(scheduler.monotonic.nanoseconds(since: step.at) / 1_000_000) + 1
            // A core that stalls between its two readings of the clocks takes the new time for so much earlier.
            (low, high) = (
                min(low, step.from, step.to - Self.stallMillisMax),
                max(high, step.from + passed, step.to + passed)
            )
        }
        return low...high
    }
}

/// Passes on what one shard does.
final class Witness: ShardWitness {
    private unowned let history: History
    private let core: Int

    init(_ history: History, core: Int) { (self.history, self.core) = (history, core) }

    func willRun(_ command: WitnessedCommand, on shard: borrowing Shard) {
        history.note(command, on: core, shard)
    }

    func willWatchExpired() { noteSituation("an expired entry is watched", if: true) }

    func willRemove(_ key: [UInt8], in database: Int, deadline: UnixMillis?) {
        history.noteRemoval(of: key, in: database, deadline: deadline)
    }
}
