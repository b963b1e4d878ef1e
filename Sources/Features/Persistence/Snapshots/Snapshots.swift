import Durability
import Hooks
import Logging
import Reactor

/// A core's part in writing and loading snapshots. Lives on one core; the first core also coordinates the jobs.
///
/// Node carries out the actions of one call in order, and each completely, with all that it causes, before the next. Where the rest of
/// a method depends on the effect of an action, that rest follows as `Request.resume`.
package struct Snapshots {
    package var actions = Actions<Message, Request>()
    /// Whether this core has an unfinished share of a job, so that writes may have to encode the old value first.
    /// Every write reads it.
    package internal(set) var isWalking = false

    let core: CoreID
    let coreCount: Int
    let status: SnapshotStatus
    let aofFolder: AOFFolder
    let disk: any Disk
    let logger: Logger
    var settings: SnapshotSettings

    /// The part in the job under way. The first core keeps its own until the file is complete.
    var share: SnapshotShare?
    /// The part in the load under way.
    var load: LoadShare?
    /// Used on the first core only.
    var coordinator = SnapshotCoordinator()
    var flushes = UnsavedFlushes()
    /// On the first core: a delayed flush is due, and has begun.
    package var isFlushing = false
    var file = SnapshotFile.closed
    /// What the ring has to do at the end of the turn.
    var operations: [FileOperation] = []
    /// What a hold point has kept from the ring.
    var heldOperations: [FileOperation] = []
    /// The memory that snapshots are written from, up to 6 MB, kept between jobs. `MEMORY PURGE` frees it.
    var chunks: [SnapshotChunk] = []
    /// The chunks last registered with the ring. It knows them by address, so they must outlive the registration.
    var registeredChunks: [SnapshotChunk] = []
    var hasLoggedRegistrationFailure = false
    private var savingSpan = SavingSpan()

    package init(
        core: CoreID, coreCount: Int, status: SnapshotStatus, settings: SnapshotSettings,
        aofFolder: AOFFolder,
        disk: any Disk, logger: Logger
    ) {
        (self.core, self.coreCount, self.status, self.settings) = (core, coreCount, status, settings)
        (self.aofFolder, self.disk, self.logger) = (aofFolder, disk, logger)
    }

    /// The job under way. On the first core.
    package var job: SnapshotJob? { coordinator.job }
    /// Whether a job is under way. On the first core.
    package var isSaving: Bool { coordinator.job != nil }
    /// Whether this core takes part in writing a snapshot.
    package var hasShare: Bool { share != nil }
    /// Whether this core takes part in loading one.
    package var isLoading: Bool { load != nil }

    package var isInUse: Bool {
        isWalking || load != nil || !operations.isEmpty || !heldOperations.isEmpty || hasFlushesToAskFor
    }

    private var hasFlushesToAskFor: Bool {
        !flushes.running.isEmpty || flushes.done != nil && flushes.saving == nil
    }

    /// The free space that `dir` needs for the file under way, or for the next one. On the first core.
    /// - Parameter isDue: the node writes such files without being asked.
    package func diskBytesNeeded(forData dataBytes: Int, isDue: Bool) -> Int {
        let job = coordinator.job?.pipe == nil ? coordinator.job : nil
        guard isDue || job != nil else { return 0 }
        var expected = dataBytes
        // The last file shows how well the data compresses, unless there was much less of it.
        if let last = status.lastSizes.withLock({ $0 }), last.dataBytes > dataBytes / 2 {
            expected = Int(Double(dataBytes) * Double(last.fileBytes) / Double(last.dataBytes))
        }
        return max(0, expected - (job?.offset.load(ordering: .relaxed) ?? 0)) + expected / 8
    }

    package func deadline(at instant: Instant) -> Instant? {
        if !operations.isEmpty || load?.isStarved == false { return .past }
        if hasFlushesToAskFor, !isWalking {
            return flushes.running.isEmpty ? .past : instant.advanced(byMillis: 1)
        }
        guard isWalking, let share else { return nil }
        if share.hasWork(at: instant, isFileOpen: file.id != nil) { return .past }
        return share.restsUntil > instant ? share.restsUntil : nil
    }

    package mutating func apply(_ settings: SnapshotSettings) {
        self.settings = settings
        updateWriteRefusal()
    }

    /// Refuses writes while the last snapshot has failed, if the settings say so.
    mutating func updateWriteRefusal() {
        let refuses =
            status.hasFailed.load(ordering: .relaxed) && settings.stopsWritesAfterFailure
            && !settings.savePoints.isEmpty
        actions.append(.setCondition(.cannotPersist, isOn: refuses))
    }

    /// Whether the kernel is working for a snapshot of this node, which `core-realtime saving` goes by.
    package mutating func isKernelBusy(at instant: Instant) -> Bool {
        savingSpan.contains(instant, isUnderWay: status.isUnderWay.load(ordering: .relaxed))
    }

    /// Does what the first snapshot would otherwise keep clients waiting for. Call it on the core's thread before there are clients.
    /// The chunks take no memory until they are used.
    package mutating func warmUp() {
        chunks = SnapshotEncoder.makeFixedChunks()
        LZF.warmUp()
    }

    /// `MEMORY PURGE`
    package mutating func purgeMemory() {
        if !chunks.isEmpty { operations.append(.unregisterBuffers) }
        chunks = []
    }
}
