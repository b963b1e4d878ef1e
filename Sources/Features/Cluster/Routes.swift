import ClusterProtocol
import Reactor
import Synchronization

/// What core 0 has published for routing.
package struct Routes: Sendable {
    package var table = RoutingTable()
    /// Requests that would be served in these slots wait: a promotion or the deletion of old keys is in progress.
    package var waiting = SlotSet.empty
    /// Slots whose keys are being imported or deleted.
    var hidden = SlotSet.empty
    /// The client ID of the source of a slot migration. Its writes are not redirected.
    package var importClient: UInt64?
    /// This node's ID; empty until the first routes are published.
    package var nodeID = ""
    package var version = 0
    /// Nothing is served after this time unless core 0 extends it.
    package var leaseEnd = Instant(nanoseconds: .max)
}

/// One version of the routes, in a list that core 0 appends to. Each core holds the version that it routes by and walks forward
/// without a lock. A version is freed when the last core has left it.
///
///     core 2 ─▶ [v7] ─▶ [v8] ─▶ [v9] ◀─ cores 0 and 1
///
/// The lease is kept with its version, so that a lease granted under new routes never extends old ones.
final class PublishedRoutes: Sendable {
    let routes: Routes
    private let leaseEndNanos: Atomic<UInt64>
    private let next = AtomicLazyReference<PublishedRoutes>()

    init(_ routes: Routes) {
        self.routes = routes
        leaseEndNanos = Atomic(routes.leaseEnd.nanoseconds)
    }

    var leaseEnd: Instant { Instant(nanoseconds: leaseEndNanos.load(ordering: .acquiring)) }

    var latest: PublishedRoutes {
        var version = self
        while let later = version.next.load() { version = later }
        return version
    }

    /// On core 0, for the latest version.
    func setLeaseEnd(_ end: Instant) {
        if end != leaseEnd { leaseEndNanos.store(end.nanoseconds, ordering: .releasing) }
    }

    /// On core 0, for the latest version. Returns the new one.
    func append(_ routes: Routes) -> PublishedRoutes { next.storeIfNil(PublishedRoutes(routes)) }
}
