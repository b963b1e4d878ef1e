import ClusterAdmin
import Wire

/// Invalidations that a node has missed in this session. The others go on, and no marker is written any more. When the node
/// accepts the probe, the session ends, and the next one replays or sweeps as after any other error.
struct Gap: Equatable {
    enum Kind {
        /// The node is down or refuses writes, and is sent nothing more.
        case node
        /// The cache's user may not touch some names.
        case names
        /// The node cannot pass tags on to the rest of its cluster.
        case tagSpread
    }

    let kind: Kind
    let node: NodeAddress
    let reason: String
    /// A command that is safe to repeat.
    let probe: [[UInt8]]

    /// May block for seconds, so it does not run on the follower's thread.
    func hasClosed(_ client: AdminClient, database: Int) -> Bool {
        do {
            if database != 0 { try client.run(["SELECT", String(database)], on: node) }
            guard case .error(let text)? = try client.pipeline([probe], on: node).first else { return true }
            return ["REPLTIMEOUT", "MOVED ", "ASK "].contains { text.starts(with: $0.utf8) }
        } catch {
            return false
        }
    }
}
