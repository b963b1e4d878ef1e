import Admin
import CShims
import Commands
import Glibc
import Hooks
import Keyspace
import Logging
import Reactor
import Service

extension CoreState {
    private mutating func performAdminActions() {
        while let action = admin.actions.next() {
            switch perform(action, deliver: { $0.receive($1) }) {
            case .adoptUsers(let asker): adoptUsers(asker: asker ?? .none)
            case .countFailure(let index, let code):
                statistics.byCommand[Int(index.rawValue)].failed &+= 1
                statistics.noteError(code)
            case nil: break
            }
        }
    }

    private mutating func receive(_ message: Administration.Message) {
        admin.receive(message)
        performAdminActions()
    }

    mutating func beginFileCommand(_ index: ConnectionIndex, _ command: FileCommand) -> Progress {
        let (pending, logger) = (deferReply(index), logger)
        if isChangingNode(index), let executed = connections[index].transaction?.executed {
            control.change.fileWait = (executed + 1, instant.advanced(byMillis: NodeChange.fileWaitMillisMax))
        }
        admin.begin(command, for: pending, logger: logger)
        performAdminActions()
        return .stopAfter
    }

    mutating func reportWarnings() {
        let lines = admin.takeWarnings(
            statistics, maxClients: tuning.maxClients, isProtected: admitsLoopbackOnly)
        for line in lines { logger.warning("\(line)") }
        guard id == .first else { return }
        for point in node.holdPoints where point.passSecond() {
            guard let task = point.diskTask else { continue }
            logger.warning("the disk has stalled: waiting for it to \(task)")
        }
    }

    mutating func performACL(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let command = ACLCommand(
            shared: node.admin, users: tuning.access.users, caller: user(of: index),
            database: call.database.number, renames: node.renames,
            logger: logger)
        switch command.perform(subcommand, call.arguments, at: now, reply: &connections[index].reply) {
        case .answered: return .goOn
        case .needsFile(let command): return beginFileCommand(index, command)
        case .changed(let confirmation):
            // Each core takes the node's latest users, so concurrent changes converge.
            adoptUsers(asker: connections[index].socket)
            return askAllCores(for: index) {
                $0.adoptUsers()
            } finish: { _, _, reply in
                confirmation.write(to: &reply)
            }
        }
    }

    mutating func performLatency(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let command = LatencyCommand(
            subcommand, call.arguments, settings: admin.currentSettings().parsed, now: now)
        let question: CoreTask = { $0.latency.answer(command, $0.statistics) }
        return call.command.onlyReports(call.arguments)
            ? report(for: index, question) { command.write($1, to: &$2) }
            : askAllCores(for: index, question) { command.write($1, to: &$2) }
    }

    mutating func performSlowLog(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        // The client's earlier commands have to be in the log, and may still be running on other cores.
        let isReport = call.command.onlyReports(call.arguments) && mayReportInPipeline(index)
        guard isReport || connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let settings = admin.currentSettings().parsed
        let parsed = SlowLogCommand.parse(
            subcommand, call.arguments, settings: settings, reply: &connections[index].reply)
        guard let (command, log) = parsed else { return .goOn }
        let (cores, question) = (
            endpoint(of: index).map { [$0] }, { $0.admin.answer(command, from: log) } as CoreTask
        )
        return isReport
            ? report(for: index, from: cores, question) { command.write($1, to: &$2) }
            : askAllCores(for: index, only: cores, question) { command.write($1, to: &$2) }
    }

    /// HOTKEYS START, STOP, GET and RESET
    mutating func performProfile(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let (user, slots) = (user(of: index), cluster.shardSlots)
        let command = ProfileCommand(
            subcommand, call.arguments, shared: node.admin, served: slots, at: now,
            reply: &connections[index].reply)
        guard let command else { return .goOn }
        return askAllCores(for: index) { state -> KeyProfile? in
            defer { state.tuning.noteworthyBytes = state.admin.noteworthyBytes(state.tuning.traffic) }
            return state.admin.followProfileSession(at: state.now)
        } finish: {
            command.write($1, for: user, at: $0.now, to: &$2)
        }
    }

