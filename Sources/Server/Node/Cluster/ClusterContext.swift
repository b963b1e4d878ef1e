import ClusterProtocol
import Configuration
import Glibc
import Reactor
import Service
import Synchronization

/// What the cores of a cluster node share.
final class ClusterContext: Sendable {
    /// What core 0 has last published for routing.
    struct Routes: Sendable {
        var table = RoutingTable()
        /// Requests that would be served in these slots wait: a promotion or the deletion of old keys is in progress.
        var waiting = SlotSet.empty
        /// Slots whose keys are being imported or deleted.
        var hidden = SlotSet.empty
        /// The client ID of the source of a slot migration. Its writes are not redirected.
        var importClient: UInt64?
        var version = 0
        /// Nothing is served after this time unless core 0 extends it.
        var leaseEnd = Instant(nanoseconds: .max)
    }

    struct Failure: Error {
        let message: String
    }

    /// Far more than the largest cluster needs.
    private static let fileBytesMax = 16 << 20

    /// Absolute, because `dir` can change.
    let path: String
    /// nodes.conf as found or created at the start. It parses.
    let initialText: String
    let stripeWidth: Int
    /// Makes a simulated node repeatable.
    let seed: UInt64?
    let routes = Mutex(Routes())
    /// This node's ID, as last published.
    let nodeID = Mutex("")
    /// Bus connections and the bytes of their buffers, for INFO; as of the last tick.
    let linkCount = Atomic<Int>(0)
    let linkBytes = Atomic<Int>(0)
    /// nodes.conf cannot be saved, and no more messages may wait for it (`HeldMessages`).
    let refusesMessages = Atomic<Bool>(false)

    /// Reads nodes.conf, or creates it with a new node ID.
    init(_ settings: Settings, disk: any Disk, seed: UInt64? = nil) throws(Failure) {
        let path = absolutePath(settings.cluster.fileName)
        var text = try Self.read(path, disk)
        if text.isEmpty {
            var random = Self.generator(seed: seed.map { ~$0 })
            text = NodesFile(newNode: NodeID(using: &random)).text
        }
        do throws(NodesFile.Failure) {
            _ = try NodesFile(parsing: text)
        } catch {
            throw Failure(
                message:
                    "\(path): line \(error.line): \(error.reason). Repair the file, or move it away to start as a new node"
            )
        }
        if let error = disk.replaceFile(path, with: text) {
            throw Failure(message: "cannot write \(path): \(error)")
        }
        (self.path, initialText, stripeWidth, self.seed) = (path, text, settings.cluster.stripeWidth, seed)
    }

    /// For the node of this process; nil outside cluster mode.
    static func open(_ settings: Settings) throws(Failure) -> ClusterContext? {
        guard settings.cluster.isOn else { return nil }
        // The lock is on a file of its own, since nodes.conf is replaced at every save. It is held until the process ends.
        let path = absolutePath(settings.cluster.fileName)
        let descriptor = unsafe Glibc.open(path + ".lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        guard descriptor >= 0, flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            throw Failure(
                message: code == EWOULDBLOCK
                    ? "\(path) is in use by another node; give each node its own dir or cluster-config-file"
                    : "cannot lock \(path).lock: \(errorName(code))")
        }
        return try ClusterContext(settings, disk: SystemDisk())
    }

    static func generator(seed: UInt64?) -> any RandomNumberGenerator {
        if let seed { SimulatedRandom(seed: seed) } else { SystemRandomNumberGenerator() }
    }

    private static func read(_ path: String, _ disk: any Disk) throws(Failure) -> String {
        do throws(DiskError) {
            let size = try disk.size(path)
            guard size <= fileBytesMax else { throw DiskError(errno: EFBIG) }
            return size == 0 ? "" : String(decoding: try disk.read(path, from: 0, count: size), as: UTF8.self)
        } catch {
            guard error == .notFound else { throw Failure(message: "cannot read \(path): \(error)") }
            return ""
        }
    }
}

extension ClusterOptions {
    init(_ settings: Settings, of node: NodeContext) {
        self.init()
        let cluster = settings.cluster
        // Outgoing connections may come from another address than the only one that this node listens on.
        if settings.bind.count == 1, let host = settings.bind.first?.host, RemoteAddress.isNumeric(host),
            host != "0.0.0.0", host != "::"
        {
            address.ip = host
        }
        if !MemberAddress.isValid(ip: settings.announcedAddress) {
            node.logger.warning(
                "cluster-announce-ip is ignored: it is not an address of at most 45 characters")
        } else if !settings.announcedAddress.isEmpty {
            address.ip = settings.announcedAddress
        }
        let tls = settings.tls
        var plain = (port: settings.port, coreBase: tls.allowsPlainCorePorts ? node.corePorts.first ?? 0 : 0)
        var secure = (port: tls.port, coreBase: tls.corePortBase)
        if cluster.announcedPort != 0 {
            // As in Redis 7.0, it stands for the TLS port if that is the only one.
            let isForTLS = settings.port == 0 && tls.announcedPort == 0
            if isForTLS { secure.port = cluster.announcedPort } else { plain.port = cluster.announcedPort }
        }
        if tls.announcedPort != 0 { secure.port = tls.announcedPort }
        (address.port, layout.corePortBase) = tls.coversCluster ? secure : plain
        (otherPort, layout.otherCorePortBase) = tls.coversCluster ? plain : secure
        replicatesOnOtherPort = tls.coversReplication != tls.coversCluster
        address.busPort = cluster.announcedBusPort != 0 ? cluster.announcedBusPort : cluster.busPort ?? 0
        hostname = cluster.hostname
        layout.coreCount = node.coreCount
        layout.stripeWidth = cluster.stripeWidth
        layout.weight = cluster.weight
        layout.metricsPort = settings.monitoring.metricsPort
        layout.zone = String(decoding: cluster.zone.utf8.prefix(255), as: UTF8.self)
        endpointType = EndpointType(rawValue: cluster.endpointType) ?? .ip
        // At least two ticks, and small enough to be multiplied.
        nodeTimeout = min(max(cluster.nodeTimeoutMillis, 2 * ClusterMachine.tickMillis), 1 << 36)
        manualFailoverTimeout = cluster.manualFailoverMillis
        banTime = cluster.banSeconds * 1000
        replicaValidityFactor = cluster.replicaValidityFactor
        replicationPingPeriod = cluster.replicationPingSeconds * 1000
        neverFailsOver = cluster.neverFailsOver
        migrationBarrier = cluster.migrationBarrier
        allowsReplicaMigration = cluster.allowsReplicaMigration
        requiresFullCoverage = cluster.requiresFullCoverage
        allowsReadsWhenDown = cluster.allowsReadsWhenDown
    }
}
