import Synchronization
import Wire

/// How a script is sent to a node.
///
/// A script can write and then return any error, including an exact copy of the node's MOVED. The text therefore never
/// tells whether it ran. Each connection finds out, at its first script, which of three ways of telling it can use:
/// `marked`, `transaction` or `probe`.
enum ScriptForm {
    /// Sends `HELLO SCRIPTERRORS` in place of the script.
    case askForMarks
    /// Sends an empty transaction in place of the script.
    case askForTransaction
    /// The node sends a script's own error as a bulk error. A simple error is its refusal.
    case marked
    /// Between MULTI and EXEC. A script's own error is inside EXEC's array, and a refusal is outside.
    case transaction
    /// For a user without MULTI: the same call of a script that does nothing. The real one follows `bare`.
    case probe
    /// As the client sent it. Whatever the reply says, it goes to the client.
    case bare

    var leadingReplies: Int { self == .transaction ? 2 : self == .askForTransaction ? 1 : 0 }
}

extension Backend {
    /// A comment in Lua, and neither the digest of a script nor the name of a function.
    static let emptyScript = String(repeating: "-", count: 40)

    func writeScript(_ request: Request) {
        let form = request.state.goesBare ? .bare : scriptForm
        request.state.scriptForm = form
        request.state.leadingReplies = form.leadingReplies
        request.state.bufferedAt = [.marked, .transaction, .bare].contains(form) ? sendCount : .max
        switch form {
        case .askForMarks: output.append(texts: ["HELLO", "\(key.version.rawValue)", "SCRIPTERRORS"])
        case .marked, .bare: output.append(contentsOf: request.command)
        case .askForTransaction, .transaction:
            output.append(texts: ["MULTI"])
            if form == .transaction { output.append(contentsOf: request.command) }
            output.append(texts: ["EXEC"])
        case .probe: writeProbe(for: request.command.array)
        }
    }

    private func writeProbe(for command: [UInt8]) {
        let bytes = command.span.raw
        guard case .element(let header) = ReplyElement.read(bytes, at: 0),
            case .element(let name) = ReplyElement.read(bytes, at: header.end),
            case .element(let script) = ReplyElement.read(bytes, at: name.end)
        else { preconditionFailure("the proxy has encoded a script call without a script") }
        output.append(command[..<name.end])
        output.write { $0.bulk(Self.emptyScript) }
        output.append(command[script.end...])
    }
}

extension Router {
    /// Handles the last reply to what `writeScript` wrote. The earlier ones are in `backend.earlierReplies`.
    func finishScript(
        _ request: Request, sentAs form: ScriptForm, reply: RawSpan, error: String?, from backend: Backend
    ) {
        let earlier = exchange(&backend.earlierReplies, with: []).suffix(form.leadingReplies)
        switch form {
        case .askForMarks:
            backend.scriptForm = error == nil ? .marked : .askForTransaction
            sendAgain(request, over: backend)
        case .askForTransaction:
            backend.scriptForm = error == nil ? .transaction : .probe
            sendAgain(request, over: backend)
        case .marked:
            if let error, retry(request, after: error, from: backend) { return }
            if let error, suppliesScript(to: request, after: error, from: backend) { return }
            if error == nil { keepScript(of: request) }
            guard reply.byte(at: 0) == ReplyKind.bulkError.rawValue,
                case .element(let element) = ReplyElement.read(reply, at: 0)
            else { return complete(request, bytes: reply) }
            var line = ByteBuffer()
            line.append(ReplyKind.error.rawValue)
            line.append(reply.from(element.payload.lowerBound))
            complete(request, bytes: line.bytes)
        case .transaction:
            let (multi, queued) = (earlier.first ?? [], earlier.last ?? [])
            if multi.first == ReplyKind.error.rawValue {
                // The user has lost MULTI, so the script has run on its own.
                backend.scriptForm = .probe
                complete(request, bytes: queued.span.raw)
            } else if let error {
                let refusal = Self.errorText(of: queued.span.raw) ?? error
                if retry(request, after: refusal, from: backend) { return }
                // A node that is out of memory queues nothing, but still runs a script that adds no data.
                sendAgain(request, over: backend, bare: true)
            } else if case .element(let header) = ReplyElement.read(reply, at: 0), header.parts == 1 {
                if let use = request.state.scriptUse { keepScripts(of: use, executedWith: reply) }
                finishUnmarked(request, reply: reply.from(header.end), from: backend)
            } else {
                fail(request, "ERR the proxy got no usable reply from a node")
            }
        case .probe:
            if let error, retry(request, after: error, from: backend) { return }
            sendAgain(request, over: backend, bare: true)
        case .bare:
            if error?.hasPrefix("MOVED") == true { context.wantsRefresh.store(true, ordering: .relaxed) }
            if error == nil { keepScript(of: request) }
            finishUnmarked(request, reply: reply, from: backend)
        }
    }

    /// An error may be the script's own, so only a read is sent again after NOSCRIPT.
    private func finishUnmarked(_ request: Request, reply: RawSpan, from backend: Backend) {
        if request.state.isRepeatable, let error = Self.errorText(of: reply),
            suppliesScript(to: request, after: error, from: backend)
        {
            return
        }
        complete(request, bytes: reply)
    }

    private func sendAgain(_ request: Request, over backend: Backend, bare: Bool = false) {
        guard request.client?.isClosed != true else { return complete(request) { _ in } }
        request.state.goesBare = bare
        // Later reads of its client may have overtaken it.
        request.state.retries += 1
        send(request, over: backend)
    }
}
