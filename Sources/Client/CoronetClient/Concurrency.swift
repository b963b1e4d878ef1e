import Synchronization

extension Array where Element: Sendable {
    /// Transforms up to `width` elements at a time, and keeps their order.
    package func concurrentMap<Output: Sendable>(
        width: Int = 1024, _ transform: @escaping @Sendable (Element) async -> Output
    ) async -> [Output] {
        if count == 1 { return [await transform(self[0])] }
        return await withTaskGroup(of: (Int, Output).self) { group in
            var outputs = [Output?](repeating: nil, count: count)
            for (index, element) in enumerated() {
                if index >= width, let (done, output) = await group.next() { outputs[done] = .some(output) }
                group.addTask { (index, await transform(element)) }
            }
            for await (done, output) in group { outputs[done] = .some(output) }
            return outputs.compactMap { $0 }
        }
    }
}

extension Result {
    package init(awaiting body: () async throws(Failure) -> Success) async {
        do { self = .success(try await body()) } catch { self = .failure(error) }
    }
}

/// A value that is set once. Any number of tasks wait for it, and each can be cancelled on its own.
package final class Promise<Value: Sendable>: Sendable {
    private struct State {
        var value: Value?
        var waiters: [Int: CheckedContinuation<Value?, Never>] = [:]
        var lastID = 0
    }

    private let state = Mutex(State())

    package init() {}

    /// Returns false if the value was set before.
    @discardableResult
    package func fulfill(_ value: Value) -> Bool {
        let waiters: [Int: CheckedContinuation<Value?, Never>]? = state.withLock { state in
            guard state.value == nil else { return nil }
            state.value = .some(value)
            defer { state.waiters = [:] }
            return state.waiters
        }
        guard let waiters else { return false }
        for waiter in waiters.values { waiter.resume(returning: .some(value)) }
        return true
    }

    /// The value, or nil if the task was cancelled or `timeout` passed first.
    package func wait(timeout: Duration? = nil) async -> Value? {
        let id = state.withLock { state in
            state.lastID += 1
            return state.lastID
        }
        let timer = timeout.map { timeout in
            Task {
                await pause(timeout)
                while !Task.isCancelled, !abandon(id) { await Task.yield() }
            }
        }
        defer { timer?.cancel() }
        return await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                state.withLock { state in
                    guard state.value == nil, !Task.isCancelled else {
                        return continuation.resume(returning: state.value)
                    }
                    state.waiters[id] = continuation
                }
            }
        } onCancel: {
            abandon(id)
        }
    }

    /// Returns false if the waiter is not waiting, or not yet.
    @discardableResult
    private func abandon(_ id: Int) -> Bool {
        let waiter = state.withLock { $0.waiters.removeValue(forKey: id) }
        waiter?.resume(returning: nil)
        return waiter != nil
    }
}

/// Sleeps, and returns early if the task is cancelled.
package func pause(_ duration: Duration) async {
    // Cancellation is the only error, and callers test for it.
    try? await Task.sleep(for: duration)
}

/// A delay that doubles with each failure up to `limit`, of which a random half is left out.
package func backoff(afterFailures failures: Int, from first: Duration, limit: Duration) -> Duration {
    min(first * (1 << min(max(failures - 1, 0), 20)), limit) * Double.random(in: 0.5...1)
}
