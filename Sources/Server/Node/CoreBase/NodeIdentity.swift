import Keyspace
import Reactor

/// Who this node is; made once at start.
package struct NodeIdentity: Sendable {
    /// 40 hexadecimal digits, new at each start.
    package let runID: String
    /// 40 hexadecimal digits per core: the names of the endpoints in cluster replies.
    package let endpointIDs: [String]
    package let startedAt: UnixMillis

    /// A new identity for a node of so many cores.
    package static func new(coreCount: Int) -> NodeIdentity {
        NodeIdentity(
            runID: hexadecimal(),
            endpointIDs: (0..<coreCount).map { _ in hexadecimal() },
            startedAt: UnixMillis(rawValue: SystemClock.wallNanos / 1_000_000))
    }

    /// 40 random hexadecimal digits.
    private static func hexadecimal() -> String {
        var generator = SystemRandomNumberGenerator()
        return (0..<40).map { _ in String(Int.random(in: 0..<16, using: &generator), radix: 16) }.joined()
    }
}
