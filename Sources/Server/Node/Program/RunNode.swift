import CShims
import Hooks
import Service
import Configuration
import Glibc
import Keyspace
import Logging
import Monitoring
import Reactor
import Wire

/// From settings to a running node, and back to an exit code. Main thread only.
public enum NodeProgram {
    /// What the node calls itself.
    public static let version = "0.1.0"
    /// So long the cores wait for what the node starts from; what takes longer clients are told to wait for.
    private static let patienceMillis = 200

    /// Works in the folder of `dir` from now on: what has a relative path (the log, the snapshot) lies there. Why not, if
    /// it cannot.
    public static func enterFolder(_ store: inout SettingsStore) -> String? {
        let folder = Settings(store).folder
        return folder.isEmpty ? nil : ProcessReport.enterFolder(folder, of: &store)
    }

    /// Why no node with these settings can start on this machine: its cores' threads cannot be bound to their CPUs. Nil if they
    /// can, or need not be.
    public static func obstacle(to store: SettingsStore) -> String? {
        let settings = Settings(store)
        let allowed = Affinity.pinnableCPUs()
        let missing = chosenCPUs(settings).filter { !allowed.contains($0) }.map(\.number)
        guard settings.cpuPinning, !missing.isEmpty else { return nil }
        return store.complaint(
            about: "cpus",
            "this process may not run on \(CPUList.text(missing)), only on \(CPUList.text(allowed.map(\.number)))"
        )
    }

    /// Starts the node and returns when it has stopped: 0 after an orderly stop, 1 if it could not start or not write its data.
    ///
    /// - Parameters:
    ///   - store: the directives as given, for CONFIG.
    ///   - sink: where log lines go.
    public static func run(_ store: SettingsStore, sink: LogSink) -> Int32 {
        giveBackLargeBuffers()
        let logger = sink.logger()
        let cpus = chosenCPUs(Settings(store))
        if let obstacle = obstacle(to: store) {
            logger.critical("\(obstacle)")
            return 1
        }
        guard let store = limitClients(store, coreCount: cpus.count, logger) else { return 1 }
        let settings = settingsInCgroup(store, coreCount: cpus.count, logger)
        let certificates: TLSContexts
        do {
            certificates = try TLSContexts(store)
        } catch {
            logger.critical("\(store.complaint(about: error.directive, error.reason))")
            return 1
        }
        let doors: Doors
        do {
            guard let opened = try openListeners(settings, coreCount: cpus.count, sink) else { return 0 }
            doors = opened
        } catch {
            logger.critical("\(store.complaint(about: error.directive, "\(error.cause)"))")
            return 1
        }
        for address in doors.missing.sorted() { logger.warning("\(address)") }
        let cluster: ClusterContext?
        do {
            cluster = try ClusterContext.open(settings)
        } catch {
            logger.critical("\(error.message)")
            doors.close()
            return 1
        }
        let region: RegionContext?
        do {
            region = try RegionContext.open(settings)
        } catch {
            logger.critical("\(error.message)")
            doors.close()
            return 1
        }
        let node = NodeContext(
            coreCount: cpus.count, identity: .new(coreCount: cpus.count), store: store,
            sink: sink, corePorts: doors.corePorts, listeners: doors.tcpListeners, cluster: cluster,
            region: region)
        node.tls.start(
            certificates, cpus: workerCPUs(beside: cpus), logger: logger,
            listenerCount: doors.tlsListenerCount,
            descriptorCount: settings.descriptorsNeeded(coreCount: cpus.count))
        let gate = StartGate(coreCount: cpus.count)
        let metrics: HTTPServer?
        do {
            metrics = try MetricsPort.open(node, settings, gate)
        } catch {
            logger.critical("\(error.message)")
            doors.close()
            return 1
        }
        defer { metrics?.stop() }
        let preparation = StartPreparation(node, settings, gate)
        do throws(PinnedThread.Failure) {
            try node.diskThread.begin()
            if node.cluster != nil { try node.nodesFileThread.begin(name: "nodes-file") }
            try node.resolver.begin()
            try preparation.begin()
        } catch {
            logger.critical("\(error.description)")
            doors.close()
            return 1
        }
        if preparation.isRefused(withinMillis: patienceMillis) {
            doors.close()
            return 1
        }
        let threads = Self.start(node, settings, doors, cpus, gate)
        if let failure = gate.open() {
            logger.critical("\(failure)")
            threads.joinAll()
            return 1
        }
        if let failure = gate.backend.failure {
            logger.warning("using epoll because \(failure.cause). To use io_uring: \(failure.remedy)")
        }
        for line in banner(settings, cpus, doors, gate).lines { logger.notice("\(line)") }
        var voice = ServiceVoice(manager: ServiceManager(), node: node, logger: logger)
        voice.beat()
        serve(node, gate, sink, logger, &voice)
        voice.stopping()
        metrics?.stop()
        node.lockForShutdown()
        doors.shut()
        stop(node, gate)
        threads.joinAll()
        // A snapshot that was under way is not finished any more.
        if let path = node.persistence.temporaryPath.withLock({ $0 }) { try? SystemDisk().remove(path) }
        doors.close()
        voice.close()
        logger.notice("stopped")
        return node.exitCode.load(ordering: .acquiring)
    }

