import Access
import Bounds
import CacheTables
import Commands
import Hooks
import Logging
import Reactor
import Scripting
import Service
import Wire

// What a running script asks for: commands, permissions, the log.
extension CoreState {
    /// Answers an event, or starts the command that will. False if that has to be tried again in the next turn.
    mutating func answer(_ event: Interpreter.Event, of run: inout RunningScript) -> Bool {
        let (client, interpreter) = (scriptClient, run.interpreter)
        clients.lendBuffer(client)
        switch event {
        case .called(let version):
            clients.connections[client].reply.version = version
            guard execute(interpreter.words, for: &run) != .stopBefore else { return false }
        case .checked:
            clients.connections[client].reply.version = .v3
            checkPermission(for: interpreter.words, of: run.request.user)
        case .logged(let level):
            base.logger.log(level: [.debug, .info, .notice, .warning][level], "\(interpreter.message)")
        case .ticked, .finished: break
        }
        if case .called = event {} else { base.statistics.cyclesMark = Cycles.now() }
        run.next = .awaitingReply
        return true
    }

    /// Hands the script what the script client has received.
    mutating func passReply(to interpreter: Interpreter) -> Interpreter.Event {
        let client = scriptClient
        if clients.connections[client].reply.isOverLimit || clients.hasExceededAccount(client) {
            clients.connections[client].reply.buffer.removeAll(keepingCapacity: false)
            clients.connections[client].reply.error(
                "ERR the reply is larger than lua-memory-limit" as StaticString)
        }
        let event = interpreter.resume(clients.connections[client].reply.buffer.bytes)
        clearScriptClient()
        return event
    }

    /// Makes the script client ready for another command.
    mutating func clearScriptClient() {
        let client = scriptClient
        let isSmall = clients.connections[client].reply.buffer.capacity <= Bound.varied(64 << 10, atLeast: 1)
        clients.connections[client].reply.buffer.removeAll(keepingCapacity: isSmall)
        clients.connections[client].reply.limit = .max
        if clients.hasExceededAccount(client) { clients.connections[client].account = nil }
    }

    private mutating func checkPermission(for words: Arguments, of user: User?) {
        guard let command = base.commands.find(words[0]) ?? base.node.renames.find(words[0]) else {
            return clients.connections[scriptClient].reply.error(
                "ERR Invalid command passed to redis.acl_check_cmd()" as StaticString)
        }
        guard base.commands.profile(of: command).accepts(argumentCount: words.count) else {
            return clients.connections[scriptClient].reply.error(
                "ERR Wrong number of args for redis.acl_check_cmd()" as StaticString)
        }
        clients.connections[scriptClient].reply.boolean(
            user?.check(command, words, database: clients.connections[scriptClient].database.number) == nil)
    }

    // MARK: redis.call

    private mutating func execute(_ words: Arguments, for run: inout RunningScript) -> Progress {
        if let command = base.commands.find(words[0]) { return execute(command, words, for: &run) }
        guard let command = base.node.renames.find(words[0]) else {
            return reject(scriptClient, .unknown) { $0.error(Self.unknownCommand.text) }
        }
        let original = RequestCopy(words, named: CommandTable.spec(of: command).name)
        return execute(command, original.arguments, for: &run)
    }

    private static var unknownCommand: ScriptError {
        ScriptError("ERR Unknown Redis command called from script")
    }

    private mutating func execute(_ command: CommandID, _ words: Arguments, for run: inout RunningScript)
        -> Progress
    {
        let (client, profile) = (scriptClient, base.commands.profile(of: command))
        if let user = run.request.user, !user.isUnrestricted,
            let narrowed = user.narrowed(
                command, words, database: clients.connections[client].database.number)
        {
            let copy = RequestCopy(words: narrowed)
            return execute(command, copy.arguments, for: &run)
        }
        // It has one key, which is this core's.
        var isHere = false
        if case .firstKey = profile.route, profile.keys.first == 1, words.count > 1 {
            isHere = base.owner(of: words[1]) == base.id
        }
        do throws(ScriptError) {
            try admit(command, profile, words, isHere: isHere, for: &run)
        } catch {
            base.statistics.cyclesMark = Cycles.now()
            return reject(client, StatIndex(command)) { $0.error(error.text) }
        }
        // These may wait for other cores, or append to the journal themselves.
        if profile.route == .connection, command != .time, command != .select { holdShard(for: &run) }
        let firstKey = Int(profile.keys.first)
        let call = Call(
            command, words,
            hash: firstKey > 0 && firstKey < words.count ? own.shard.hash(words[firstKey]) : .none,
            database: clients.connections[client].database, now: base.now,
            lateMillis: base.clock.time.lateMillis,
            flags: run.request.flags.union(.holdsKeys),
            stringLengthMax: base.tuning.parserLimits.maxBulkLength, databaseCount: base.tuning.databases,
            random: base.statistics.chance, maxMemory: base.tuning.maxMemory)
        if lending.isAllowed, let holder = run.holder, mustAwaitShards(holder.shards, for: call, profile) {
            return .stopBefore
        }
        if run.isInMovingSlot, !hasKeys(for: command, words, of: &run) {
            return reject(client, StatIndex(command)) { $0.error(ScriptRequest.keyIsElsewhere) }
        }
        if run.request.tracksReads, profile.flags.contains(.readonly) {
            track(call, of: client, for: ClientAddress(run.request.caller, on: run.request.origin))
            // The next read may follow a write, and must not be entered ahead of it.
            caching.closeReads()
        }
        if !monitors.isEmpty { showMonitors(command, words, in: call.database, from: "lua") }
        if cluster.isOn { cluster.target = .ordinary }
        clients.connections[client].reply.limit = base.tuning.scripts.memoryLimit
        own.attributeWrites(to: run.request.caller, on: run.request.origin)
        defer { own.endAttribution() }
        // The snapshot waits for the shards, which the script holds.
        if command.flushesAll(call.arguments) || command == .mcflush, run.request.origin == base.id {
            noteFlush(by: run.request.caller)
        }
        return dispatch(call, profile, isHere: isHere)
    }

