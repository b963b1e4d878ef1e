import ClusterProtocol
import Configuration
import Reactor

/// The settings that Cluster reads, parsed. Each core has its own copy, so no command takes the lock of the configuration.
package struct ClusterSettings: Sendable {
    /// Unsent bytes per link when `cluster-link-sendbuf-limit` is 0.
    private static let defaultLinkBytesMax = 1 << 30

    /// `cluster-announce-ip`
    var announcedAddress = ""
    var linkBytesMax = defaultLinkBytesMax
    var usesTLS = false
    var keepsAOF = false
    /// The AOF is on, with `appendfsync always`.
    var syncsEveryWrite = false
    private var allowsPlainCorePorts = true
    private var options = ClusterOptions()

    package init() {}

    package init(_ settings: Settings) {
        announcedAddress = settings.announcedAddress
        if settings.cluster.linkBytesMax > 0 { linkBytesMax = Int(clamping: settings.cluster.linkBytesMax) }
        (usesTLS, allowsPlainCorePorts) = (settings.tls.coversCluster, settings.tls.allowsPlainCorePorts)
        (keepsAOF, syncsEveryWrite) = (settings.log.isOn, settings.log.isOn && settings.log.policy == .always)
        options = ClusterOptions(settings)
    }

    /// The machine's options, completed with what is known only once the node has started.
    func options(coreCount: Int, firstCorePort: UInt16) -> ClusterOptions {
        var options = options
        let plainBase = allowsPlainCorePorts ? firstCorePort : 0
        if usesTLS {
            options.layout.otherCorePortBase = plainBase
        } else {
            options.layout.corePortBase = plainBase
        }
        options.layout.coreCount = coreCount
        return options
    }
}

extension ClusterOptions {
    fileprivate init(_ settings: Settings) {
        self.init()
        let cluster = settings.cluster
        // Outgoing connections may come from another address than the only one that this node listens on.
        if settings.bind.count == 1, let host = settings.bind.first?.host, RemoteAddress.isNumeric(host),
            host != "0.0.0.0", host != "::"
        {
            address.ip = host
        }
        if MemberAddress.isValid(ip: settings.announcedAddress), !settings.announcedAddress.isEmpty {
            address.ip = settings.announcedAddress
        }
        let tls = settings.tls
        var plain = (port: settings.port, coreBase: UInt16(0))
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
        savedWritesTimeout = cluster.savedWritesMillis
        replicationPingPeriod = cluster.replicationPingSeconds * 1000
        neverFailsOver = cluster.neverFailsOver
        migrationBarrier = cluster.migrationBarrier
        allowsReplicaMigration = cluster.allowsReplicaMigration
        requiresFullCoverage = cluster.requiresFullCoverage
        allowsReadsWhenDown = cluster.allowsReadsWhenDown
    }
}
