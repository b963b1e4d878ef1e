import CacheTables
import Commands
import Reactor
import Synchronization

/// A client's CLIENT TRACKING.
///
/// The nodes do the tracking. The client has a connection of its own to each node that it uses, with tracking on, and
/// the proxy passes the invalidations on. Whenever some may have been missed, it tells the client to drop everything.
final class Tracking {
    static let commands: [SubcommandID?] = [
        .clientTracking, .clientCaching, .clientGetRedir, .clientTrackingInfo,
    ]

    let options: TrackingOptions
    /// The next command, or transaction, follows CLIENT CACHING.
    var hasCachingChoice = false
    var isRedirectBroken = false
    /// CLIENT TRACKING ON has not been answered yet.
    var isStarting = false
    /// In broadcast mode: when to connect to the primaries that it has no connection to.
    var nextConnect = Instant.past
    var backoff = Backoff()

    init(_ options: TrackingOptions) { self.options = options }

    /// The proxy applies OPTIN and OPTOUT itself, by its choice of connection: a node's CLIENT CACHING and ASKING both
    /// apply to the next command only, so they cannot be combined.
    var coversNextCommand: Bool {
        switch options.mode {
        case .everyRead, .broadcast: true
        case .optIn: hasCachingChoice
        case .optOut: !hasCachingChoice
        }
    }

    /// What turns tracking on at a node.
    /// - Parameter redirect: The node's ID of the connection that gets the invalidations, if it is another.
    func command(redirect: Int64?) -> [[UInt8]] {
        var words = ["CLIENT", "TRACKING", "ON"]
        if let redirect { words += ["REDIRECT", String(redirect)] }
        if options.skipsOwnWrites { words.append("NOLOOP") }
        if options.mode == .broadcast { words.append("BCAST") }
        return words.map { Array($0.utf8) } + options.prefixes.flatMap { [Array("PREFIX".utf8), $0] }
    }
}
