import Admin
import Bounds
import Cluster
import Configuration
import Hooks
import Logging
import Persistence
import Reactor
import Regions
import Service

/// A node as the program around it sees it: how to start it, watch it and stop it. Shared by all threads.
package struct NodeHandle: Sendable {
    package struct Failure: Error { package let message: String }

    /// How long the start waits for the data files to be examined. After that the cores start, and reply LOADING.
    private static var preparationMillisMax: Int { Bound.fixed(200, .notSimulated) }

    let context: NodeContext

    /// Makes what the cores share. Reads the files that hold the node's place in a cluster and its region's role.
    package init(
        _ store: SettingsStore, _ settings: Settings, coreCount: Int, sink: LogSink, corePorts: [UInt16],
        listeners: [Int32]
    ) throws(Failure) {
        let cluster: ClusterContext?
        do { cluster = try ClusterContext.open(settings) } catch { throw Failure(message: error.message) }
        let region: RegionContext?
        do { region = try RegionContext.open(settings) } catch { throw Failure(message: error.message) }
        context = NodeContext(
            coreCount: coreCount, identity: .new(coreCount: coreCount), store: store, sink: sink,
            corePorts: corePorts, listeners: listeners, cluster: cluster, region: region,
            containerBytes: Int(clamping: ControlGroups.current.memoryBytes ?? .max))
    }

    /// Why `init` would fail, apart from writing nodes.conf. Changes no file.
    package static func obstacles(to settings: Settings) -> [String] {
        var found = [ClusterContext.obstacle(to: settings)]
        do { _ = try RegionContext.open(settings) } catch { found.append(error.message) }
        return found.compactMap { $0 }
    }

    /// The path of nodes.conf, if a running node has locked it.
    package static func lockedFile(_ settings: Settings) -> String? { ClusterContext.lockedFile(settings) }

    /// Starts the threads that do blocking work, and begins to examine the data files.
    /// - Returns: false if the node must not start. The reason has been logged.
    package func prepareStart(_ settings: Settings, _ gate: StartGate) -> Bool {
        let preparation = StartPreparation(
            settings, aof: context.aof, snapshots: context.persistence, coreCount: context.coreCount,
            logger: context.logger)
        do throws(PinnedThread.Failure) {
            try context.aof.manifestThread.begin()
            try context.replication.spoolThread.begin(name: "spool")
            try context.admin.fileThread.begin(name: "config-files")
            try context.cluster?.fileThread.begin(name: "nodes-file")
            try context.region?.fileThread.begin(name: "region-file")
            try context.dictionaries.thread.begin(name: "dictionaries")
            try context.resolver.begin()
            try preparation.begin(
                waking: gate, isStopping: { [context] in context.isStopping.load(ordering: .relaxed) },
                stopNode: { [context] in context.stopWithFailure() })
        } catch {
            context.logger.critical("\(error.description)")
            return false
        }
        return !preparation.isRefused(withinMillis: Self.preparationMillisMax)
    }

    package func prepare(_ trial: TrialLoad) { trial.prepare(context.aof, context.persistence) }

    package var coreCount: Int { context.coreCount }
    package var admin: SharedAdministration { context.admin }
    package var tls: SharedTLS { context.tls }
    /// The directives in force. Takes a lock.
    package var settings: Settings { context.settings }
    /// The data has been loaded.
    package var isServing: Bool { context.isServing.load(ordering: .acquiring) }
    /// No core answers LOADING any more for the data that the node started with.
    package var isReady: Bool { context.servingCores.load(ordering: .acquiring) >= coreCount }
    package var isStopping: Bool { context.isStopping.load(ordering: .sequentiallyConsistent) }
    package var isSavingBeforeStop: Bool { context.persistence.isAskedToStop.load(ordering: .relaxed) }
    package var isRefusingClients: Bool { context.isRefusingClients.load(ordering: .relaxed) }
    /// A node that stopped in this state would lose writes that it has acknowledged.
    package var isWritingFirstAOFBase: Bool { context.isBeginningLog }
    package var exitCode: Int32 { context.exitCode.load(ordering: .acquiring) }

    package var vitals: ServiceReport.Vitals {
        ServiceReport.Vitals(
            connections: context.connections,
            keys: context.cores.reduce(0) { $0 + $1.keys.load(ordering: .relaxed) },
            ticks: context.cores.map { $0.ticks.load(ordering: .relaxed) })
    }

    package func reloadCertificates() { context.reloadCertificates() }

    /// `tls-auto-reload-interval`
    package var certificateReloadSeconds: UInt64 {
        context.configuration.withLock { $0.integer("tls-auto-reload-interval") }
    }

    package var ownsSlots: Bool { context.ownsSlots }

    /// Has a replica take over this node's slots. False outside cluster mode.
    package func beginHandOver() -> Bool {
        context.cluster?.isAskedToDepart.store(true, ordering: .relaxed)
        return context.cluster != nil
    }

    package var isHandingOver: Bool { context.cluster?.isAskedToDepart.load(ordering: .acquiring) == true }

    /// Makes a successor wait. Must come before the listeners are shut.
    package func lockForShutdown() { context.lockForShutdown() }

    /// Refuses new clients, and has the first core stop the node once its data is on disk. The caller wakes the cores.
    package func saveAndStop(takesSnapshot: Bool) {
        context.refuseClients()
        context.persistence.savesBeforeStop.store(takesSnapshot, ordering: .relaxed)
        context.persistence.isAskedToStop.store(true, ordering: .sequentiallyConsistent)
    }

    /// Has the cores finish what is in flight and end. The caller wakes them.
    package func stop() { context.isStopping.store(true, ordering: .sequentiallyConsistent) }

    package func exitWithFailure() { context.exitCode.store(1, ordering: .releasing) }

    /// For after the cores have ended.
    package func removeUnfinishedSnapshot() {
        if let path = context.persistence.temporaryPath.withLock({ $0 }) { try? SystemDisk().remove(path) }
    }
}
