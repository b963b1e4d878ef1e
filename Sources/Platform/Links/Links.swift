// Links: the connections that a node opens itself, such as those to its primary, to the cluster bus and to the target of a slot move.
// Features fill and read their buffers; Node moves the bytes in the core's loop.

import ClusterProtocol
import Reactor
import Wire

/// The links of one core. They share the ring's socket slots with client connections.
package struct Links {
    package var bySlot: [Link?] = []
    /// Links for which the ring has something to do at the end of the turn.
    package var queued: [Link] = []
    /// Links whose host name is being looked up.
    private var resolving: [(link: Link, lookup: NameResolver.Lookup, security: (any ChannelSource)?)] = []
    private let resolver: NameResolver
    /// `bind-source-addr`
    private var source: (host: String, lookup: NameResolver.Lookup)?
    private let security: @Sendable () -> (any ChannelSource)?
    /// Grows whenever a link receives bytes or changes state: an owner that has seen this value has missed nothing.
    package var eventCount: UInt64 = 0
    /// The bus links among those, until the bus has read them. It has too many links to look at each.
    package var changedBusLinks: Set<LinkID> = []

    /// - Parameter security: gives the TLS context for a new link; nil while TLS is not configured.
    package init(
        resolver: NameResolver = NameResolver(),
        security: @escaping @Sendable () -> (any ChannelSource)? = { nil }
    ) {
        (self.resolver, self.security) = (resolver, security)
    }

    /// New links come from this address; from any if it is empty.
    package mutating func setSource(host: String) {
        guard host != source?.host else { return }
        source = host.isEmpty ? nil : (host, resolver.lookUp(host: host, port: 0))
    }

    /// Opens a link. A failure shows as its state in a later turn.
    package mutating func open(host: String, port: UInt16, usesTLS: Bool) -> Link {
        let link = Link()
        let security = usesTLS ? security() : nil
        if usesTLS, security == nil {
            close(link, reason: "TLS is not configured")
        } else {
            connect(link, once: resolver.lookUp(host: host, port: port), security)
        }
        return link
    }

    /// While this holds, the loop calls `finishLookups` once a millisecond.
    package private(set) var isResolving = false

    /// Goes on with the links whose host names have been looked up.
    package mutating func finishLookups() {
        let waiting = resolving
        (resolving, isResolving) = ([], false)
        for entry in waiting { connect(entry.link, once: entry.lookup, entry.security) }
    }

    private mutating func connect(
        _ link: Link, once lookup: NameResolver.Lookup, _ security: (any ChannelSource)?
    ) {
        let local = source?.lookup.outcome
        guard let outcome = lookup.outcome, source == nil || local != nil else {
            resolving.append((link, lookup, security))
            isResolving = true
            return
        }
        switch outcome {
        case .found(var address):
            (address.security, address.isNode) = (security, true)
            if case .found(let local) = local { address.connect(from: local) }
            link.address = address
            queue(link)
        case .failed(let reason): close(link, reason: reason)
        }
    }

    package mutating func noteEvent(on link: Link) {
        eventCount += 1
        if let id = link.busID { changedBusLinks.insert(id) }
    }

    /// Queues bytes. They are sent once the link is open, and dropped if it is closed.
    package mutating func send(_ bytes: RawSpan, on link: Link) {
        guard !link.isClosed else { return }
        link.output.append(bytes)
        queue(link)
    }

    /// Stops or resumes receiving, so that the peer's window fills instead of `input`.
    package mutating func setReceiving(_ isWanted: Bool, on link: Link) {
        guard link.wantsInput != isWanted else { return }
        link.wantsInput = isWanted
        queue(link)
    }

    /// Closes a link and drops its unsent bytes. The first reason is kept.
    package mutating func close(_ link: Link, reason: String) {
        guard !link.isClosed else { return }
        link.state = .closed(reason: reason)
        noteEvent(on: link)
        queue(link)
    }

    /// Makes a link of an accepted socket.
    package mutating func adopt(_ socket: SocketID, descriptor: Int32) -> Link {
        let link = Link()
        (link.state, link.descriptor) = (.open, descriptor)
        register(link, as: socket)
        queue(link)
        return link
    }

    package mutating func register(_ link: Link, as socket: SocketID) {
        while bySlot.count <= Int(socket.slot) { bySlot.append(nil) }
        bySlot[Int(socket.slot)] = link
        link.socket = socket
    }

    package mutating func queue(_ link: Link) {
        guard !link.isQueued else { return }
        link.isQueued = true
        queued.append(link)
    }
}
