import Admin
import CShims
import Caching
import Commands
import Glibc
import Hooks
import KeyGroups
import Logging
import Node
import Reactor
import Service

extension CoreState {
    private mutating func performAdminActions() {
        while let action = admin.actions.next() {
            switch perform(action, deliver: { $0.receive($1) }) {
            case .adoptUsers(let asker): adoptUsers(asker: asker ?? .none)
            case .countFailure(let index, let code):
                base.statistics.byCommand[Int(index.rawValue)].failed &+= 1
                base.statistics.noteError(code)
            case nil: break
            }
        }
    }

    private mutating func receive(_ message: Administration.Message) {
        admin.receive(message)
        performAdminActions()
    }

    mutating func beginFileCommand(_ index: ConnectionIndex, _ command: FileCommand) -> Progress {
        let (pending, logger) = (deferReply(index), base.logger)
        if isChangingNode(index), let executed = clients.connections[index].transaction?.executed {
            control.change.fileWait = (
                executed + 1, base.instant.advanced(byMillis: NodeChange.fileWaitMillisMax)
            )
        }
        admin.begin(command, for: pending, logger: logger)
        performAdminActions()
        return .stopAfter
    }

    mutating func performACL(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let command = ACLCommand(
            shared: base.node.admin, users: base.tuning.access.users, caller: clients.user(of: index, base),
            database: call.database.number, renames: base.node.renames,
            logger: base.logger)
        switch command.perform(
            subcommand, call.arguments, at: base.now, reply: &clients.connections[index].reply)
        {
        case .answered: return .goOn
        case .needsFile(let command): return beginFileCommand(index, command)
        case .changed(let confirmation):
            // Each core takes the node's latest users, so concurrent changes converge.
            adoptUsers(asker: clients.connections[index].socket)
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
            subcommand, call.arguments, settings: admin.currentSettings().parsed, now: base.now)
        let question: CoreTask = { $0.base.latency.answer(command, $0.base.statistics) }
        return call.command.onlyReports(call.arguments)
            ? report(for: index, question) { command.write($1, to: &$2) }
            : askAllCores(for: index, question) { command.write($1, to: &$2) }
    }

    mutating func performSlowLog(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let isReport = call.command.onlyReports(call.arguments) && clients.mayReportInPipeline(index, base)
        let settings = admin.currentSettings().parsed
        let parsed = SlowLogCommand.parse(
            subcommand, call.arguments, settings: settings, reply: &clients.connections[index].reply)
        guard let (command, log) = parsed else { return .goOn }
        let (cores, question) = (
            clients.endpoint(of: index, base).map { [$0] },
            { $0.admin.answer(command, from: log) } as CoreTask
        )
        return isReport
            ? report(for: index, from: cores, question) { command.write($1, to: &$2) }
            : askAllCores(for: index, only: cores, question) { command.write($1, to: &$2) }
    }

    /// HOTKEYS START, STOP, GET and RESET
    mutating func performProfile(_ index: ConnectionIndex, _ subcommand: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let (user, slots) = (clients.user(of: index, base), cluster.shardSlots)
        let command = ProfileCommand(
            subcommand, call.arguments, shared: base.node.admin, served: slots, at: base.now,
            reply: &clients.connections[index].reply)
        guard let command else { return .goOn }
        return askAllCores(for: index) { state -> KeyProfile? in
            defer {
                state.base.tuning.noteworthyBytes = state.admin.noteworthyBytes(state.base.tuning.traffic)
            }
            return state.admin.followProfileSession(at: state.base.now)
        } finish: {
            command.write($1, for: user, at: $0.base.now, to: &$2)
        }
    }

    /// MEMORY PURGE
    mutating func memoryPurge(_ index: ConnectionIndex) -> Progress {
        askAllCores(for: index) {
            $0.own.shard.purge()
            $0.purgeSnapshotMemory()
            HeapTrimmer.trimEndOfOwnHeap()
        } finish: { _, _, reply in
            // Also returns what the buffers of long replies have left in the C library's heaps.
            _ = malloc_trim(0)
            reply.ok()
        }
    }

