import Glibc

/// What `LEASE.SET` keeps with a value.
///
///     bit 0                          44            60
///         | soft expiry, 0 for none  | load time   |      both in milliseconds
package struct Freshness: Equatable, Sendable {
    package let bits: UInt64

    package init(bits: UInt64) { self.bits = bits & (1 << 60 - 1) }

    /// Larger values count as the largest that fits: the year 2527, and 65.5 s.
    package init(softExpiry: Int64?, loadMillis: Int64) {
        let expiry = min(UInt64(clamping: softExpiry ?? 0), 1 << 44 - 1)
        bits = expiry | UInt64(UInt16(clamping: loadMillis)) << 44
    }

    package var softExpiry: Int64? { bits << 20 == 0 ? nil : Int64(bits & (1 << 44 - 1)) }
    package var loadMillis: Int64 { Int64(bits >> 44) }

    package func isStale(at now: Int64) -> Bool { now >= softExpiry ?? .max }

    /// XFetch: true with probability exp(-remaining / (beta * load time)). From Vattani, Chierichetti and Lowenstein,
    /// "Optimal Probabilistic Cache Stampede Prevention", VLDB 2015.
    package func refreshesEarly(at now: Int64, hardExpiry: Int64?, beta: Double, random: UInt64) -> Bool {
        guard let expiry = softExpiry ?? hardExpiry, loadMillis > 0, beta > 0 else { return false }
        let uniform = 1 - Double(random >> 11) * 0x1p-53
        return -Double(loadMillis) * beta * log(uniform) >= Double(expiry) - Double(now)
    }
}
