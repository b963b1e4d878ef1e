import ClusterProtocol
import Reactor
import Wire

/// A connection to another server: a replica's to its primary, or one of the cluster bus. Lives on one core.
///
/// A link is two buffers and a state. The loop fills `input` and sends `output`; the owner looks at them later in the
/// same turn, and bounds both.
package final class Link {
    package enum State: Equatable {
        case connecting
        case open
        /// `input` may still hold what arrived before.
        case closed(reason: String)
    }

    package var state = State.connecting
    /// Received bytes. The owner removes what it has used.
    package var input = ByteBuffer()
    package var receivedBytes = 0
    /// While set, a closed link keeps its socket, whose ID the owner still uses.
    package var keepsSocket = false
    /// For `SocketAddress`, while the link is open; -1 in a simulation.
    package var descriptor: Int32 = -1
    /// Set on a link of the cluster bus.
    package var busID: LinkID?

    // The loop's own.
    package var address: RemoteAddress?
    package var socket: SocketID?
    package var output = ByteBuffer()
    package var inFlight = ByteBuffer()
    package var wantsInput = true
    package var isReceiving = false
    package var isClosing = false
    package var isQueued = false

    package init() {}

    package var isClosed: Bool { if case .closed = state { true } else { false } }
    package var unsentBytes: Int { output.count + inFlight.count }
}
