import Commands
import Durability
import Hooks
import Keyspace
import Wire

extension SharedScripting {
    /// The subcommands of SCRIPT and FUNCTION that need neither an interpreter nor a place in the journal.
    package func perform(
        _ command: SubcommandID, _ arguments: Arguments, now: UnixMillis, reply: inout ReplyWriter
    )
        throws(ScriptError)
    {
        switch command {
        case .scriptExists:
            reply.array(arguments.count - 2)
            for place in 2..<arguments.count {
                reply.integer(SHA1(hexadecimal: arguments[place]).map(scripts.confirm) == true ? 1 : 0)
            }
        case .scriptShow:
            guard let text = SHA1(hexadecimal: arguments[2]).flatMap(scripts.find)?.source.text else {
                throw ScriptError("NOSCRIPT No matching script.")
            }
            reply.bulk(text.span.raw)
        case .scriptFlush:
            guard arguments.count == 2 || arguments.count == 3 && arguments[2].isFlushMode else {
                throw ScriptError("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
            }
            scripts.flush()
            reply.ok()
        case .scriptKill, .functionKill:
            try running.kill(functions: command == .functionKill)
            reply.ok()
        case .functionList: try listFunctions(arguments, reply: &reply)
        case .functionDump:
            let payload = FunctionPayload.dump(libraries)
            reply.bulk(payload.span.raw)
        case .functionStats: reportFunctions(now: now, reply: &reply)
        default: preconditionFailure("a subcommand has no code: \(command)")
        }
    }

    /// Makes the change that `request` asks for, and records the request for the journal. Returns the reply.
    ///
    /// The caller holds all shards. So the change has one place among the journal's writes, and a snapshot either holds it or is
    /// followed by it.
    package func apply(
        _ change: FunctionSet.Change, of request: RequestCopy, in database: DatabaseIndex,
        corePort: Int? = nil, now: UnixMillis,
        shard: inout Shard, effects: inout EffectLog
    ) -> [UInt8] {
        var reply = ReplyWriter()
        do throws(ScriptError) {
            let isNew = try functions.apply(change, through: corePort)
            if isNew { shard.countChangeBesideKeys() }
            if isNew, effects.isOn {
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

    /// FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]
    private func listFunctions(_ arguments: Arguments, reply: inout ReplyWriter) throws(ScriptError) {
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
        let libraries = functions.current.libraries.filter { library in
            guard let pattern else { return true }
            let name = Array(library.name.lowercased().utf8)
            return Glob.matches(pattern: pattern.span.raw, text: name.span.raw)
        }
        reply.array(libraries.count)
        for library in libraries {
            Self.describe(library, showsCode: showsCode, to: &reply)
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
    private func reportFunctions(now: UnixMillis, reply: inout ReplyWriter) {
        reply.map(2)
        reply.bulk("running_script" as StaticString)
        if let running = running.oldest, running.script.isFunction {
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
        let functions = functions.current
        reply.bulk("engines" as StaticString)
        reply.map(1)
        reply.bulk("LUA" as StaticString)
        reply.map(2)
        reply.bulk("libraries_count" as StaticString)
        reply.integer(functions.libraryCount)
        reply.bulk("functions_count" as StaticString)
        reply.integer(functions.functionCount)
    }
}
