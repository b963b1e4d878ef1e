import Etcd
import Reactor
import Wire

/// A `LoginCheck` under way, with the question that it sends.
final class Inquiry {
    enum Question {
        /// The words of AUTH, and the credentials that pass if a node accepts them.
        case password([[UInt8]], Credentials)
        /// Commands that change nothing, and the one whose reply counts.
        case permission([[String]], counting: Int = 0, usesOwnLogin: Bool = false)
    }

    fileprivate var check: LoginCheck
    fileprivate let question: Question
    fileprivate let client: Client
    fileprivate let report: (Inquiry, LoginCheck.Step) -> Void
    fileprivate var isAdvancing = false

    /// - Parameter report: Gets `admit`, and the step that ends the check.
    init(
        _ check: LoginCheck, _ question: Question, for client: Client,
        report: @escaping (Inquiry, LoginCheck.Step) -> Void
    ) {
        (self.check, self.question, self.client, self.report) = (check, question, client, report)
    }
}

/// One thread's inquiries, and what they have shown of the nodes.
struct Inquiries {
    fileprivate struct Responsiveness {
        /// When the first question after its last answer was sent.
        var waitingSince: Instant?
        /// It has been late or has failed, and is asked last until then.
        var slowUntil = Instant.past
    }

    /// At most two for each client, and one for each connection that a node has just refused.
    fileprivate var open: [ObjectIdentifier: Inquiry] = [:]
    /// By node ID.
    fileprivate var nodes: [String: Responsiveness] = [:]
    /// When `advanceInquiries` is due.
    fileprivate(set) var next = Instant.never

    /// It is not reported any more.
    mutating func cancel(_ inquiry: Inquiry?) {
        if let inquiry { open[ObjectIdentifier(inquiry)] = nil }
    }

    mutating func forgetNodes(except members: Set<String>) {
        nodes = nodes.filter { members.contains($0.key) }
    }
}

// Does the I/O of a `LoginCheck`.
extension Router {
    var loginLimits: LoginCheck.Limits {
        .init(timeoutNanos: timeoutNanos, missAfterNanos: misses?.afterNanos)
    }

    /// It may be reported before this returns.
    func begin(_ inquiry: Inquiry) {
        inquiries.open[ObjectIdentifier(inquiry)] = inquiry
        advance(inquiry)
    }

    func advanceInquiries() {
        inquiries.next = .never
        for inquiry in inquiries.open.values { advance(inquiry) }
        // Each pass looks at all of them.
        inquiries.next = max(inquiries.next, now.advanced(byMillis: 2))
    }

    private func advance(_ inquiry: Inquiry) {
        // A question can fail while it is being sent.
        guard !exchange(&inquiry.isAdvancing, with: true) else { return }
        defer { inquiry.isAdvancing = false }
        let (members, nodes) = candidates(for: inquiry)
        while inquiries.open[ObjectIdentifier(inquiry)] != nil {
            let step = inquiry.check.next(among: nodes, at: now)
            switch step {
            case .ask(let index): ask(members[index], inquiry)
            case .wait(let instant): return inquiries.next = min(inquiries.next, instant)
            case .admit: inquiry.report(inquiry, step)
            case .answered, .refused, .unanswered:
                inquiries.cancel(inquiry)
                inquiry.report(inquiry, step)
            }
        }
    }

    /// The primaries with slots. Those that are slow, or have just refused the user, come last.
    private func candidates(for inquiry: Inquiry) -> ([ClusterTopology.Member], [LoginCheck.Node]) {
        let limits = loginLimits
        let login: Login? =
            if case .password(_, let credentials) = inquiry.question { logins[credentials] } else {
                inquiry.client.login
            }
        func waited(_ id: String) -> UInt64 {
            inquiries.nodes[id]?.waitingSince.map(now.nanoseconds(since:)) ?? 0
        }
        var members = map.primaries.filter { !$0.slots.isEmpty && (!$0.failed || map.liveShards.isEmpty) }
        _ = members.partition {
            waited($0.id) > limits.patienceNanos || now < inquiries.nodes[$0.id]?.slowUntil ?? .past
                || login?.avoids($0.id, at: now) == true
        }
        // A short `--miss-after-ms` must not make a node count as silent that is only far away.
        return (members, members.map { .init(id: $0.id, isSilent: waited($0.id) > Self.omitAfterNanos) })
    }

    private func ask(_ node: ClusterTopology.Member, _ inquiry: Inquiry) {
        let (request, askedAt) = (makeRequest(for: inquiry.client), now)
        switch inquiry.question {
        case .password(let words, _):
            request.command.append(words: words)
            request.state.kind = .login
        case .permission(let commands, let counted, let usesOwnLogin):
            for command in commands { request.command.append(texts: command) }
            (request.state.kind, request.state.usesOwnLogin) = (.permission, usesOwnLogin)
            (request.state.leadingReplies, request.details.countedReply) = (commands.count - 1, counted)
        }
        (request.state.isRepeatable, request.details.node) = (true, node)
        request.details.takesReply = { [self] in take($0, from: node.id, askedAt: askedAt, inquiry) }
        let since = inquiries.nodes[node.id]?.waitingSince
        inquiries.nodes[node.id, default: .init()].waitingSince = since ?? now
        dispatch(request)
    }

    private func take(_ reply: [UInt8], from node: String, askedAt: Instant, _ inquiry: Inquiry) {
        let answer = Self.answer(reply, to: inquiry.question)
        inquiries.nodes[node]?.waitingSince = nil
        if answer == .failure || now.nanoseconds(since: askedAt) > loginLimits.patienceNanos {
            inquiries.nodes[node]?.slowUntil = now.advanced(byMillis: Self.silenceMillis)
        }
        if case .password(_, let credentials) = inquiry.question {
            // Also if the check has ended, so that the client's next attempt is admitted.
            if case .decisive = answer { login(with: credentials).isKnown = true }
            if case .refusal = answer { logins[credentials]?.avoid(node, at: now) }
        }
        inquiry.check.note(answer, from: node, at: now)
        advance(inquiry)
    }

    private static func answer(_ reply: [UInt8], to question: Inquiry.Question) -> LoginCheck.Answer {
        guard let error = errorText(of: reply.span.raw) else {
            return reply.isEmpty ? .failure : .decisive(reply)
        }
        if ["LOADING", "CLUSTERDOWN", "MASTERDOWN"].contains(where: error.hasPrefix) { return .failure }
        guard case .permission = question else { return .refusal(reply) }
        return error.hasPrefix("BUSY") || error.hasPrefix(refusedPrefix) ? .refusal(reply) : .decisive(reply)
    }
}
