import Durability
import Hooks
import Persistence
import Service
import Configuration
import Glibc
import Journal
import Logging
import Reactor
import Wire

extension CoreState {
    /// What a turn spends on loading before it looks at its clients.
    private static var loadSliceMicros: Int64 { 1000 }

    /// From now on this core loads its keys of the file, and tells clients to wait.
    mutating func beginLoading(_ job: LoadJob) {
        conditions.insert(.loading)
        loading = LoadShare(job, coreCount: coreCount)
    }

    /// The same for the load that `SnapshotStatus.registerLoad` has announced.
    mutating func beginRegisteredLoad() {
        if let job = node.persistence.load.withLock({ $0 }) { beginLoading(job) }
    }

    /// Items between two looks at the clock: to store, and to find the owners of.
    private static var itemsPerStore: Int { 128 }
    private static var itemsPerSplit: Int { 4096 }

    /// A slice of loading. Reading blocks: there is nothing else to do.
    mutating func continueLoading() {
        guard let share = loading else { return }
        let queues = share.job.queues
        var end = Cycles.now() &+ Cycles.ticks(micros: Self.loadSliceMicros)
        var hasInput = true
        share.isStarved = false
        // A growing arena has an eighth of its size ready in advance, which is too much extra memory for a full sync.
        if limitsPagesAhead(for: share) { shard.limitPagesAhead(to: max(8 << 20, shard.usedBytes / 32)) }
        repeat {
            if let batch = share.batch {
                do throws(RDBReader.Failure) { try store(batch, for: share) } catch {
                    share.job.fail(error)
                    wakeForLoading(queues.close())
                    return endLoading(share)
                }
                continue
            }
            switch queues.next(for: id, mayRead: hasInput) {
            case .read:
                let sleepers = queues.endReading(readPart(for: share, hasInput: &hasInput))
                wakeForLoading(sleepers)
                // Messages leave at the end of the turn.
                if !sleepers.isEmpty { end = 0 }
            case .store(let batch): (share.batch, share.itemsDone) = (batch, 0)
            case .wait: share.isStarved = true
            case .done: return endLoading(share)
            }
        } while Cycles.now() < end && !share.isStarved
        noteProgress(of: share)
    }

    /// With `maxmemory` or active defragmentation, `limitSpareMemory` sets that limit.
    private func limitsPagesAhead(for share: LoadShare) -> Bool {
        share.job.incoming != nil && tuning.maxMemory == 0 && !tuning.compaction.isActive
    }

    private mutating func wakeForLoading(_ cores: [CoreID]) {
        for core in cores { tell(core) { $0.loading?.isStarved = false } }
    }

    private mutating func store(_ batch: RDBBatch, for share: LoadShare) throws(RDBReader.Failure) {
        let items = batch.step(from: share.itemsDone, countMax: Self.itemsPerStore)
        try share.store.store(items, of: batch, into: &shard, at: now)
        share.itemsDone = items.upperBound
        if items.upperBound == batch.count { share.batch = nil }
    }

    /// This core's turn to read the file.
    private mutating func readPart(for share: LoadShare, hasInput: inout Bool) -> LoadQueues<RDBBatch>.Part {
        let job = share.job
        var loader =
            job.loader.withLock { $0.take() }
            ?? RDBLoader(fileSize: job.sizeMax, coreCount: coreCount, databaseCount: tuning.databases)
        var part = LoadQueues<RDBBatch>.Part()
        do throws(RDBReader.Failure) {
            let progress =
                coreCount == 1
                ? try loader.step(Self.itemsPerStore, with: &share.store, into: &shard, at: now)
                : try loader.split(Self.itemsPerSplit, stripeWidth: cluster.stripeWidth)
            switch progress {
            case .busy: break
            case .needsBytes:
                (part.batches, part.bytes) = loader.takeBatches()
                // All of a huge value goes to one core, and reading far ahead of that one only takes memory.
                if loader.bytesOfOpenEntry > 4 << 20 { part.bytes *= coreCount }
                // The cores get their batches before this one waits for the disk.
                if part.batches.isEmpty { hasInput = try read(job, into: &loader) }
            case .done(let checksum, let end):
                job.endReading(loader, checksum: checksum, end: end)
                part.isLast = true
            }
        } catch {
            job.fail(error)
            part.isLast = true
        }
        if part.isLast { (part.batches, part.bytes) = loader.takeBatches() }
        job.bytesPassed.store(loader.bytesDone, ordering: .relaxed)
        if job.usedMemory.load(ordering: .relaxed) == 0,
            let bytes = loader.facts["used-mem"].flatMap({ Int($0) })
        {
            job.usedMemory.store(bytes, ordering: .relaxed)
        }
        var kept: RDBLoader? = consume loader
        job.loader.withLock { $0 = kept.take() }
        return part
    }

