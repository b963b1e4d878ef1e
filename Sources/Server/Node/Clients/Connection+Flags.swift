extension Connection {
    /// States that are on or off.
    @usableFromInline @frozen package struct Flags: OptionSet {
        /// Gives each flag its bit.
        enum Bit: UInt64, CaseIterable {
            case open, authenticated, closingAfterReply, closing, blocked, inFlushList, sending, replyOff
            case replySkipNext, replySkipThis, noEvict, noTouch, monitor, unixSocket, readOnly
            case peerClosed, corePort, receivePaused, throttled, counted, held, stepping, resuming
            case inTransaction, holdsMessages, executing
            case asking, restricted, staleUser, tls, tracking, followsRedirects
            case inReserve, primaryLink, replicaLink, awaitsReplicas, subscribed, hasStreak, mayMigrate
            case scriptClient, memcached, regionLink, awaitsWatch
            case hasWaitingReads, takesMissReports, receivesBulk, staysOnCore, marksScriptErrors, shared
            case dropsOutput, sendsCopies, importSource, awaitsSnapshot
            case holdsBudget, awaitsRoom, hasRoom, repeatsRead, hadLargeReply
        }

        @usableFromInline package let rawValue: UInt64

        @inlinable package init(rawValue: UInt64) { self.rawValue = rawValue }

        /// This place of the table is in use.
        package static var open: Self { Self(.open) }
        /// Has given the password, or needs none.
        package static var authenticated: Self { Self(.authenticated) }
        /// Answers what is queued, then closes; nothing more is executed.
        static var closingAfterReply: Self { Self(.closingAfterReply) }
        /// The ring is closing it; nothing more is sent.
        package static var closing: Self { Self(.closing) }
        /// It has a `WaitReason`: later requests wait in `queryBuffer`.
        package static var blocked: Self { Self(.blocked) }
        /// Stands in the core's flush list.
        static var inFlushList: Self { Self(.inFlushList) }
        /// One send is in flight.
        static var sending: Self { Self(.sending) }
        /// CLIENT REPLY OFF.
        package static var replyOff: Self { Self(.replyOff) }
        /// CLIENT REPLY SKIP was said: has no reply itself, and then the next command has none.
        package static var replySkipNext: Self { Self(.replySkipNext) }
        package static var replySkipThis: Self { Self(.replySkipThis) }
        /// The reply of the command under way is dropped.
        static let silenced: Flags = [.replyOff, .replySkipThis, .replySkipNext]
        /// Whether the current command's reply is dropped. CLIENT REPLY SKIP in a transaction means the command after EXEC.
        var silencesReply: Bool { contains(anyOf: contains(.executing) ? .replyOff : .silenced) }
        package static var noEvict: Self { Self(.noEvict) }
        package static var noTouch: Self { Self(.noTouch) }
        /// CLIENT IMPORT-SOURCE ON.
        package static var importSource: Self { Self(.importSource) }
        package static var monitor: Self { Self(.monitor) }
        /// Came over the Unix socket.
        static var unixSocket: Self { Self(.unixSocket) }
        /// READONLY was said (cluster clients).
        package static var readOnly: Self { Self(.readOnly) }
        /// CLIENT CAPA redirect.
        package static var followsRedirects: Self { Self(.followsRedirects) }
        /// Came to `memcached-port`.
        package static var memcached: Self { Self(.memcached) }
        /// The previous command was ASKING.
        package static var asking: Self { Self(.asking) }
        /// The peer has closed its side; what it asked is still answered.
        static var peerClosed: Self { Self(.peerClosed) }
        /// Came to the port of this very core, not to the node's.
        package static var corePort: Self { Self(.corePort) }
        /// No further request may be executed, now or ever.
        static let refusing: Flags = [.blocked, .throttled, .resuming, .closingAfterReply, .closing]
        /// Not every request may be executed at once.
        static let hindering: Flags = [
            .blocked, .throttled, .resuming, .closingAfterReply, .closing, .inTransaction,
            .executing, .awaitsReplicas, .subscribed, .restricted, .awaitsWatch, .inReserve,
        ]
        /// `executePlain` takes the requests of a connection that is authenticated and has none of the others but `restricted`.
        @inline(__always) static var diverting: Flags {
            hindering.union([
                .authenticated, .monitor, .noTouch, .primaryLink, .tracking, .dropsOutput,
                .asking, .importSource,
            ])
        }
        /// Nobody will read its replies: they are dropped, while its commands still run.
        static var dropsOutput: Self { Self(.dropsOutput) }
        /// Further requests wait in `queryBuffer`, for whatever reason.
        static let waiting: Flags = [.blocked, .throttled, .resuming]
        /// Receiving is stopped because too much waits in `queryBuffer`.
        static var receivePaused: Self { Self(.receivePaused) }
        /// Its `queryBuffer` was received straight from the socket, so pausing and resuming cost nothing.
        static var receivesBulk: Self { Self(.receivesBulk) }
        /// It does not read what it asked for: later requests wait in `queryBuffer` until it does.
        static var throttled: Self { Self(.throttled) }
        /// Something is to be done as soon as the replies have left.
        static let waitingForSend: Flags = [
            .closingAfterReply, .peerClosed, .throttled, .hasWaitingReads, .holdsBudget,
        ]
        /// Counts as a client: neither refused nor on its way out.
        package static var counted: Self { Self(.counted) }
        /// It came to a full node, and `ClientReserve` judges its requests.
        static var inReserve: Self { Self(.inReserve) }
        /// Replies of it wait for the log to be on the disk.
        static var held: Self { Self(.held) }
        /// Its last command blocked it, so the next may too: what is parsed behind that would be parsed again.
        static var stepping: Self { Self(.stepping) }
        /// Goes on with what it has buffered, later in this turn or in the next: what comes meanwhile stands behind that.
        package static var resuming: Self { Self(.resuming) }
        /// MULTI was said: what follows is queued.
        static var inTransaction: Self { Self(.inTransaction) }
        /// `Clients.heldMessages` has some of its PUBLISH commands.
        static var holdsMessages: Self { Self(.holdsMessages) }
        /// The commands of its transaction are being executed: it holds all their keys.
        package static var executing: Self { Self(.executing) }
        /// Applies the primary's stream. Its socket is a `Link`'s, and no limit or refusal holds for it.
        package static var primaryLink: Self { Self(.primaryLink) }
        /// A replica: a `ReplicaFeed` sends on it.
        package static var replicaLink: Self { Self(.replicaLink) }
        package static let replicationLink: Flags = [.primaryLink, .replicaLink]
        /// Its replies wait for `sync-replicas` (`HeldWrites`).
        package static var awaitsReplicas: Self { Self(.awaitsReplicas) }
        /// Its replies wait for the snapshot after its flush.
        static var awaitsSnapshot: Self { Self(.awaitsSnapshot) }
        /// Has at least one pub/sub subscription.
        package static var subscribed: Self { Self(.subscribed) }
        /// `HELLO SHARED`: it carries the commands of many clients of a proxy.
        package static var shared: Self { Self(.shared) }
        /// It came through a TLS port. A script's client has this from its caller.
        package static var tls: Self { Self(.tls) }
        /// It has used RESTORE.PIECE in a cluster, as `coronet cluster restore` does first: all that it writes has fitted on a node before.
        static var sendsCopies: Self { Self(.sendsCopies) }
        /// Its user may not do everything, so each request is checked.
        package static var restricted: Self { Self(.restricted) }
        /// The users changed while its transaction was executing; it takes the change at the end.
        static var staleUser: Self { Self(.staleUser) }
        /// `CLIENT TRACKING` is on: `CoreCaching.trackers` has its options.
        static var tracking: Self { Self(.tracking) }
        /// `CoreCaching.readWaits` has reads of it, and its output is sent only as far as the first.
        static var hasWaitingReads: Self { Self(.hasWaitingReads) }
        /// `HELLO STAMPEDE`: a proxy, which does the waiting itself.
        package static var takesMissReports: Self { Self(.takesMissReports) }
        /// It has written to another core's key, and most of its requests since went there.
        static var hasStreak: Self { Self(.hasStreak) }
        /// `CorePlacement` is asked about it when it receives.
        static var mayMigrate: Self { Self(.mayMigrate) }
        /// A feature remembers it by its place on this core.
        package static var staysOnCore: Self { Self(.staysOnCore) }
        /// Has passed REGION HELLO.
        package static var regionLink: Self { Self(.regionLink) }
        /// Executes the commands of scripts. It has no socket.
        static var scriptClient: Self { Self(.scriptClient) }
        /// Has said `HELLO SCRIPTERRORS`.
        package static var marksScriptErrors: Self { Self(.marksScriptErrors) }
        /// Another core may not have begun a watch of it yet: later commands must not read elsewhere before it has.
        static var awaitsWatch: Self { Self(.awaitsWatch) }
        /// The `FlightBudget` counts it.
        static var holdsBudget: Self { Self(.holdsBudget) }
        /// It waits for room in that budget: for the rest of a request, which stays in its socket, or for a reply.
        static var awaitsRoom: Self { Self(.awaitsRoom) }
        /// Its next request has been granted that room.
        static var hasRoom: Self { Self(.hasRoom) }
        /// The room that it has or waits for is for the reply of a trial.
        static var repeatsRead: Self { Self(.repeatsRead) }
        /// Its output has been large while the budget had no room, and no trial has been small since.
        static var hadLargeReply: Self { Self(.hadLargeReply) }
    }
}

extension Connection.Flags {
    @inline(__always)
    init(_ bit: Bit) { self.init(rawValue: 1 &<< bit.rawValue) }

    /// Whether at least one of `others` is there.
    @inlinable @inline(__always)
    package func contains(anyOf others: Self) -> Bool { !isDisjoint(with: others) }
}
