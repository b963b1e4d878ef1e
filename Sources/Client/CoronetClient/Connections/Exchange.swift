import NIOCore
import Synchronization

/// A request on its way through one connection. The first of reply, timeout, cancellation and disconnect ends it.
final class Exchange: Sendable {
    typealias Outcome = Result<Reply, ClientError>

    /// It is taken out under the lock, so it is resumed once. A checked continuation would allocate for each command.
    @safe private struct Waiter {
        let continuation: UnsafeContinuation<Void, Never>

        func resume() { unsafe continuation.resume() }
    }

    private struct State {
        var waiter: Waiter?
        var outcome: Outcome?
        var isSent = false
        var isOver = false
    }

    let bytes: ByteBuffer
    let commandCount: Int
    let script: Request.Script?
    let isAsking: Bool
    /// Part of a pipeline, so it must not be sent again behind later exchanges.
    let isOrdered: Bool
    let deadline: NIODeadline
    private let state = Mutex(State())

    init(_ request: Request, isAsking: Bool = false, deadline: NIODeadline, isOrdered: Bool = false) {
        bytes = request.bytes
        commandCount = request.commandCount
        script = request.script
        self.isAsking = isAsking
        self.isOrdered = isOrdered
        self.deadline = deadline
    }

    /// Submits the exchange and waits for its end.
    @inline(__always)
    func run(on connection: Connection, isCancellable: Bool) async -> Outcome {
        if isCancellable {
            await withTaskCancellationHandler {
                await wait(submittingTo: connection)
            } onCancel: {
                fail(.cancelled, "the task was cancelled")
            }
        } else {
            await wait(submittingTo: connection)
        }
        return takeOutcome()
    }

    /// Waits for the end of an exchange that has been submitted. Only one task may call it, once.
    func outcome() async -> Outcome {
        if !state.withLock({ $0.isOver }) { await wait(submittingTo: nil) }
        return takeOutcome()
    }

    @inline(__always)
    private func wait(submittingTo connection: Connection?) async {
        unsafe await withUnsafeContinuation { continuation in
            let waiter = unsafe Waiter(continuation: continuation)
            let isOver = state.withLock { state in
                if !state.isOver { state.waiter = waiter }
                return state.isOver
            }
            if isOver { waiter.resume() } else { connection?.submit(self) }
        }
    }

    private func takeOutcome() -> Outcome {
        guard let outcome = state.withLock({ $0.outcome.take() }) else {
            preconditionFailure("an exchange has one outcome, for one task")
        }
        return outcome
    }

    /// Returns false if it has ended. It must not be sent then: its caller was told that it did not run.
    func markSent() -> Bool {
        state.withLock { state in
            state.isSent = !state.isOver
            return state.isSent
        }
    }

    /// The server has said that it will not run it.
    func markRefused() { state.withLock { $0.isSent = false } }

    func succeed(_ reply: Reply) { end { _ in .success(reply) } }

    func fail(_ code: ClientError.Code, _ message: String) {
        end { isSent in .failure(ClientError(code, message, mayHaveRun: isSent)) }
    }

    private func end(_ outcome: (_ isSent: Bool) -> Outcome) {
        let waiter: Waiter? = state.withLock { state in
            guard !state.isOver else { return nil }
            state.isOver = true
            state.outcome = outcome(state.isSent)
            return state.waiter.take()
        }
        waiter?.resume()
    }
}
