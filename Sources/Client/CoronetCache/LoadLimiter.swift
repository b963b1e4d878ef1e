import CoreMetrics
import CoronetClient
import NIOCore
import Synchronization

/// Bounds the calls to the database that run at once. Further ones wait in order.
final class LoadLimiter: Sendable {
    private struct State {
        var free: Int
        /// True hands a permit over; a waiter that gives up sets false first.
        var waiters = CircularBuffer<Promise<Bool>>()
    }

    private static let waitersMax = 65_536

    private let state: Mutex<State>
    private let events: Events

    init(permits: Int, events: Events) {
        state = Mutex(State(free: permits))
        self.events = events
    }

    func run<Output>(_ fetch: () async throws -> Output) async throws -> Output {
        let turn: Promise<Bool>? = try state.withLock { state in
            if state.free > 0 {
                state.free -= 1
                return nil
            }
            guard state.waiters.count < Self.waitersMax else { throw CacheError.tooManyLoads }
            state.waiters.append(Promise())
            return state.waiters.last
        }
        if let turn, await turn.wait() == nil, turn.fulfill(false) { throw CancellationError() }
        defer { release() }
        try Task.checkCancellation()
        events.count(.loads)
        let start = ContinuousClock.now
        defer { events.loadDurations.recordNanoseconds(TimeAmount(start.duration(to: .now)).nanoseconds) }
        return try await fetch()
    }

    private func release() {
        while true {
            let next: Promise<Bool>? = state.withLock { state in
                if state.waiters.isEmpty { state.free += 1 }
                return state.waiters.popFirst()
            }
            if next?.fulfill(true) != false { return }
        }
    }
}
