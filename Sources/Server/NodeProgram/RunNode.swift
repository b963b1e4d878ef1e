import Admin
import Configuration
import CShims
import Glibc
import Hooks
import Logging
import Monitoring
import Node
import Reactor
import Service
import Wire

/// From settings to a running node, and back to an exit code. Main thread only.
package enum NodeProgram {
    /// Works in the folder of `dir` from now on: what has a relative path (the log, the snapshot) lies there. Why not, if
    /// it cannot.
    package static func enterFolder(_ store: inout SettingsStore) -> String? {
        let folder = Settings(store).folder
        return folder.isEmpty ? nil : ProcessReport.enterFolder(folder, of: &store)
    }

    /// Why no node with these settings can start on this machine: its cores' threads cannot be bound to their CPUs. Nil if they
    /// can, or need not be.
    package static func obstacle(to store: SettingsStore) -> String? {
        let settings = Settings(store)
        guard settings.cpuPinning, !settings.cpus.isEmpty else { return nil }
        let allowed = Affinity.pinnableCPUs()
        let missing = chosenCPUs(settings).filter { !allowed.contains($0) }.map(\.number)
        guard !missing.isEmpty else { return nil }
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
    ///   - user: whom a node that root has started becomes, once it has raised its limits and read its certificates.
    ///   - pidFile: gets the process ID once the listeners are open.
    package static func run(
        _ store: SettingsStore, sink: LogSink, user: String? = nil, pidFile: String? = nil
    )
        -> Int32
    {
        giveBackLargeBuffers()
        let logger = sink.logger()
        let cpus = chosenCPUs(Settings(store))
        if let obstacle = obstacle(to: store) {
            logger.critical("\(obstacle)")
            return 1
        }
        guard let store = limitClients(store, coreCount: cpus.count, logger) else { return 1 }
        let settings = settingsInCgroup(store, coreCount: cpus.count, logger)
        let placement = ThreadPlacement(
            coreCPUs: cpus, coresMayMove: letsCoresMove(store, settings), settings, logger)
        placement.placeWorkers()
        let certificates: TLSContexts
        do {
            certificates = try TLSContexts(store)
        } catch {
            logger.critical("\(store.complaint(about: error.directive, error.reason))")
            return 1
        }
        if let user, let problem = ProcessUser.become(user) {
            logger.critical("-u \(user): \(problem)")
            return 1
        }
        let listeners: NodeListeners
        do {
            guard let opened = try openListeners(settings, coreCount: cpus.count, sink) else { return 0 }
            listeners = opened
        } catch {
            logger.critical("\(store.complaint(about: error.directive, "\(error.cause)"))")
            return 1
        }
        for address in listeners.missing.sorted() { logger.warning("\(address)") }
        if let pidFile,
            case .failure(let refusal) = ConfigFiles.system.replace(pidFile, Array("\(getpid())\n".utf8))
        {
            logger.warning("cannot write the process ID to \(pidFile): \(refusal.text)")
        }
        let node: NodeHandle
        do {
            node = try NodeHandle(
                store, settings, coreCount: cpus.count, sink: sink, corePorts: listeners.corePorts,
                listeners: listeners.tcpListeners)
        } catch {
            logger.critical("\(error.message)")
            listeners.close()
            return 1
        }
        node.tls.start(
            certificates, cpus: placement.workerCPUs, logger: logger,
            listenerCount: listeners.tlsListenerCount,
            descriptorCount: settings.descriptorsNeeded(coreCount: cpus.count)
                + settings.reserveDescriptors(coreCount: cpus.count))
        let gate = StartGate(coreCount: cpus.count)
        let metrics: HTTPServer?
        do {
            metrics = try MetricsPort.open(node, settings, gate)
        } catch {
            logger.critical("\(error.message)")
            listeners.close()
            return 1
        }
        defer { metrics?.stop() }
        guard node.prepareStart(settings, gate) else {
            listeners.close()
            return 1
        }
        let threads = Self.start(node, settings, sink, listeners, cpus, gate, placement)
        if let failure = gate.open() {
            logger.critical("\(failure)")
            threads.joinAll()
            return 1
        }
        if let failure = gate.backend.failure {
            logger.warning("using epoll because \(failure.cause). To use io_uring: \(failure.remedy)")
        }
        for line in banner(settings, cpus, listeners, gate).lines { logger.notice("\(line)") }
        var notifier = ServiceNotifier(manager: ServiceManager(), node: node, logger: logger)
        notifier.beat()
        serve(node, gate, sink, logger, placement, &notifier)
        notifier.stopping()
        metrics?.stop()
        node.lockForShutdown()
        listeners.shut()
        node.stop()
        gate.wakeAll()
        threads.joinAll()
        node.removeUnfinishedSnapshot()
        listeners.close()
        notifier.close()
        logger.notice("stopped")
        return node.exitCode
    }

    /// Buffers of long values go back to the kernel when they are free. By itself the C library keeps those of each size that it has
    /// once seen freed in its heaps, one a thread, where nobody counts them.
    private static func giveBackLargeBuffers() {
        _ = mallopt(M_MMAP_THRESHOLD, Int32(ByteBuffer.mappedMin))
        _ = mallopt(M_TRIM_THRESHOLD, HeapTrimmer.freeEndBytesMax)
    }

    /// Handles signals until the node is to stop.
    private static func serve(
        _ node: NodeHandle, _ gate: StartGate, _ sink: LogSink, _ logger: Logger,
        _ placement: ThreadPlacement,
        _ notifier: inout ServiceNotifier
    ) {
        var (trimmer, certificatesReadAt) = (HeapTrimmer(), SystemClock.monotonic)
        while true {
            switch Signals.next(withinNanos: min(notifier.intervalNanos ?? .max, HeapTrimmer.intervalNanos)) {
            case .nothing:
                trimmer.trimIfDue { SystemClock.monotonic.nanoseconds }
                placement.review()
                let (seconds, now) = (node.certificateReloadSeconds, SystemClock.monotonic)
                if seconds > 0, now >= certificatesReadAt.advanced(byMillis: seconds * 1000) {
                    certificatesReadAt = now
                    node.reloadCertificates()
                }
            case .reopenLog:
                sink.reopen()
                node.reloadCertificates()
            case .stop(let isInterrupt):
                if isInterrupt, node.isSavingBeforeStop {
                    logger.warning("interrupted again: exiting without saving")
                    return node.exitWithFailure()
                }
                if isInterrupt ? node.settings.handsOverOnInterrupt : node.settings.handsOverOnTerminate {
                    handOver(node, sink, logger, &notifier)
                    if node.isStopping { return }
                }
                if node.ownsSlots,
                    isInterrupt ? node.settings.isSafeOnInterrupt : node.settings.isSafeOnTerminate
                {
                    logger.warning(
                        "shutdown requested, but not stopping: the signal is set to safe, and this node serves slots"
                    )
                    break
                }
                let saves = node.settings.savesBeforeStop(isInterrupt: isInterrupt)
                guard !saves, !node.isWritingFirstAOFBase else {
                    logger.notice("shutdown requested: saving data first")
                    node.saveAndStop(takesSnapshot: saves)
                    gate.wakeAll()
                    break
                }
                logger.notice("shutdown requested: finishing pending requests")
                return
            // Anybody may send that signal.
            case .coreEnded: if node.isStopping { return }
            }
            notifier.beat()
        }
    }

    private static func start(
        _ node: NodeHandle, _ settings: Settings, _ sink: LogSink, _ listeners: NodeListeners, _ cpus: [CPU],
        _ gate: StartGate, _ placement: ThreadPlacement
    ) -> CoreThreads {
        var threads = CoreThreads()
        let seed = (UInt64.random(in: 0 ... .max), UInt64.random(in: 0 ... .max))
        for (index, cpu) in cpus.enumerated() {
            let core = CoreThread(
                id: CoreID(index), cpu: cpu, placement: placement, node: node, settings: settings, sink: sink,
                listeners: listeners.listeners(of: CoreID(index)), hashSeed: seed, gate: gate)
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

    /// Each client needs a descriptor, and so do rings, logs and files: where the system does not allow so many, there are fewer
    /// clients. Nil if there could be none.
    private static func limitClients(
        _ store: SettingsStore, coreCount: Int, _ logger: Logger
    ) -> SettingsStore? {
        let settings = Settings(store)
        var (store, wanted) = (store, settings.descriptorsNeeded(coreCount: coreCount))
        let forReserve = settings.reserveDescriptors(coreCount: coreCount)
        let granted = ProcessReport.raiseDescriptorLimit(to: wanted + forReserve)
        guard granted < wanted + forReserve else { return store }
        // The reserve takes at most half of what is left for clients.
        if granted + UInt(settings.maxClients) >= wanted + 2 * forReserve {
            wanted += forReserve
        } else {
            logger.warning("the system allows only \(granted) open files: maxclients-reserve is 0 now")
            store.assume("maxclients-reserve", "0")
        }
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
        store.assume("maxclients", "\(granted - reserved)")
        return store
    }

    private static func banner(
        _ settings: Settings, _ cpus: [CPU], _ listeners: NodeListeners, _ gate: StartGate
    ) -> Banner {
        Banner(
            version: coronetVersion, kernel: gate.features?.kernel ?? "",
            ringFeatures: gate.features?.names ?? "",
            cores: cpus.map { ($0.number, $0.numaNode) }, machineBytes: MachineMemory.bytes,
            maxMemoryBytes: settings.maxMemoryBytes, hugePages: settings.hugePages,
            endpoints: listeners.endpoints,
            corePorts: listeners.corePorts, processID: getpid(),
            backend: gate.features?.backend.rawValue ?? "")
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
