import Reactor

/// Decides one question about a client's login from the answers of the primaries: whether its password is right, or whether its user may
/// send a command. It does no I/O. The caller notes each answer, and calls `next` until that says to wait.
///
/// Users are not replicated, so no single node is trusted to be fast, up, or to know the user:
///
/// - The first decisive answer counts.
/// - Nodes are asked one after the other, the next when one has failed or is late. After a refusal all are asked at once.
/// - A refusal counts when no other node may still answer, or `graceNanos` after the start.
struct LoginCheck {
    enum Subject {
        /// The proxy's own password, or a login where none is needed.
        case ownPassword
        /// Credentials that a node accepted when they were last checked.
        case knownPassword
        case otherPassword
        /// A command that the proxy answers or queues itself.
        case permission
    }

    enum Answer: Equatable {
        case decisive([UInt8])
        /// The node does not accept the login, or is busy. Another may answer differently.
        case refusal([UInt8])
        /// The connection has failed, or the node is loading. It is asked again.
        case failure
    }

    enum Step: Equatable {
        /// An index into the nodes.
        case ask(Int)
        case wait(until: Instant)
        /// No node answers, but the password is probably right. The client may go on, though none of its requests reaches a node
        /// until the check has ended. From now on the check has no deadline.
        case admit
        /// The three ends.
        case answered([UInt8])
        case refused([UInt8])
        case unanswered
    }

    struct Node {
        let id: String
        /// It has left an earlier question unanswered for `graceNanos`, so a refusal does not wait for it.
        var isSilent = false
    }

    /// Those of a request: `--timeout` and `--miss-after-ms`.
    struct Limits {
        let timeoutNanos: UInt64
        let missAfterNanos: UInt64?

        /// After this long without an answer, the next node is asked too.
        var patienceNanos: UInt64 { min(50_000_000, (missAfterNanos ?? .max) / 4) }
        var graceNanos: UInt64 { min(2_000_000_000, missAfterNanos ?? .max, timeoutNanos) }
    }

    private struct Progress {
        var isOpen = false
        var failures = 0
        var retryAt = Instant.past
    }

    private static let retryNanos: UInt64 = 100_000_000

    private let limits: Limits
    private let began: Instant
    /// Nil if it waits for a node.
    private var admitAt: Instant?
    private var deadline: Instant?
    /// By node ID, of those that have been asked.
    private var progress: [String: Progress] = [:]
    private var nextNodeAt = Instant.past
    private var answer: [UInt8]?
    private var refusal: [UInt8]?

    init(_ subject: Subject, _ limits: Limits, at now: Instant) {
        (self.limits, began) = (limits, now)
        // A read would get a miss by then, so the login before it must not take longer.
        let missAfter = subject == .permission ? nil : limits.missAfterNanos
        if subject == .ownPassword || subject == .knownPassword && missAfter != nil {
            admitAt = now.advanced(byNanoseconds: limits.graceNanos)
        } else {
            deadline = now.advanced(byNanoseconds: missAfter ?? limits.timeoutNanos)
        }
    }

    mutating func note(_ answer: Answer, from node: String, at now: Instant) {
        var state = progress[node] ?? Progress()
        state.isOpen = false
        switch answer {
        case .decisive(let reply): self.answer = self.answer ?? reply
        case .refusal(let reply): (refusal, state.retryAt) = (refusal ?? reply, .never)
        case .failure:
            // The first may be due to a connection that the node had closed earlier.
            state.failures += 1
            state.retryAt = state.failures == 1 ? now : now.advanced(byNanoseconds: Self.retryNanos)
            nextNodeAt = now
        }
        progress[node] = state
    }

    /// - Parameter nodes: The best first. They may change from call to call.
    mutating func next(among nodes: [Node], at now: Instant) -> Step {
        if let answer { return .answered(answer) }
        if let refusal { return next(after: refusal, among: nodes, at: now) }
        if let admitAt, now >= admitAt || nodes.allSatisfy(isDown) {
            self.admitAt = nil
            return .admit
        }
        if let deadline, now >= deadline { return .unanswered }
        var wakeAt = admitAt ?? deadline ?? now.advanced(byNanoseconds: limits.timeoutNanos)
        if nodes.isEmpty { wakeAt = min(wakeAt, now.advanced(byNanoseconds: Self.retryNanos)) }
        for (index, node) in nodes.enumerated() where progress[node.id]?.isOpen != true {
            let due = progress[node.id]?.retryAt ?? nextNodeAt
            if now >= due { return ask(index, node, at: now) }
            wakeAt = min(wakeAt, due)
        }
        return .wait(until: wakeAt)
    }

    private mutating func next(after refusal: [UInt8], among nodes: [Node], at now: Instant) -> Step {
        let end = began.advanced(byNanoseconds: limits.graceNanos)
        var mayBeAnswered = false
        for (index, node) in nodes.enumerated() where now < end && !node.isSilent && !isDown(node) {
            if progress[node.id]?.isOpen == true {
                mayBeAnswered = true
            } else if progress[node.id]?.retryAt != .never {
                return ask(index, node, at: now)
            }
        }
        return mayBeAnswered ? .wait(until: end) : .refused(refusal)
    }

    private func isDown(_ node: Node) -> Bool { progress[node.id]?.failures ?? 0 >= 2 }

    private mutating func ask(_ index: Int, _ node: Node, at now: Instant) -> Step {
        if progress[node.id] == nil { nextNodeAt = now.advanced(byNanoseconds: limits.patienceNanos) }
        progress[node.id, default: Progress()].isOpen = true
        return .ask(index)
    }
}

extension Instant {
    static var never: Instant { Instant(nanoseconds: .max) }
}
