import Cluster
import Reactor
import Wire

/// A connection to another server: a replica's to its primary, or one of the cluster bus. Lives on one core.
///
/// A link is two buffers and a state. The loop fills `input` and sends `output`; the owner looks at them later in the
/// same turn, and bounds both.
final class Link {
    enum State: Equatable {
        case connecting
        case open
        /// `input` may still hold what arrived before.
        case closed(reason: String)
    }

    var state = State.connecting
    /// Received bytes. The owner removes what it has used.
    var input = ByteBuffer()
    var receivedBytes = 0
    /// While set, a closed link keeps its socket, whose ID the owner still uses.
    var keepsSocket = false
    /// For `SocketAddress`, while the link is open; -1 in a simulation.
    var descriptor: Int32 = -1
    /// Set on a link of the cluster bus.
    var busID: LinkID?

    // The loop's own.
    var address: RemoteAddress?
    var socket: SocketID?
    var output = ByteBuffer()
    var inFlight = ByteBuffer()
    var wantsInput = true
    var isReceiving = false
    var isClosing = false
    var isQueued = false

    var isClosed: Bool { if case .closed = state { true } else { false } }
    var unsentBytes: Int { output.count + inFlight.count }
}

/// The links of one core. They share the ring's socket slots with client connections.
struct Links {
    var bySlot: [Link?] = []
    /// Links for which the ring has something to do at the end of the turn.
    var queued: [Link] = []
    /// Links whose host name is being looked up.
    var resolving: [ObjectIdentifier: Link] = [:]
    /// Grows whenever a link receives bytes or changes state: an owner that has seen this value has missed nothing.
    var eventCount: UInt64 = 0
    /// The bus links among those, until the bus has read them. It has too many links to look at each.
    var changedBusLinks: Set<LinkID> = []

    mutating func noteEvent(on link: Link) {
        eventCount += 1
        if let id = link.busID { changedBusLinks.insert(id) }
    }

    /// Queues bytes. They are sent once the link is open, and dropped if it is closed.
    mutating func send(_ bytes: RawSpan, on link: Link) {
        guard !link.isClosed else { return }
        link.output.append(bytes)
        queue(link)
    }

    /// Stops or resumes receiving, so that the peer's window fills instead of `input`.
    mutating func setReceiving(_ isWanted: Bool, on link: Link) {
        guard link.wantsInput != isWanted else { return }
        link.wantsInput = isWanted
        queue(link)
    }

    /// Closes a link and drops its unsent bytes. The first reason is kept.
    mutating func close(_ link: Link, reason: String) {
        guard !link.isClosed else { return }
        link.state = .closed(reason: reason)
        noteEvent(on: link)
        queue(link)
    }

    /// Makes a link of an accepted socket.
    mutating func adopt(_ socket: SocketID, descriptor: Int32) -> Link {
        let link = Link()
        (link.state, link.descriptor) = (.open, descriptor)
        register(link, as: socket)
        queue(link)
        return link
    }

    mutating func register(_ link: Link, as socket: SocketID) {
        while bySlot.count <= Int(socket.slot) { bySlot.append(nil) }
        bySlot[Int(socket.slot)] = link
        link.socket = socket
    }

    mutating func queue(_ link: Link) {
        guard !link.isQueued else { return }
        link.isQueued = true
        queued.append(link)
    }
}