    /// Buffers of long values go back to the kernel when they are free. By itself the C library keeps those of each size that it has
    /// once seen freed in its heaps, one a thread, where nobody counts them.
    private static func giveBackLargeBuffers() {
        _ = mallopt(M_MMAP_THRESHOLD, Int32(ByteBuffer.mappedMin))
        _ = mallopt(M_TRIM_THRESHOLD, 8 << 20)
    }

    /// Sits until somebody wants the node to stop.
    private static func serve(
        _ node: NodeContext, _ gate: StartGate, _ sink: LogSink, _ logger: Logger,
        _ voice: inout ServiceVoice
    ) {
        while true {
            switch Signals.next(withinNanos: voice.intervalNanos) {
            case .nothing: break
            case .reopenLog:
                sink.reopen()
                node.reloadCertificates()
            case .stop(let isInterrupt):
                if isInterrupt, node.persistence.isAskedToStop.load(ordering: .relaxed) {
                    logger.warning("interrupted again: exiting without saving")
                    return node.exitCode.store(1, ordering: .releasing)
                }
                let saves = node.settings.savesBeforeStop(isInterrupt: isInterrupt)
                guard !saves, !node.isBeginningLog else {
                    logger.notice("shutdown requested: saving data first")
                    node.refuseClients()
                    node.persistence.savesBeforeStop.store(saves, ordering: .relaxed)
                    node.persistence.isAskedToStop.store(true, ordering: .sequentiallyConsistent)
                    gate.wakeAll()
                    break
                }
                logger.notice("shutdown requested: finishing pending requests")
                return
            // Anybody may send that signal.
            case .coreEnded: if node.isStopping.load(ordering: .sequentiallyConsistent) { return }
            }
            voice.beat()
        }
    }

    /// Tells every core.
    private static func stop(_ node: NodeContext, _ gate: StartGate) {
        node.isStopping.store(true, ordering: .sequentiallyConsistent)
        gate.wakeAll()
    }

    private static func start(
        _ node: NodeContext, _ settings: Settings, _ doors: Doors, _ cpus: [CPU], _ gate: StartGate
    ) -> CoreThreads {
        var threads = CoreThreads()
        let seed = (UInt64.random(in: 0 ... .max), UInt64.random(in: 0 ... .max))
        let workerCPUs = workerCPUs(beside: cpus)
        for (index, cpu) in cpus.enumerated() {
            let core = CoreThread(
                id: CoreID(index), cpu: cpu, workerCPUs: workerCPUs, node: node, settings: settings,
                listeners: doors.listeners(of: CoreID(index)), hashSeed: seed, gate: gate)
            do throws(PinnedThread.Failure) {
                threads.append(
                    try PinnedThread(name: "core-\(index)") {
                        core.run()
                    })
            } catch {
                gate.report(CoreID(index), .failed(error.description))
            }
        }
        return threads
    }

    /// Those that no core has; where there are none, any: one of them may be idle.
    private static func workerCPUs(beside cpus: [CPU]) -> [CPU] {
        let allowed = Affinity.allowedCPUs()
        let others = allowed.filter { !cpus.contains($0) }
        return others.isEmpty ? allowed : others
    }

    /// Each client needs a descriptor, and so do rings, logs and files: where the system does not allow so many, there are fewer
    /// clients. Nil if there could be none.
    private static func limitClients(
        _ store: SettingsStore, coreCount: Int, _ logger: Logger
    ) -> SettingsStore? {
        let settings = Settings(store)
        let wanted = settings.descriptorsNeeded(coreCount: coreCount)
        let granted = ProcessReport.raiseDescriptorLimit(to: wanted)
        guard granted < wanted else { return store }
        let reserved = wanted - UInt(settings.maxClients)
        let need =
            "maxclients \(settings.maxClients) needs \(wanted) open files; the system allows \(granted)"
        guard granted > reserved else {
            logger.critical("\(need), and \(reserved) are needed without any client: see ulimit -n")
            return nil
        }
        logger.warning(
            "\(need): maxclients is \(granted - reserved) now; raise the limit (ulimit -n, LimitNOFILE=) to allow more"
        )
        var store = store
        store.assume("maxclients", "\(granted - reserved)")
        return store
    }

    private static func banner(
        _ settings: Settings, _ cpus: [CPU], _ doors: Doors, _ gate: StartGate
    ) -> Banner {
        Banner(
            version: version, kernel: gate.features?.kernel ?? "",
            ringFeatures: gate.features?.names ?? "",
            cores: cpus.map { ($0.number, $0.numaNode) }, machineBytes: MachineMemory.bytes,
            maxMemoryBytes: settings.maxMemoryBytes, hugePages: settings.hugePages,
            endpoints: doors.endpoints,
            corePorts: doors.corePorts, processID: getpid(), backend: gate.features?.backend.rawValue ?? "")
    }
}

/// The threads of the cores.
struct CoreThreads: ~Copyable {
    private var threads: [Joinable] = []

    /// A thread that waits to be joined; arrays hold no move-only values.
    private final class Joinable {
        var thread: PinnedThread?
        init(_ thread: consuming PinnedThread) { self.thread = consume thread }
    }

    mutating func append(_ thread: consuming PinnedThread) { threads.append(Joinable(thread)) }

    func joinAll() {
        for joinable in threads {
            if let thread = joinable.thread.take() { thread.join() }
        }
    }
}
