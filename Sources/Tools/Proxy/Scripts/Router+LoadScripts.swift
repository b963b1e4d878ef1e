import Commands
import Hooks
import Synchronization
import Wire

/// What a request has to do with the `ScriptTexts`.
enum ScriptUse {
    /// EVAL with a text that no node has compiled yet.
    case brings(SHA1)
    case calls(SHA1)
    /// A transaction with these digests.
    case callsAll([SHA1])

    var called: [SHA1] {
        switch self {
        case .brings: []
        case .calls(let digest): [digest]
        case .callsAll(let digests): digests
        }
    }
}

// A connection to a node sends SCRIPT LOAD ahead of the first request that names a digest. The connection ends with the node's process,
// so this covers failovers, restarts and new nodes alike.
extension Router {
    /// Appends a script call, and returns its use of the kept texts.
    func append(script arguments: Arguments, _ id: CommandID, to command: inout ByteBuffer, of client: Client)
        -> ScriptUse?
    {
        if id == .eval || id == .evalRO {
            command.append(command: arguments)
            client.sendsTextBy = id
            guard let script = scripts.keep(arguments[1], at: now) else { return nil }
            return script.isAccepted.load(ordering: .relaxed) ? nil : .brings(script.digest)
        }
        guard id == .evalsha || id == .evalshaRO, let digest = SHA1(hexadecimal: arguments[1]) else {
            command.append(command: arguments)
            return nil
        }
        // Its user may lack SCRIPT LOAD, and a transaction would then run without the script.
        let withText: CommandID = id == .evalsha ? .eval : .evalRO
        if client.sendsTextBy == withText, !(client.login?.loadsScripts ?? loadsScripts),
            let script = scripts[digest]
        {
            command.append(
                words: [Array((id == .evalsha ? "EVAL" : "EVAL_RO").utf8), script.text]
                    + arguments.words[2...])
        } else {
            command.append(command: arguments)
        }
        return .calls(digest)
    }

    /// A user that may run scripts need not be allowed to load them. Unless it is known to be, the proxy first tries with its own login.
    /// Returns whether the request has to wait for that.
    func awaitsPreload(_ request: Request, over backend: Backend) -> Bool {
        guard backend.login?.loadsScripts == false, let client = request.client, client.sendsTextBy == nil,
            let use = request.state.scriptUse,
            now.nanoseconds(since: request.state.started) < timeoutNanos / 2
        else { return false }
        renewLoads(of: backend)
        for digest in use.called where backend.preloads[digest] == nil {
            guard let script = scripts[digest] else { continue }
            let load = makeRequest(for: client)
            load.command.append(words: [Array("SCRIPT".utf8), Array("LOAD".utf8), script.text])
            (load.state.isRepeatable, load.state.usesOwnLogin, load.state.isTracked) = (true, true, false)
            // It is not repeated, so that it ends even if its client leaves.
            (load.state.fallback, load.details.preload, backend.preloads[digest]) = (
                .omit, (backend, digest), false
            )
            send(load, to: map.index(of: backend.endpoint))
        }
        return use.called.contains { backend.preloads[$0] == false }
    }

    /// In a new epoch the node may have lost its scripts.
    private func renewLoads(of backend: Backend) {
        let epoch = scripts.texts.epoch
        guard
            backend.loadedScripts.epoch != epoch
                || backend.loadedScripts.digests.count >= ScriptTexts.countMax
        else { return }
        (backend.loadedScripts, backend.preloads) = ((epoch, []), [:])
    }

    /// Writes a request, behind the scripts that the node may lack.
    func write(_ request: Request, to backend: Backend) {
        request.state.loadReplies = 0
        switch request.state.scriptUse {
        case nil, .brings: break
        case .calls(let digest): load(digest, for: request, over: backend)
        case .callsAll(let digests): for digest in digests { load(digest, for: request, over: backend) }
        }
        backend.write(request)
    }

