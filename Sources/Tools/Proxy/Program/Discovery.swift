import ClusterAdmin
import Etcd
import Glibc
import Logging
import Reactor
import Synchronization

/// Keeps the slot map current. `pollNodes` and `watch` block, and each runs on a thread of its own.
final class Discovery: Sendable {
    private let context: ProxyContext
    private let log: Logger
    private let fromEtcd = Mutex<ClusterTopology?>(nil)

    init(_ context: ProxyContext, log: Logger) {
        self.context = context
        self.log = log
    }

    func watch(_ options: EtcdOptions) {
        let store = TopologyStore(options)
        var last: ClusterTopology?
        var problem: String?
        while !context.isStopping.load(ordering: .relaxed) {
            do {
                let topology = try store.next()
                if topology != last || problem != nil {
                    log.notice("etcd has epoch \(topology.epoch) with \(topology.nodes.count) nodes")
                    fromEtcd.withLock { $0 = topology }
                }
                (last, problem) = (topology, nil)
            } catch {
                warn(of: error, unless: &problem)
            }
            context.login.pause(millis: max(problem == nil ? 50 : 500, store.pauseMillis))
        }
    }

    /// The nodes are asked even when etcd is used, so that a failover is followed while etcd is down.
    /// Throws if the seed nodes cannot be read at the start.
    func pollNodes() throws {
        let options = context.options
        let client = AdminClient(context.login)
        let reader = TopologyReader(seeds: options.seeds, client: client)
        var known = options.seeds.isEmpty ? nil : try reader.read(notOlderThan: nil).topology
        var due = Instant.past
        var problem: String?
        while !context.isStopping.load(ordering: .relaxed) {
            if let offered = fromEtcd.withLock({ $0.take() }),
                known.map({ !offered.sharesNode(with: $0) || !offered.isOlder(than: $0) }) ?? true
            {
                known = offered
                reader.follow(offered)
                publish(offered, reader)
            }
            let isWanted = context.wantsRefresh.exchange(false, ordering: .relaxed)
            if var topology = known, isWanted || SystemClock.monotonic >= due {
                do {
                    // Even an older topology is taken if it is all that the reachable nodes have.
                    topology = try reader.read(notOlderThan: topology).topology
                    (known, problem) = (topology, nil)
                } catch {
                    warn(of: error, unless: &problem)
                }
                publish(topology, reader)
                due = SystemClock.monotonic.advanced(byMillis: options.etcd == nil ? 1000 : 5000)
            }
            usleep(100_000)
        }
    }

    private func publish(_ topology: ClusterTopology, _ reader: TopologyReader) {
        // A silent node can delay that check, so only the first map waits for it.
        let isFirst = context.mapVersion.load(ordering: .relaxed) == 0
        if isFirst { checkProtection(of: topology, reader) }
        defer { if !isFirst { checkProtection(of: topology, reader) } }
        let old = context.map.withLock { $0 }
        guard topology != old.topology || reader.refusedLogins != old.refusedLogins else { return }
        var map = SlotMap(topology)
        map.refusedLogins = reader.refusedLogins
        context.publish(map)
        log.notice("routing to \(map.primaries.count) primaries at epoch \(topology.epoch)")
    }

    private func checkProtection(of topology: ClusterTopology, _ reader: TopologyReader) {
        guard context.options.password == nil else { return }
        context.isUnprotected.store(reader.isProtectedModeOff(in: topology), ordering: .relaxed)
    }

    private func warn(of error: any Error, unless reported: inout String?) {
        let text = "\(error)"
        // The address in front changes as nodes and endpoints are tried in turn.
        let cause = String(text.split(separator: ":").last ?? "")
        if cause != reported { log.warning("cannot read the topology: \(text)") }
        reported = cause
    }
}
