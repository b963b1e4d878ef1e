import Commands
import Hooks
import Keyspace
import Synchronization
import Wire

/// The connection that has sent a write.
package struct RegionSender {
    let id: UInt64
    let isLink: Bool
    let isInCluster: Bool
    let isImporting: Bool

    /// - Parameters:
    ///   - isLink: it has passed REGION HELLO.
    ///   - isImporting: it brings the keys of a slot migration.
    package init(id: UInt64, isLink: Bool, isInCluster: Bool = false, isImporting: Bool = false) {
        (self.id, self.isLink, self.isInCluster, self.isImporting) = (id, isLink, isInCluster, isImporting)
    }
}

/// What has become of a REGION command.
package struct RegionOutcome {
    enum Question {
        case activate(RegionRole)
        case hello(RegionHello, RegionWelcome.Kind)
    }

    /// Whether the connection is a region link after it; nil if that stays as it is.
    package var isLink: Bool?
    var question: Question?

    /// No reply has been written: the caller defers it, and calls `ask`.
    package var needsFirstCore: Bool { question != nil }
}

extension RegionState {
    /// Why a write is refused: the region is passive, the key cannot be merged, or the link has been replaced.
    package func refusal(of command: CommandID, _ arguments: Arguments, from sender: RegionSender) -> String?
    {
        guard let prefixes = writer?.prefixes else { return nil }
        if sender.isLink {
            if !prefixes.isEmpty {
                return command == .regionMerge ? nil : "ERR a merging link sends only REGION.MERGE"
            }
            // It names no slot, and can only turn hits into misses.
            if command == .tagApply { return nil }
            let slot = arguments.count > 1 ? Int(Slot.of(key: arguments[1]).rawValue) : 0
            return view.mayWrite(slot: slot, client: sender.id)
                ? nil : "FENCED another link has taken over this slot"
        }
        if command == .regionApply || command == .regionMerge {
            return "ERR only a region link may send this command"
        }
        // Each region has its own functions.
        if command == .function { return nil }
        // Resharding moves keys inside a passive region too.
        let isResharding =
            command == .migrate || command == .restoreAsking || command == .restorePiece || sender.isImporting
        if sender.isInCluster, isResharding { return nil }
        return writeRefusal ?? mergeRefusal(of: command, arguments)
    }

    /// Why a client's or script's write to a merged key is refused.
    package func mergeRefusal(of command: CommandID, _ arguments: Arguments) -> String? {
        guard let prefixes = writer?.prefixes, !prefixes.isEmpty else { return nil }
        return prefixes.refusal(of: command, arguments, refusesDeletions: refusesDeletions)
    }

    /// REGION HELLO and REGION ACTIVATE. Replies to those that change nothing.
    package mutating func perform(
        _ command: SubcommandID, _ arguments: Arguments, as kind: RegionWelcome.Kind, now: UnixMillis,
        reply: inout ReplyWriter
    ) -> RegionOutcome {
        guard let identity = member?.context.identity else {
            reply.error("REGION that node has no region directive" as StaticString)
            return RegionOutcome()
        }
        var words: [String] = []
        for index in 0..<arguments.count { words.append(arguments[index].text) }
        if command == .regionActivate {
            let role = RegionRole(epoch: UInt64(words[3]) ?? 0, active: words[2])
            guard let error = identity.refusal(toActivate: role, over: view.role) else {
                return RegionOutcome(question: .activate(role))
            }
            reply.error(error)
            return RegionOutcome()
        }
        guard let hello = RegionHello(words) else {
            reply.syntaxError()
            return RegionOutcome()
        }
        if let reason = identity.refusal(of: hello, role: view.role, nowMillis: now.rawValue) {
            reply.error("REGION \(reason)")
            return RegionOutcome(isLink: false)
        }
        if hello.lagMillis != nil {
            actions.append(.send(.heartbeat(hello, nowMillis: now.rawValue), to: .first))
        }
        // The link's writes wait behind the reply, so they begin when no core admits those of the slots' former owner.
        let claimsSlots = !identity.merges && !hello.slots.isEmpty
        if claimsSlots || identity.role(view.role, hearing: hello.role) != view.role {
            return RegionOutcome(isLink: true, question: .hello(hello, kind))
        }
        welcome(as: kind)?.write(to: &reply)
        return RegionOutcome(isLink: true)
    }

    /// Passes a command on to the first core.
    package mutating func ask(_ outcome: RegionOutcome, client: UInt64, pending: PendingReply) {
        guard let member, let question = outcome.question else { return }
        let caller = RegionCaller(core: member.core, pending: pending)
        switch question {
        case .activate(let role): actions.append(.send(.change(.activate(role, caller)), to: .first))
        case .hello(let hello, let kind):
            greetings[pending.client] = (kind, member.coreCount)
            actions.append(.send(.change(.hello(hello, client: client, caller)), to: .first))
        }
    }

    mutating func noteAdopted(_ pending: PendingReply) {
        greetings[pending.client]?.coresAwaited -= 1
        guard let greeting = greetings[pending.client], greeting.coresAwaited == 0 else { return }
        greetings[pending.client] = nil
        let welcome = welcome(as: greeting.kind)
        actions.reply(to: pending) { welcome?.write(to: &$0) }
    }

    private func welcome(as kind: RegionWelcome.Kind) -> RegionWelcome? {
        member.map {
            RegionWelcome(
                history: "\($0.runID)-\($0.context.history.load(ordering: .relaxed))", role: view.role,
                kind: kind, keepsKeys: !evictsAnyKey, databaseCount: kind == .cluster ? 1 : databaseCount)
        }
    }
}

extension RegionWelcome {
    fileprivate func write(to reply: inout ReplyWriter) {
        reply.array(words.count)
        for word in words { reply.bulk(word) }
    }
}
