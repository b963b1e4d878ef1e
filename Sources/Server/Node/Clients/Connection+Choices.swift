// What the transitions of a connection choose between. Each case is kept as a flag, so that a request tests all that could hinder it at once.
extension Connection {
    /// Where it has come from. That never changes.
    enum Origin {
        case mainPort, corePort, unixSocket, memcached, memcachedUnixSocket, script

        var flag: Flags {
            switch self {
            case .mainPort: []
            case .corePort: .corePort
            case .unixSocket: .unixSocket
            case .memcached: .memcached
            case .memcachedUnixSocket: [.memcached, .unixSocket]
            case .script: .scriptClient
            }
        }
    }

    /// It is in one of these at a time.
    enum TransactionPhase {
        case outside, queuing, executing

        var flag: Flags {
            switch self {
            case .outside: []
            case .queuing: .inTransaction
            case .executing: .executing
            }
        }
    }

    /// What its replies can wait for before they are sent. Several may apply.
    package enum ReplyHold {
        case log, replicas, missedKeys, snapshot

        var flag: Flags {
            switch self {
            case .log: .held
            case .replicas: .awaitsReplicas
            case .missedKeys: .hasWaitingReads
            case .snapshot: .awaitsSnapshot
            }
        }
    }

    /// What a client says about itself. Each is independent of the others and of its state.
    package enum Option {
        case noEvict, noTouch, importSource, readOnly, asking, followsRedirects, tracking, marksScriptErrors,
            shared, takesMissReports, sendsCopies, regionLink

        var flag: Flags {
            switch self {
            case .noEvict: .noEvict
            case .noTouch: .noTouch
            case .importSource: .importSource
            case .readOnly: .readOnly
            case .asking: .asking
            case .followsRedirects: .followsRedirects
            case .tracking: .tracking
            case .marksScriptErrors: .marksScriptErrors
            case .shared: .shared
            case .takesMissReports: .takesMissReports
            case .sendsCopies: .sendsCopies
            case .regionLink: .regionLink
            }
        }
    }

    package enum ReplyMode { case on, off, skip }
}
