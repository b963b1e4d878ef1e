import ClusterProtocol
import Configuration
import Hooks
import Reactor
import Synchronization
import Wire

/// One core's part of cluster mode.
struct ClusterState: ~Copyable {
    /// Where the request being dispatched runs, as `checkSlot` has decided.
    enum Target {
        /// It has no keys, or is exempt from routing.
        case ordinary
        case core(CoreID)
        /// The core first checks that the keys are there, because their slot is moving.
        case checkedCore(CoreID)
    }

    let isOn: Bool
    /// Nil outside cluster mode.
    let stripeWidth: Int?
    var target = Target.ordinary
    /// Bitmaps of the slots that are served without further checks: for everybody, and for reads after READONLY.
    var servedWords: [UInt64] = []
    var readableWords: [UInt64] = []
    var routes = ClusterContext.Routes()
    var keyJobs = SlotKeyJobs()
    /// The open connections that have sent CLUSTER SYNCSLOTS, by client ID.
    var importConnections: [UInt64: SocketID] = [:]
    /// On core 0 only.
    let bus: ClusterBus?

    init(core: CoreID, node: NodeContext) {
        isOn = node.cluster != nil
        stripeWidth = node.cluster?.stripeWidth
        bus = core == CoreState.director ? node.cluster.map { ClusterBus($0, node: node) } : nil
        (servedWords, readableWords) = (SlotSet.empty.words, SlotSet.empty.words)
    }
}

/// The cluster machine with its sockets and its file. Lives on core 0.
final class ClusterBus {
    /// Unsent bytes per link when `cluster-link-sendbuf-limit` is 0.
    private static let defaultLinkBytesMax = 1 << 30

    let context: ClusterContext
    let machine: ClusterMachine
    private(set) var linkBytesMax = 0
    var isStarting = false
    var nextTick = Instant.past
    /// The machine has had an event whose actions have not been taken.
    var hasEvents = false

    var links: [LinkID: Link] = [:]
    var connecting: Set<LinkID> = []
    var nextRefusalWarning = Instant.past

    /// Frames that wait for nodes.conf, oldest first, and their size. Bounded like a link.
    var heldFrames: [(link: LinkID, frame: [UInt8], version: Int)] = []
    var heldBytes = 0
    var heldMessages = HeldMessages()
    /// Replies that wait for it; at most one per client.
    var heldReplies: [(reply: PendingClusterReply, bytes: [UInt8], version: Int)] = []
    var savedVersion = 0
    var isSaving = false
    /// Set while saving fails.
    var nextSaveAttempt: Instant?

    /// The machine's `viewVersion` that the cores route by.
    var publishedVersion: Int?
    /// Counts role changes, so that the completion of an earlier one is ignored.
    var roleChanges = 0
    /// See `ReplicationStatus.hasSynced`.
    var hasSynced = false
    var isPromoting = false { didSet { publishedVersion = nil } }
    /// Slots whose keys are being deleted, and those that are next.
    var purging = SlotSet.empty { didSet { publishedVersion = nil } }
    var toPurge = SlotSet.empty { didSet { publishedVersion = nil } }
    var coresPurging = 0
    var sender: SlotSender?

    init(_ context: ClusterContext, node: NodeContext) {
        guard let file = try? NodesFile(parsing: context.initialText) else {
            preconditionFailure("nodes.conf was checked before the cores started")
        }
        self.context = context
        machine = ClusterMachine(
            file, options: ClusterOptions(), random: ClusterContext.generator(seed: context.seed))
        configure(from: node)
    }

    func reportLinks() {
        var bytes = heldBytes
        for link in links.values {
            bytes += link.input.capacity + link.output.capacity + link.inFlight.capacity
        }
        context.linkCount.store(links.count, ordering: .relaxed)
        context.linkBytes.store(bytes, ordering: .relaxed)
    }

    func configure(from node: NodeContext) {
        let settings = node.settings
        machine.options = ClusterOptions(settings, of: node)
        let limit = settings.cluster.linkBytesMax
        linkBytesMax = limit == 0 ? Self.defaultLinkBytesMax : Int(clamping: limit)
        hasEvents = true
    }
}
