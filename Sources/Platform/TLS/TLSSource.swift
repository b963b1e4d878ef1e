import Reactor
import Synchronization

/// Gives rings the sessions of one kind of connection, and logs their failures. Shared by all threads.
///
/// A new context applies to new connections; open ones keep theirs.
package final class TLSSource: ChannelSource {
    private struct LogWindow {
        var end = Instant.past
        var peersByCause: [String: Set<String>] = [:]
        var omittedCount = 0
    }

    /// In each window a cause is logged once per peer, and for only so many peers. A flood then hides no other cause.
    private static let windowMillis: UInt64 = 10_000
    private static let peersMax = 20

    package let workers: HandshakeWorkers
    private let current: Mutex<TLSContext>
    private let log: @Sendable (String) -> Void
    package let sessionCount = Atomic(0)
    package let failureCount = Atomic(0)
    private let window = Mutex(LogWindow())

    package init(
        _ context: TLSContext, workers: HandshakeWorkers = HandshakeWorkers(),
        log: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        current = Mutex(context)
        self.workers = workers
        self.log = log
    }

    package var context: TLSContext { current.withLock { $0 } }

    package func use(_ new: TLSContext) { current.withLock { $0 = new } }

    package func makeChannel(host: String?) -> any SecureChannel {
        sessionCount.add(1, ordering: .relaxed)
        return TLSSession(context, host: host)
    }

    package func report(_ cause: String, peer: String) {
        failureCount.add(1, ordering: .relaxed)
        let direction = context.role == .server ? "from" : "to"
        let line =
            "TLS connection \(direction) \(peer.isEmpty ? "a peer that has left" : peer) closed: \(cause)"
        let now = SystemClock.monotonic
        window.withLock { window in
            if now >= window.end {
                if window.omittedCount > 0 { log("\(window.omittedCount) more TLS failures were not logged") }
                window = LogWindow(end: now.advanced(byMillis: Self.windowMillis))
            }
            guard window.peersByCause[cause, default: []].count < Self.peersMax else {
                return window.omittedCount += 1
            }
            if window.peersByCause[cause, default: []].insert(peer).inserted { log(line) }
        }
    }
}