    private func load(_ digest: SHA1, for request: Request, over backend: Backend) {
        guard let script = scripts[digest] else { return }
        script.noteUse(at: now)
        renewLoads(of: backend)
        guard !backend.loadedScripts.digests.contains(digest) else { return }
        backend.loadedScripts.digests.insert(digest)
        backend.output.append(words: [Array("SCRIPT".utf8), Array("LOAD".utf8), script.text])
        request.state.loadReplies += 1
    }

    func receiveLoadReply(error: String?, from backend: Backend) {
        let isDenied = error?.hasPrefix("NOPERM") == true
        if error == nil || isDenied {
            if let login = backend.login { login.loadsScripts = !isDenied } else { loadsScripts = !isDenied }
        } else if let error {
            warn("\(backend.endpoint) has refused a script: \(error)")
            backend.loadedScripts.digests = []
        }
    }

    /// Learns from a node's reply to a request that has a `ScriptUse`.
    func review(_ reply: RawSpan, of use: ScriptUse) {
        let error = Self.errorText(of: reply)
        switch use {
        case .brings(let digest):
            if error == nil {
                scripts[digest]?.isAccepted.store(true, ordering: .relaxed)
            } else if error?.hasPrefix("ERR Error compiling") == true || error?.hasPrefix("NOPERM") == true {
                scripts.texts.dropUnlessAccepted(digest)
            }
        case .calls(let digest):
            if error?.hasPrefix("NOSCRIPT") == true, scripts[digest] != nil { scripts.texts.beginEpoch() }
        case .callsAll(let digests):
            // Somebody has flushed the node's scripts without this proxy.
            let hasMissed = ReplyMerge.elements(reply.copied()).contains { $0.starts(with: "-NOSCRIPT".utf8) }
            if hasMissed, digests.contains(where: { scripts[$0] != nil }) { scripts.texts.beginEpoch() }
        }
    }

    /// Whether a script that a node did not find is worth another attempt, which loads it.
    func canLoadAgain(_ request: Request, after error: String, over backend: Backend) -> Bool {
        guard error.hasPrefix("NOSCRIPT"), request.state.loadReplies == 0, request.state.retries < 16,
            case .calls(let digest) = request.state.scriptUse, scripts[digest] != nil
        else { return false }
        scripts.texts.beginEpoch()
        return true
    }

    // MARK: SCRIPT

    /// How the primaries' replies to SCRIPT LOAD, EXISTS or FLUSH become one.
    func mergeScriptReplies(_ subcommand: SubcommandID?, _ arguments: Arguments) -> ReplyMerge {
        let texts = scripts.texts
        func isRefused(_ replies: [[UInt8]]) -> Bool {
            replies.allSatisfy { $0.first == ReplyKind.error.rawValue }
        }
        switch subcommand {
        case .scriptLoad:
            let script = scripts.keep(arguments[2], at: now)
            return .custom { replies, out in
                if let script, isRefused(replies) { texts.dropUnlessAccepted(script.digest) }
                if !isRefused(replies) { script?.isAccepted.store(true, ordering: .relaxed) }
                return ReplyMerge.first.write(replies, into: &out)
            }
        case .scriptFlush:
            let epoch = texts.beginEpoch()
            return .custom { replies, out in
                if !isRefused(replies) { texts.flush(sentBefore: epoch) }
                return ReplyMerge.first.write(replies, into: &out)
            }
        default:
            let digests = arguments.words[2...].map { SHA1(hexadecimal: $0.span.raw) }
            return .custom { replies, out in
                let lists = replies.map(ReplyMerge.elements)
                guard !lists.isEmpty, lists.allSatisfy({ $0.count == digests.count }) else {
                    return ReplyMerge.first.write(replies, into: &out)
                }
                out.array(digests.count)
                for (index, digest) in digests.enumerated() {
                    let isKept = digest.flatMap { texts[$0] }?.isAccepted.load(ordering: .relaxed) == true
                    out.integer(
                        isKept || lists.allSatisfy { ReplyMerge.value($0[index]) == .integer(1) } ? 1 : 0)
                }
                return true
            }
        }
    }
}
