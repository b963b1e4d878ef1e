import Bounds
import Hooks
import Links
import Reactor
import ReplicationProtocol
import Synchronization
import Wire

/// A replica's link to its primary, as far as all cores see it. Shared.
final class FlowLink: Sendable {
    /// Counters of one connection.
    final class Gauge: Sendable {
        /// Stream bytes in the frames that it has brought; -1 until it has joined.
        let receivedBytes = Atomic<Int>(-1)
        /// Those that are not applied yet.
        let heldBytes = Atomic<Int>(0)
    }

    let offer: FlowOffer
    let address: NodeAddress
    /// By flow number. Flow n belongs to core n modulo the core count.
    let gauges: [Gauge]
    /// Grows while a frame arrives in pieces, which may take longer than `repl-timeout`.
    let pieceCount = Atomic<Int>(0)

    /// Bytes of whole frames beyond which a connection stops receiving. The frame that the replica needs next is never
    /// held up by this: all earlier frames of its connection can be applied.
    static var heldBytesMax: Int { Bound.varied(1 << 20, atLeast: 128) }

    init(_ offer: FlowOffer, address: NodeAddress, coreCount: Int) {
        (self.offer, self.address) = (offer, address)
        gauges = (0..<offer.flowCount(replicaCores: coreCount)).map { _ in Gauge() }
    }

    /// By connection that has joined.
    var receivedBytes: [Int] { gauges.map { $0.receivedBytes.load(ordering: .relaxed) }.filter { $0 >= 0 } }
}

/// One connection of a replica's link. Lives on one core.
final class IncomingFlow {
    enum Stage {
        case waiting(until: Int64)
        case joining(Link, FlowHandshake, since: Int64)
        case joined(Link)
        case ended
    }

    let number: Int
    var stage = Stage.waiting(until: 0)
    var reader: FrameReader
    var bytesSeen = 0
    var attempts = 0
    var backoff = Backoff()
    var signOfLifeAt: Int64 = 0

    init(number: Int, core: CoreID, coreCount: Int) {
        self.number = number
        reader = FrameReader(flow: number, core: core.index, coreCount: coreCount)
    }
}

/// One core's share of a replica's link. Lives on that core.
final class IncomingFlows {
    let shared: FlowLink
    var flows: [IncomingFlow] = []
    /// The connection through which this core applies commands. It has the socket ID of the core's first flow.
    var applier: ClientID?
    /// That flow's link, unless it is the session's own.
    var applierLink: Link?
    /// The applier has work of a phase, and the first core waits to hear of its end.
    var isApplying = false
    /// Some connection has stopped receiving until more is applied.
    var isPaused = false

    init(_ shared: FlowLink) { self.shared = shared }
}

/// What a core tells the flow coordinator.
enum FlowReport: Sendable {
    /// The core has opened its applier.
    case hasApplier
    case frames([Frame])
    /// A connection has brought something that cannot be used.
    case failed(ReplicationError)
    /// A connection that had joined is closed.
    case lost(reason: String)
    /// The core has closed its connections and handed in all of their frames.
    case allClosed
    /// The core has executed its part of a phase.
    case applied(firstError: String?)
}

/// Puts frames in order and leads the cores through them. Lives on the first core.
final class FlowCoordinator {
    let shared: FlowLink
    var merger: FrameMerger
    /// The batch being applied.
    var batch: FrameMerger.Batch?
    var nextPhase = 0
    var coresApplying = 0
    var firstError: String?
    /// Until every core has an applier, all parallel phases are atomic, which needs only the first one's.
    var coresWithApplier = 1
    /// Nil while the link is open; then how many cores may still hand in frames.
    var coresClosing: Int?
    /// There may be more to do at once: a core has reported, or a batch has ended.
    var hasNews = false
    var progress: (offset: Int64, pieces: Int)

    /// Bytes of a batch per core. A core applies its share without a break.
    static var batchBytesPerCore: Int { Bound.varied(128 << 10, atLeast: 32) }

    init(_ shared: FlowLink, offset: Int64, database: Int) {
        self.shared = shared
        merger = FrameMerger(offset: offset, database: database)
        progress = (offset, 0)
    }
}
