import NIOCore
import Synchronization

/// A request on its way through one connection. The first of reply, timeout, cancellation and disconnect ends it.
final class Exchange: Sendable {
    typealias Outcome = Result<Reply, ClientError>

    private struct State {
        var continuation: CheckedContinuation<Outcome, Never>?
        /// An outcome that came before the continuation.
        var early: Outcome?
        var isSent = false
        var isOver = false
    }

    let bytes: ByteBuffer
    let commandCount: Int
    let script: Request.Script?
    let isAsking: Bool
    let deadline: NIODeadline
    private let state = Mutex(State())

    init(_ request: Request, isAsking: Bool = false, deadline: NIODeadline) {
        bytes = request.bytes
        commandCount = request.commandCount
        script = request.script
        self.isAsking = isAsking
        self.deadline = deadline
    }

    func attach(_ continuation: CheckedContinuation<Outcome, Never>) {
        let early = state.withLock { state in
            if state.early == nil { state.continuation = continuation }
            return state.early
        }
        if let early { continuation.resume(returning: early) }
    }

    /// Returns false if it has ended. It must not be sent then: its caller was told that it did not run.
    func markSent() -> Bool {
        state.withLock { state in
            state.isSent = !state.isOver
            return state.isSent
        }
    }

    func succeed(_ reply: Reply) { end { _ in .success(reply) } }

    func fail(_ code: ClientError.Code, _ message: String) {
        end { isSent in .failure(ClientError(code, message, mayHaveRun: isSent)) }
    }

    private func end(_ outcome: (_ isSent: Bool) -> Outcome) {
        let ending: (CheckedContinuation<Outcome, Never>, Outcome)? = state.withLock { state in
            guard !state.isOver else { return nil }
            state.isOver = true
            let outcome = outcome(state.isSent)
            if let continuation = state.continuation.take() { return (continuation, outcome) }
            state.early = outcome
            return nil
        }
        if let (continuation, outcome) = ending { continuation.resume(returning: outcome) }
    }
}
