import CacheTables
import Commands
import Reactor
import Wire

/// The nodes' `stampede-prefix`, as far as one thread knows it. Only reads of several keys need it: a node marks the miss of a `GET` itself.
struct KnownPrefixes {
    fileprivate var prefixes = StampedePrefixes()
    fileprivate var nextQuestion = Instant.past
    fileprivate var isAwaited = false

    func contains(_ key: [UInt8]) -> Bool { prefixes.contains(key.span.raw) }
    func mayBeOn(at now: Instant) -> Bool { prefixes.isOn || isAwaited || now >= nextQuestion }
}

extension Router {
    /// Before a read that may have several keys is sent. Keeps them if they may be protected.
    ///
    /// Once a second, `HELLO` goes ahead of it, to which a node answers with its prefixes on a shared connection.
    func prepareMultiRead(
        _ request: Request, _ id: CommandID, _ arguments: Arguments, firstSlot: Slot, of client: Client
    ) {
        guard client.tracking == nil, knownPrefixes.mayBeOn(at: now),
            let keys = Stampede.keys(ofMultiRead: id, arguments)
        else { return }
        if now >= knownPrefixes.nextQuestion {
            (knownPrefixes.nextQuestion, knownPrefixes.isAwaited) = (now.advanced(byMillis: 1000), true)
            let question = makeRequest(for: client)
            question.command.append(texts: ["HELLO"])
            (question.state.slot, question.state.isRepeatable) = (firstSlot, true)
            question.details.takesReply = { [self] in receivePrefixes($0) }
            dispatch(question)
        }
        request.details.multiRead = (keys, id == .mget ? nil : arguments[2].copied())
    }

    private func receivePrefixes(_ greeting: [UInt8]) {
        // The node is down. The next read asks its own.
        guard !greeting.isEmpty else { return knownPrefixes.nextQuestion = .past }
        knownPrefixes.isAwaited = false
        let fields = ReplyMerge.elements(greeting).map(ReplyMerge.value)
        guard !fields.isEmpty else { return }
        var names: [String] = []
        if let index = fields.dropLast().firstIndex(of: .bulk(Array("stampede_prefixes".utf8))),
            case .bulk(let text)? = fields[index + 1]
        {
            names = String(decoding: text, as: UTF8.self).split(separator: " ").map(String.init)
        }
        knownPrefixes.prefixes = StampedePrefixes(names)
    }
}