    @inline(never)
    private mutating func dispatch(_ call: borrowing Call, _ profile: CommandProfile, isHere: Bool)
        -> Progress
    {
        isHere && !cluster.isOn ? executeInTurn(scriptClient, call) : route(scriptClient, call, profile)
    }

    private mutating func admit(
        _ command: CommandID, _ profile: CommandProfile, _ words: Arguments, isHere: Bool,
        for run: inout RunningScript
    ) throws(ScriptError) {
        let flags = flags(of: command, profile, words)
        if flags == nil, CommandTable.findSubcommand(of: command, words[1]) == nil {
            throw Self.unknownCommand
        }
        guard let flags, profile.accepts(argumentCount: words.count) else {
            throw ScriptError("ERR Wrong number of args calling Redis command from script")
        }
        guard flags.isDisjoint(with: [.noScript, .noMulti]), !Self.takesAllShards(command) else {
            throw ScriptError("ERR This Redis command is not allowed from script")
        }
        if let user = run.request.user,
            let denial = user.check(
                command, words, database: clients.connections[scriptClient].database.number)
        {
            clients.recordDenial(
                denial, user: user.name, context: .script,
                client: "script=\(String(decoding: run.request.script.name, as: UTF8.self))", base)
            throw ScriptError(denial.scriptError)
        }
        // A key listing is filtered by its client's user, and the scripts' client has none.
        if command == .mcstats, words.count > 2, let user = run.request.user,
            !user.mayReadAllKeys || user.limitsDatabases
        {
            throw ScriptError("ERR This Redis command is not allowed from script")
        }
        let (writes, publishes) = (flags.contains(.write), command == .publish || command == .spublish)
        if writes, own.shard.reservesKeys, let refusal = regions.mergeRefusal(of: command, words) {
            throw ScriptError(refusal)
        }
        if writes || publishes, run.request.isReadOnly {
            throw ScriptError("ERR Write commands are not allowed from read-only scripts.")
        }
        if !base.conditions.isEmpty,
            base.conditions.obstacle(to: flags.intersection(.stale).union([.allowBusy, .loading]))
                == .staleReplica
        {
            throw ScriptError("ERR Can not execute the command on a stale replica")
        }
        if cluster.isOn {
            try run.request.checkSlots(
                command, words, writes: writes, hasWritten: run.hasWritten, slot: &run.slot,
                in: cluster.routes.table
            ) { cluster.routes.waiting.contains($0) }
        }
        if let locked = run.holder?.lockedKeys {
            try ScriptRequest.checkOwners(command, profile, words) {
                locked.contains(Locks.Key(hash: own.shard.hash($0).rawValue))
            }
        } else if base.coreCount > 1, !isHere, run.holder?.shards.isAll != true {
            let held = run.holder?.shards
            try ScriptRequest.checkOwners(command, profile, words) {
                let owner = base.owner(of: $0)
                return owner == base.id || held?.contains(owner) == true
            }
        }
        if publishes { run.hasPublished = true }
        // A script is stopped halfway only for a value that would be evicted, and all other keys before it.
        if flags.contains(.denyOOM),
            words.byteCount > min(own.shard.entryBytesSure, ShardOwner.surelyFittingBytes),
            let limit = own.tooSmallLimit(for: command, words, base),
            limit != .all || own.mayEvict(mode)
        {
            throw ScriptError(own.error(for: MemoryRefusal(by: limit, isHopeless: true)))
        }
        // Once it has written, it goes on to its end: half a script cannot be taken back.
        guard writes, !run.hasWritten else { return }
        if !base.conditions.isEmpty || snapshots.isWalking,
            case .refused(let error) = admit(demand(.scriptWrite))
        {
            throw ScriptError(error)
        }
        if run.request.lacksMemory, flags.contains(.denyOOM) { throw ScriptError("\(Refusal.outOfMemory)") }
        if flags.contains(.denyOOM), !run.request.script.flags.contains(.allowOOM),
            let error = own.refusalByFullGroup(command, words, isJudged: run.request.needsMemory)
        {
            throw ScriptError(error)
        }
        if run.isLong, !base.node.scripting.running.beginWriting(on: base.id.index) {
            throw ScriptError("ERR Script killed by user")
        }
        run.hasWritten = true
        run.holder?.hasScriptWritten = true
    }
}