    // MARK: MEMORY

    /// MEMORY USAGE key [SAMPLES count]: a data command, but for its name and where its key stands.
    mutating func memoryUsage(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let key = call.arguments[2]
        let keyed = Call(
            call.command, call.arguments, hash: shard.hash(key), database: call.database, now: call.now,
            flags: call.flags)
        let owner = owner(of: key)
        return route(index, keyed, to: owner)
    }

    /// MEMORY PURGE
    mutating func memoryPurge(_ index: ConnectionIndex) -> Progress {
        askAllCores(for: index) {
            $0.shard.purge()
            $0.purgeSnapshotMemory()
        } finish: { _, _, reply in
            // Also returns what the buffers of long replies have left in the C library's heaps.
            _ = malloc_trim(0)
            reply.ok()
        }
    }

    // MARK: DEBUG

    mutating func debug(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let isAllowed = isAdmitted(index, by: tuning.allowsDebug)
        switch DebugCommand(call.arguments, isAllowed: isAllowed, reply: &connections[index].reply) {
        case nil: return .goOn
        case .reload: return debugReload(index, call)
        case .log(let line):
            logger.warning("\(line)")
            connections[index].reply.ok()
            return .goOn
        case .point:
            guard PointCommand.perform(call.arguments, on: node.holdPoints, reply: &connections[index].reply)
            else { return .goOn }
            for thread in node.diskThreads { thread.resume() }
            return changeAllCores(index) { $0.slice.hasLeftWork = true }
        case .advanceClock(let millis):
            guard SystemClock.advanceWall(byMillis: millis) else {
                connections[index].reply.error("ERR the clock can be 100 years ahead at most" as StaticString)
                return .goOn
            }
            return changeAllCores(index) { state in
                state.background.clock.nextLook = .past
                state.readClock(at: SystemClock.monotonic, cycles: Cycles.now()) {
                    (SystemClock.wallNanos, SystemClock.monotonic)
                }
            }
        case .setActiveExpire(let isOn): return changeAllCores(index) { $0.tuning.expiresActively = isOn }
        case .timeTurns(let isOn): return changeAllCores(index) { $0.statistics.turnTimes.set(isOn: isOn) }
        case .sleep(let micros):
            let asker = id
            return changeAllCores(index) { state in
                state.slice.standstillMicros = max(micros, state.slice.standstillMicros)
                state.slice.hasLeftWork = true
                // The client's core sleeps in its next turn, after its mail to the others has left.
                if state.id != asker || state.coreCount == 1 { state.standStill() }
            }
        case .inspect(let inspection):
            let database = call.database
            var owners: [CoreID] = []
            for key in inspection.keys { owners.append(owner(of: key.span.raw)) }
            return askAllCores(for: index) { [owners] state in
                let owned = owners.indices.filter { owners[$0] == state.id }
                return inspection.answer(
                    from: &state.shard, owned: owned, in: database, databaseCount: state.tuning.databases,
                    at: state.now)
            } finish: { _, answers, reply in
                inspection.write(answers, to: &reply)
            }
        }
    }

    /// Blocks the core's thread for DEBUG SLEEP.
    mutating func standStill() {
        let micros = slice.standstillMicros
        slice.standstillMicros = 0
        // usleep may refuse a second or more.
        if micros >= 1_000_000 { sleep(micros / 1_000_000) }
        usleep(micros % 1_000_000)
    }

    /// Runs `change` on every core, and then replies OK.
    mutating func changeAllCores(
        _ index: ConnectionIndex, settlesWrites: Bool = false,
        _ change: @escaping @Sendable (inout CoreState) -> Void
    ) -> Progress {
        askAllCores(for: index, settlesWrites: settlesWrites, change) { _, _, reply in reply.ok() }
    }
}
