import Access
import CacheTables
import Hooks
import Reactor
import Wire

extension ClientAddress {
    package init(_ client: ClientID, on core: CoreID) {
        self.init(core: core.index, connection: UInt64(client.generation) << 32 | UInt64(client.slot))
    }

    /// The client's ID on its own core.
    package var clientID: ClientID {
        ClientID(slot: UInt32(truncatingIfNeeded: connection), generation: UInt32(connection >> 32))
    }
}

extension SocketID: FlatMapKey {
    @inlinable package var mapHash: UInt64 { UInt64(generation) << 32 | UInt64(slot) }
}

/// The key names that a client may learn.
package enum KeyVisibility: Sendable {
    case noKeys
    case allKeys
    case readable(by: User)

    package var revealsAll: Bool {
        switch self {
        case .noKeys: false
        case .allKeys: true
        case .readable(let user): user.mayReadAllKeys
        }
    }

    package func reveals(_ hot: HotKey) -> Bool {
        let key = hot.key
        return reveals(key.span.raw, in: hot.database)
    }

    package func reveals(_ key: RawSpan, in database: Int) -> Bool {
        switch self {
        case .noKeys: false
        case .allKeys: true
        case .readable(let user): user.mayRead(key: key, in: database)
        }
    }

    /// Whether the client may learn a string's value too.
    package func revealsValue(of key: RawSpan, in database: Int) -> Bool {
        switch self {
        case .noKeys: false
        case .allKeys: true
        case .readable(let user): user.mayGet(key, in: database)
        }
    }
}

/// What decides whether, and where among its replies, a client is sent invalidations. Valid for the moment.
package struct Recipient {
    package var version: RESPVersion
    package var outputBytes: Int
    package var isSubscribed = false
    /// Its connection is being closed.
    package var isLeaving = false
    /// Nothing may be written to it: EXEC is running, or its replies wait for replicas.
    package var isBusy = false
    package var isBlocked = false
    /// A command of it has not been answered yet.
    package var awaitsReplies = false
    /// That command may wait without end.
    package var mayWaitForEver = false

    package init(version: RESPVersion, outputBytes: Int = 0) {
        (self.version, self.outputBytes) = (version, outputBytes)
    }

    /// A client that does not read is told of a broken redirect once.
    package func wantsBrokenRedirect(isRepeated: Bool) -> Bool {
        version == .v3 && !(isRepeated && isCongested)
    }

    /// Invalidations for a client that does not read are held, where their size is limited.
    var isCongested: Bool { outputBytes > 2 * Invalidation.bytesMax }
}