    /// Gives the loader more bytes. False if those of a full sync have not arrived yet.
    private func read(_ job: LoadJob, into loader: inout RDBLoader) throws(RDBReader.Failure) -> Bool {
        let wanted = loader.wanted
        if let incoming = job.incoming, wanted.lowerBound >= incoming.fileBytes {
            var piece = ByteBuffer()
            let state = incoming.pipe.read(incoming.reader, into: &piece, bytesMax: 256 << 10)
            if !piece.isEmpty { loader.take(piece.bytes) }
            guard piece.isEmpty, state != .open else { return !piece.isEmpty }
            guard state == .complete else {
                throw RDBReader.Failure(.unreadable("the transfer ended early"), at: loader.offset)
            }
            loader.endInput()
            return true
        }
        let (path, disk) = (job.path, node.disk)
        // A failed write may have left more in the file of a full sync.
        let bytesMax = job.incoming.map { $0.fileBytes - wanted.lowerBound } ?? .max
        let got = loader.take { room in
            do throws(DiskError) {
                return min(bytesMax, try disk.read(path, from: wanted.lowerBound, into: &room))
            } catch {
                return Int(-error.errno)
            }
        }
        if got > 0 { return true }
        // Nothing: the file has become shorter since it was looked at, and the loader would ask for ever.
        let failure: RDBError =
            switch Int32(-got) {
            case 0: .tooShort(needed: wanted.upperBound)
            case EACCES, EPERM: .forbidden
            case let errno: .unreadable("\(DiskError(errno: errno))")
            }
        throw RDBReader.Failure(failure, at: loader.offset)
    }

    /// For INFO.
    private func noteProgress(of share: LoadShare) {
        let progress = share.job.progress[id.index]
        progress.bytes.store(share.store.bytesDone, ordering: .relaxed)
        progress.keysLoaded.store(share.store.keysLoaded, ordering: .relaxed)
        progress.keysExpired.store(share.store.keysExpired, ordering: .relaxed)
    }

    private mutating func endLoading(_ share: LoadShare) {
        loading = nil
        share.store.finish(&shard)
        if limitsPagesAhead(for: share) { shard.limitPagesAhead(to: .max) }
        noteProgress(of: share)
        guard let outcome = share.job.end(of: share.store) else { return }
        let job = share.job
        tell(Self.director) { $0.loaded(job, outcome) }
    }

    /// All cores are done with the file.
    private mutating func loaded(_ job: LoadJob, _ outcome: LoadJob.Outcome) {
        var outcome = outcome
        if let bad = adoptLibraries(outcome.failure == nil ? outcome.libraries : []) { outcome.failure = bad }
        if outcome.failure == nil, outcome.moduleRecordsSkipped > 0 {
            node.logger.warning(
                "\(job.path): skipped \(outcome.moduleRecordsSkipped) module AUX record(s); modules are not supported, and new snapshots omit them"
            )
        }
        if job.incoming != nil { return fullSyncLoaded(outcome.summary) }
        let logger = node.sink.logger(core: id.index)
        node.persistence.endLoad(nowSeconds: now.rawValue / 1000)
        if let failure = outcome.failure {
            let list =
                failure.error.isFirstOfMany
                ? "; to list its contents: coronet check rdb \(absolutePath(job.path))" : ""
            logger.critical(
                "\(job.path) cannot be loaded: at offset \(failure.offset) \(failure.error.sentence)\(list)")
            for line in advice(failure.remedy, absolutePath(job.path)) { logger.critical("\(line)") }
            if let waiter = job.waiter { refuseReload(waiter) }
            // Without its data it would look empty, and its next snapshot would replace the file.
            return node.stopWithFailure()
        }
        noteLoaded(job, outcome, logger)
        guard let waiter = job.waiter else {
            notePosition(ofLoaded: outcome.summary)
            return continueStart()
        }
        beginServing()
        if let step = snapshots.reloading.take() { tell(step, .release) }
        reply(to: waiter) { $0.ok() }
        startWhatCameMeanwhile()
    }

    private mutating func noteLoaded(_ job: LoadJob, _ outcome: LoadJob.Outcome, _ logger: Logger) {
        let millis = instant.nanoseconds(since: job.startedAt) / 1_000_000
        if let version = outcome.facts["redis-ver"] {
            logger.notice("Loading RDB produced by version \(version)")
        }
        logger.notice(
            "Done loading RDB, keys loaded: \(outcome.keysLoaded), keys expired: \(outcome.keysExpired).")
        logger.notice("DB loaded from disk: \(FixedText.decimals(Double(millis) / 1000, 3)) seconds")
    }

    /// What to do about a file that cannot be loaded.
    private func advice(_ remedy: RDBError.Remedy, _ path: String) -> [String] {
        switch remedy {
        case .configuration: return ["Nothing has been changed."]
        case .permission:
            return ["Nothing has been changed. Let that user read \(path) (ls -l shows who may)."]
        case .none:
            // Of a log no file may be missing.
            let folder = node.logFolder.path
            let obstacle = path.hasPrefix(folder + "/") ? folder : path
            return ["Nothing has been changed. Move \(obstacle) away to start without it."]
        case .repair:
            return [
                "Nothing has been changed. To inspect the file: coronet check rdb \(path)",
                "To keep its valid entries (the original is backed up): coronet check rdb \(path) --fix",
            ]
        }
    }

    /// Once a second while a file is loaded, on the first core.
    mutating func reportLoading() {
        guard let job = node.persistence.load.withLock({ $0 }), job.size > 0 else { return }
        let figures = LoadFigures(job, nowSeconds: now.rawValue / 1000)
        node.sink.logger(core: id.index).notice(
            "Loading \(job.path): \(FixedText.decimals(figures.percent, 2)) %, \(figures.secondsLeft) s to go"
        )
    }
}
