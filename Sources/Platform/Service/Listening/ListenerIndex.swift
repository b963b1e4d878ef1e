import Reactor

/// The kind of listener through which a connection came.
package struct ListenerIndex: Hashable, Sendable {
    package let rawValue: Int

    private init(rawValue: Int) { self.rawValue = rawValue }

    /// The kind of a listener, from the number it was given. Each kind has one listener per address.
    package init(listener: Int) {
        let listener = listener % Self.firstTLS
        let kind = listener % Self.kindCount
        rawValue = kind == Self.unix.rawValue ? min(listener, Self.bus.rawValue) : kind
    }

    package static let kindCount = 4

    /// A TLS listener has the number of a plain one plus this.
    package static let firstTLS = Listeners.limit / 2

    package static func isTLS(_ listener: Int) -> Bool { listener >= firstTLS }

    /// The number of this kind's listener for the `address`-th address.
    package func listener(address: Int) -> Int { address * Self.kindCount + rawValue }

    package var isUnix: Bool { self == .unix || self == .memcachedUnix }
    package var isMemcached: Bool { self == .memcached || self == .memcachedUnix }

    /// The node's port, open on every core.
    package static let main = ListenerIndex(rawValue: 0)
    /// The core's own port (`core-ports yes`).
    package static let corePort = ListenerIndex(rawValue: 1)
    /// The Unix socket.
    package static let unix = ListenerIndex(rawValue: 2)
    /// `memcached-unixsocket`. It and the bus have the numbers that the Unix socket, with its single address, leaves unused.
    package static let memcachedUnix = ListenerIndex(rawValue: 6)
    /// The cluster bus.
    package static let bus = ListenerIndex(rawValue: 10)
    /// `memcached-port`, open on every core.
    package static let memcached = ListenerIndex(rawValue: 3)
}
