import Commands
import Hooks
import Wire

/// What one command has to do with the `ScriptTexts`.
enum ScriptCall {
    case text(ScriptTexts.Script)
    /// - Parameter sentAlong: Its text, if another part of the same split transaction sends it.
    case digest(SHA1, sentAlong: ScriptTexts.Script?)
    case unrelated

    var sentScript: ScriptTexts.Script? { if case .text(let script) = self { script } else { nil } }
}

/// Of a request that runs scripts or functions.
enum ScriptUse {
    case command(ScriptCall)
    /// One for each queued command.
    case transaction([ScriptCall])

    var calls: [ScriptCall] {
        switch self {
        case .command(let call): [call]
        case .transaction(let calls): calls
        }
    }
}

// A kept text runs for every user with EVALSHA. So a text is kept only once a node's reply shows that its sender was allowed to send it.
extension Router {
    func scriptCall(_ arguments: Arguments, _ id: CommandID, of client: Client) -> ScriptCall {
        if let digest = Self.digest(calledBy: arguments, id) {
            scripts[digest]?.noteUse(at: now)
            return .digest(digest, sentAlong: nil)
        }
        // A node looks at the number of keys before it compiles.
        guard id == .eval || id == .evalRO, let keyCount = Decimal.parse(arguments[2]), keyCount >= 0,
            keyCount <= Int64(arguments.count - 3), let script = scripts.script(withText: arguments[1])
        else { return .unrelated }
        client.mayAwaitScripts = true
        return .text(script)
    }

    /// Nil if none of these queued commands runs a script.
    func scriptUse(of commands: borrowing ByteBuffer, of client: Client) -> ScriptUse? {
        var (calls, runsScripts) = ([ScriptCall](), false)
        commands.forEachCommand { arguments, spec in
            if spec.id.runsScript { runsScripts = true }
            calls.append(scriptCall(arguments, spec.id, of: client))
        }
        return runsScripts ? .transaction(calls) : nil
    }

    /// The parts of a split transaction go to different nodes, but a digest in one may name a text in another.
    func shareScripts(among parts: [Request]) {
        let sent = parts.flatMap { $0.state.scriptUse?.calls ?? [] }.compactMap(\.sentScript)
        let texts = Dictionary(sent.map { ($0.digest, $0) }) { first, _ in first }
        for part in parts {
            guard let calls = part.state.scriptUse?.calls else { continue }
            part.state.scriptUse = .transaction(
                calls.map { call -> ScriptCall in
                    guard case .digest(let digest, _) = call else { return call }
                    return .digest(digest, sentAlong: texts[digest])
                })
        }
    }

    private static func digest(calledBy arguments: Arguments, _ id: CommandID) -> SHA1? {
        guard id == .evalsha || id == .evalshaRO else { return nil }
        return SHA1(hexadecimal: arguments[1])
    }

    /// Whether a command names a script that its client has sent, and that no node has answered yet.
    func awaitsScript(_ arguments: Arguments, _ id: CommandID, of client: Client) -> Bool {
        guard client.mayAwaitScripts, let digest = Self.digest(calledBy: arguments, id),
            scripts[digest] == nil
        else { return false }
        let sent = client.pending.all.filter { !$0.state.isDone }
            .flatMap { $0.state.scriptUse?.calls ?? [] }.compactMap(\.sentScript)
        client.mayAwaitScripts = !sent.isEmpty
        return sent.contains { $0.digest == digest }
    }

    /// A node has run this script.
    func keepScript(of request: Request) {
        if case .command(.text(let script))? = request.state.scriptUse { scripts.texts.keep(script, at: now) }
    }

    /// Takes a node's reply to EXEC. If that is an array, the node has checked the user's permission for each command.
    func keepScripts(of use: ScriptUse, executedWith reply: RawSpan) {
        let calls = use.calls
        guard calls.contains(where: { $0.sentScript != nil }), SplitTransaction.hasRun(reply) else { return }
        for (call, result) in zip(calls, ReplyMerge.elements(reply.copied())) {
            guard let script = call.sentScript else { continue }
            let start = String(decoding: result.prefix(64), as: UTF8.self)
            let isRefused =
                start.hasPrefix("-NOPERM") || start.hasPrefix("-ERR Error compiling")
                || start.hasPrefix("-ERR ") && start.firstRange(of: "shebang") != nil
            if !isRefused { scripts.texts.keep(script, at: now) }
        }
    }

    // MARK: SCRIPT and FUNCTION

    /// Every primary gets every script and library, so that a call finds it wherever its keys are.
    func routeScriptControl(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard client.admits(.everything) else { return false }
        switch spec.subcommand {
        case .scriptLoad:
            return askLivePrimaries(arguments, loading(scripts.script(withText: arguments[2])), of: client)
        case .scriptExists: return askLivePrimaries(arguments, finding(arguments), of: client)
        case .scriptKill, .functionKill:
            return askLivePrimaries(arguments, .anySuccess, of: client, needsBusyNodes: true)
        case .functionStats: return askLivePrimaries(arguments, .custom(Self.writeStatistics), of: client)
        case .scriptFlush:
            let texts = scripts.texts
            let merge = ReplyMerge.custom { replies, out in
                if !replies.allSatisfy(ReplyMerge.isError) { texts.flush() }
                return ReplyMerge.first.write(replies, into: &out)
            }
            return broadcast(arguments, spec, merge, of: client)
        case .functionLoad, .functionDelete, .functionFlush, .functionRestore:
            return broadcast(arguments, spec, .first, of: client)
        default: return askAnyPrimary(arguments, spec, of: client)
        }
    }

    private func loading(_ script: ScriptTexts.Script?) -> ReplyMerge {
        .custom { [self] replies, out in
            if let script, !replies.isEmpty, !replies.contains(where: ReplyMerge.isError) {
                scripts.texts.keep(script, at: now)
            }
            return ReplyMerge.first.write(replies, into: &out)
        }
    }

    /// A script exists if the proxy can supply it, or every primary says that it has it.
    private func finding(_ arguments: Arguments) -> ReplyMerge {
        let (digests, texts) = (arguments.words[2...].map { SHA1(hexadecimal: $0.span.raw) }, scripts.texts)
        let primaryCount = map.primaries.count
        return .custom { replies, out in
            let lists = replies.map(ReplyMerge.elements)
            guard !lists.isEmpty, lists.allSatisfy({ $0.count == digests.count }) else {
                return ReplyMerge.first.write(replies, into: &out)
            }
            out.array(digests.count)
            for (index, digest) in digests.enumerated() {
                let isKept = digest.flatMap { texts[$0] } != nil
                out.integer(
                    isKept
                        || lists.count == primaryCount
                            && lists.allSatisfy { ReplyMerge.value($0[index]) == .integer(1) }
                        ? 1 : 0)
            }
            return true
        }
    }

    /// FUNCTION STATS of a primary that is running a function, if there is one. The first field describes that function.
    private static func writeStatistics(_ replies: [[UInt8]], _ out: inout ReplyWriter) -> Bool {
        let running = replies.filter { reply in
            let fields = ReplyMerge.elements(reply)
            return fields.count > 1 && ReplyMerge.value(fields[1]) != Reply.null
        }
        return ReplyMerge.first.write(running.isEmpty ? replies : running, into: &out)
    }
}
