import Commands
import Durability
import Hooks
import Keyspace
import Scripting
import Wire

// FUNCTION's subcommands, and libraries in snapshots and the AOF.
extension CoreState {
    /// LOAD, DELETE, FLUSH, RESTORE. The change is made while all shards are held, so it has one place among the
    /// journal's writes, and a snapshot either holds it or is followed by it.
    mutating func changeFunctions(_ index: Int, _ call: borrowing Call) throws(ScriptError) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let adds = call.arguments[1].spells("load") || call.arguments[1].spells("restore")
        // A transaction has been admitted as a whole.
        if adds, isOverMemory, !isPrimaryLink(index), !call.flags.contains(.holdsKeys) {
            let room = makeRoom(for: call.arguments.byteCount)
            if room == .none { throw ScriptError("\(Refusal.outOfMemory)") }
        }
        let change = try functionChange(call.arguments, isRepeated: isPrimaryLink(index))
        if conditions.contains(.synchronous), let progress = holdReplyForReplicas(index, for: .function) {
            return progress
        }
        let (copy, database, caller) = (RequestCopy(call.arguments), call.database, connections[index].socket)
        if let holder = connections[index].transaction?.call, call.flags.contains(.holdsKeys) {
            beginCollecting(for: holder.part(of: id))
            let reply = apply(change, copy, in: database)
            endCollecting(for: holder)
            connections[index].reply.raw(reply.span.raw)
            return .goOn
        }
        let ticket = awaitPlace(slot: index, for: call)
        _ = stopUntilAnswered(index)
        beginStepOnAllShards { _ in
        } whileHeld: { state in
            let reply = state.apply(change, copy, in: database)
            state.publishEffects()
            state.deliverScriptReply(reply.span.raw, to: caller, ticket: ticket, hasWritten: true)
        } finish: { _ in
        }
        return .stopAfter
    }

    /// Returns the reply.
    private mutating func apply(
        _ change: FunctionSet.Change, _ request: RequestCopy, in database: DatabaseIndex
    ) -> [UInt8] {
        var reply = ReplyWriter()
        do throws(ScriptError) {
            try node.scripting.functions.apply(change)
            shard.countChangeBesideKeys()
            if effects.isOn {
                effects.repeatCall(
                    Call(.function, request.arguments, hash: .none, database: database, now: now))
            }
            if case .add(let libraries, _) = change, request.arguments[1].spells("load") {
                reply.bulk(libraries[0].name)
            } else {
                reply.ok()
            }
        } catch {
            reply.error(error.text)
        }
        return reply.buffer.bytes.copied()
    }

    /// - Parameter isRepeated: the command has succeeded before, here or on the primary.
    private func functionChange(_ arguments: Arguments, isRepeated: Bool) throws(ScriptError)
        -> FunctionSet.Change
    {
        let tooMany = ScriptError(
            "ERR unknown subcommand or wrong number of arguments for '\(arguments[1].text)'. Try FUNCTION HELP."
        )
        switch CommandTable.namedSubcommand(of: .function, arguments) {
        case .functionDelete: return .delete(arguments[2].text)
        case .functionFlush:
            guard arguments.count <= 3 else { throw tooMany }
            guard arguments.count == 2 || arguments[2].isFlushMode else {
                throw ScriptError("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
            }
            return .replaceAll([])
        case .functionLoad:
            let last = arguments.count - 1
            for place in 2..<last where !arguments[place].spells("replace") {
                throw ScriptError("ERR Unknown option given: \(arguments[place].text.prefix(128))")
            }
            return .add(
                try libraries([arguments[last].copied()], isRepeated: isRepeated), replacing: last > 2)
        case .functionRestore:
            guard arguments.count <= 4 else { throw tooMany }
            let policy = arguments.count == 4 ? arguments[3].text.lowercased() : "append"
            guard ["append", "flush", "replace"].contains(policy) else {
                throw ScriptError(
                    "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
            }
            guard let codes = FunctionPayload.libraries(in: arguments[2]) else {
                throw ScriptError("ERR DUMP payload version or checksum are wrong")
            }
            let restored = try libraries(codes, isRepeated: isRepeated)
            return policy == "flush" ? .replaceAll(restored) : .add(restored, replacing: policy == "replace")
        default: throw tooMany
        }
    }

    private func libraries(_ codes: [[UInt8]], isRepeated: Bool) throws(ScriptError) -> [Library] {
        let limit = tuning.scripts.memoryLimit
        return try codes.map { code throws(ScriptError) in
            guard isRepeated else {
                return try Library(code, memoryLimit: limit, withinMillis: Library.loadMillisMax)
            }
            let library = try Library.reloading(code, memoryLimit: limit)
            if let failure = library.failure {
                logger.error(
                    "function library '\(library.name)' failed to load (\(failure)); it has no functions until FUNCTION LOAD REPLACE"
                )
            }
            return library
        }
    }

    // MARK: Loading

    /// A snapshot's libraries take the place of the node's. Returns what is wrong with them.
    func adoptLibraries(_ codes: [[UInt8]]) -> RDBReader.Failure? {
        do throws(ScriptError) {
            try node.scripting.functions.apply(.replaceAll(try libraries(codes, isRepeated: true)))
            return nil
        } catch {
            return RDBReader.Failure(
                .itemNotHeld("a function library that fails to load (\(error.text))"), at: 0)
        }
    }

    /// Repeats a FUNCTION command of the AOF. All cores read it, and the first one acts.
    func replayFunctionChange(_ arguments: Arguments) -> ScriptError? {
        guard id == Self.director else { return nil }
        do throws(ScriptError) {
            try node.scripting.functions.apply(try functionChange(arguments, isRepeated: true))
            return nil
        } catch {
            return error
        }
    }

    // MARK: Reports

    /// FUNCTION DUMP
    mutating func dumpFunctions(_ index: Int) {
        let payload = FunctionPayload.dump(node.scripting.libraries)
        connections[index].reply.bulk(payload.span.raw)
    }

    /// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
    mutating func listFunctions(_ index: Int, _ arguments: Arguments) throws(ScriptError) {
        var pattern: [UInt8]?
        var showsCode = false
        var place = 2
        while place < arguments.count {
            if !showsCode, arguments[place].spells("withcode") {
                showsCode = true
            } else if pattern == nil, arguments[place].spells("libraryname") {
                place += 1
                guard place < arguments.count else {
                    throw ScriptError("ERR library name argument was not given")
                }
                pattern = Array(arguments[place].text.lowercased().utf8)
            } else {
                throw ScriptError("ERR Unknown argument \(arguments[place].text.prefix(128))")
            }
            place += 1
        }
        let libraries = node.scripting.functions.current.libraries.filter { library in
            guard let pattern else { return true }
            let name = Array(library.name.lowercased().utf8)
            return Glob.matches(pattern: pattern.span.raw, text: name.span.raw)
        }
        connections[index].reply.array(libraries.count)
        for library in libraries {
            Self.describe(library, showsCode: showsCode, to: &connections[index].reply)
        }
    }

    private static func describe(_ library: Library, showsCode: Bool, to reply: inout ReplyWriter) {
        reply.map(showsCode ? 4 : 3)
        for word in ["library_name", library.name, "engine", "LUA", "functions"] { reply.bulk(word) }
        reply.array(library.functions.count)
        for function in library.functions {
            let (name, flags) = (function.name, function.flags.names)
            reply.map(3)
            reply.bulk("name" as StaticString)
            reply.bulk(name.span.raw)
            reply.bulk("description" as StaticString)
            if let text = function.description { reply.bulk(text.span.raw) } else { reply.null() }
            reply.bulk("flags" as StaticString)
            reply.set(flags.count)
            for flag in flags { reply.status(flag) }
        }
        guard showsCode else { return }
        let code = library.source.text
        reply.bulk("library_code" as StaticString)
        reply.bulk(code.span.raw)
    }

    /// FUNCTION STATS
    mutating func reportFunctions(_ index: Int) {
        var reply = ReplyWriter(version: connections[index].reply.version)
        reply.map(2)
        reply.bulk("running_script" as StaticString)
        if let running = node.scripting.running.oldest, running.script.isFunction {
            let name = running.script.name
            reply.map(3)
            reply.bulk("name" as StaticString)
            reply.bulk(name.span.raw)
            reply.bulk("command" as StaticString)
            reply.array(running.command.count)
            for word in running.command { reply.bulk(word.span.raw) }
            reply.bulk("duration_ms" as StaticString)
            reply.integer(max(0, now.rawValue - running.startedMillis))
        } else {
            reply.null()
        }
        let functions = node.scripting.functions.current
        reply.bulk("engines" as StaticString)
        reply.map(1)
        reply.bulk("LUA" as StaticString)
        reply.map(2)
        reply.bulk("libraries_count" as StaticString)
        reply.integer(functions.libraries.count)
        reply.bulk("functions_count" as StaticString)
        reply.integer(functions.functionCount)
        connections[index].reply.raw(reply.buffer.bytes)
    }
}
