import Reactor
import Synchronization

/// Gives rings the sessions of one kind of connection, and logs their failures. Shared by all threads.
///
/// A new context applies to new connections; open ones keep theirs.
package final class TLSSource: ChannelSource {
    private struct LogWindow {
        var end = Instant.past
        var lines: Set<String> = []
        var omittedCount = 0
    }

    /// In each window a line is logged once, and only so many lines.
    private static let windowMillis: UInt64 = 10_000
    private static let linesMax = 100

    package let workers: HandshakeWorkers
    private let current: Mutex<TLSContext>
    private let log: @Sendable (String) -> Void
    private let window = Mutex(LogWindow())

    package init(
        _ context: TLSContext, workers: HandshakeWorkers, log: @escaping @Sendable (String) -> Void = { _ in }
    ) {
        current = Mutex(context)
        self.workers = workers
        self.log = log
    }

    package var context: TLSContext { current.withLock { $0 } }

    package func use(_ new: TLSContext) { current.withLock { $0 = new } }

    package func makeChannel(host: String?) -> any SecureChannel {
        TLSSession(context, host: host)
    }

    package func report(_ cause: String, peer: String) {
        let direction = context.role == .server ? "from" : "to"
        let line =
            "TLS connection \(direction) \(peer.isEmpty ? "a peer that has left" : peer) closed: \(cause)"
        let now = SystemClock.monotonic
        window.withLock { window in
            if now >= window.end {
                if window.omittedCount > 0 { log("\(window.omittedCount) more TLS failures were not logged") }
                window = LogWindow(end: now.advanced(byMillis: Self.windowMillis))
            }
            if window.lines.contains(line) { return }
            guard window.lines.count < Self.linesMax else { return window.omittedCount += 1 }
            window.lines.insert(line)
            log(line)
        }
    }
}