    mutating func debug(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let isAllowed = clients.isAdmitted(index, by: base.tuning.allowsDebug)
        switch DebugCommand(call.arguments, isAllowed: isAllowed, reply: &clients.connections[index].reply) {
        case nil: return .goOn
        case .reload: return debugReload(index, call)
        case .log(let line):
            base.logger.warning("\(line)")
            clients.connections[index].reply.ok()
            return .goOn
        case .point:
            guard
                PointCommand.perform(
                    call.arguments, on: base.node.holdPoints, reply: &clients.connections[index].reply)
            else { return .goOn }
            for thread in base.node.diskThreads { thread.resume() }
            return changeAllCores(index) { $0.base.slice.hasLeftWork = true }
        case .advanceClock(let millis):
            guard SystemClock.advanceWall(byMillis: millis) else {
                clients.connections[index].reply.error(
                    "ERR the clock can be 100 years ahead at most" as StaticString)
                return .goOn
            }
            return changeAllCores(index) { state in
                state.base.background.clock.nextLook = .past
                state.base.readClock(at: SystemClock.monotonic, cycles: Cycles.now()) {
                    (SystemClock.wallNanos, SystemClock.monotonic)
                }
            }
        case .setActiveExpire(let isOn):
            return changeAllCores(index) { $0.base.tuning.expiresActively = isOn }
        case .timeTurns(let isOn):
            return changeAllCores(index) { $0.base.statistics.turnTimes.set(isOn: isOn) }
        case .sleep(let micros):
            let asker = base.id
            return changeAllCores(index) { state in
                state.base.slice.standstillMicros = max(micros, state.base.slice.standstillMicros)
                state.base.slice.hasLeftWork = true
                // The client's core sleeps in its next turn, after its mail to the others has left.
                if state.base.id != asker || state.base.coreCount == 1 { state.standStill() }
            }
        case .inspect(let inspection):
            let database = call.database
            var owners: [CoreID] = []
            for key in inspection.keys { owners.append(base.owner(of: key.span.raw)) }
            return askAllCores(for: index) { [owners] state in
                let owned = owners.indices.filter { owners[$0] == state.base.id }
                return inspection.answer(
                    from: &state.own.shard, owned: owned, in: database,
                    databaseCount: state.base.tuning.databases,
                    at: state.base.now)
            } finish: { _, answers, reply in
                inspection.write(answers, to: &reply)
            }
        }
    }

    /// Runs `change` on every core, and then replies OK.
    mutating func changeAllCores(
        _ index: ConnectionIndex, settlesWrites: Bool = false,
        _ change: @escaping @Sendable (inout CoreState) -> Void
    ) -> Progress {
        askAllCores(for: index, settlesWrites: settlesWrites, change) { _, _, reply in reply.ok() }
    }

    /// MEMORY SAMPLE count [VALUES bytes]
    mutating func memorySample(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let sample = KeySample(call.arguments, reply: &clients.connections[index].reply) else {
            return .goOn
        }
        let visibility = clients.visibility(to: clients.connections[index].socket, base)
        return askAllCores(for: index) {
            sample.take(
                from: $0.own.shard, amongCores: $0.base.coreCount,
                lengths: $0.base.tuning.values.compression.lengths,
                at: $0.base.now, revealing: { visibility.reveals($0, in: $1) },
                revealingValue: { visibility.revealsValue(of: $0, in: $1) })
        } finish: { _, cores, reply in
            sample.write(cores, to: &reply)
        }
    }

    /// MEMORY CURVE [group]
    mutating func memoryCurve(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let words = (2..<call.arguments.count).map { call.arguments[$0].text }
        return askAllCores(for: index) {
            $0.own.keyGroups.report(of: $0.own.shard, at: $0.base.now)
        } finish: { _, cores, reply in
            KeyGroupReport(cores).writeCurve(words, to: &reply)
        }
    }

    /// HOTKEYS
    mutating func performHotKeys(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard let command = HotKeysCommand(call.arguments, reply: &clients.connections[index].reply) else {
            return .goOn
        }
        let client = clients.connections[index].socket
        return askAllCores(for: index) {
            $0.caching.hotKeys(of: $0.own.shard)
        } finish: { state, found, reply in
            command.write(found, visibility: state.clients.visibility(to: client, state.base), to: &reply)
        }
    }
}
