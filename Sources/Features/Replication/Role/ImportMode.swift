import Bounds
import Reactor

/// Valkey's `import-mode`: a primary that a tool fills from another server neither expires nor evicts keys, as if it were that server's
/// replica. Each core has its own copy.
package struct ImportMode: Sendable {
    /// The longest lease.
    package static var leaseMillisMax: Int64 { Bound.fixed(3_600_000, .promised) }

    /// By the directive.
    var isConfigured = false { didSet { isOn = isConfigured || leaseEnd != nil } }
    private var leaseEnd: Instant? { didSet { isOn = isConfigured || leaseEnd != nil } }
    package private(set) var isOn = false

    /// Keeps the mode on for so long from now; 0 ends a lease.
    package mutating func lease(millis: Int64, at instant: Instant) {
        leaseEnd = millis > 0 ? instant.advanced(byMillis: UInt64(millis)) : nil
    }

    /// Returns whether a lease has ended.
    package mutating func endLeaseIfDue(at instant: Instant) -> Bool {
        guard let end = leaseEnd, instant >= end else { return false }
        leaseEnd = nil
        return true
    }
}
