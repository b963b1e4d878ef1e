import Durability
import Glibc
import Hooks
import Keyspace
import Reactor
import Wire

// A core's share of a load: it takes turns with the others at reading the file, and stores the keys that it owns.
extension Snapshots {
    /// What a turn spends on loading before it looks at its clients.
    private static var loadSliceMicros: Int64 { 1000 }

    /// Begins this core's share of the load, during which clients are refused.
    package mutating func beginLoading(_ job: LoadJob) {
        actions.append(.setCondition(.loading, isOn: true))
        load = LoadShare(job, coreCount: coreCount)
    }

    /// The same for the load that `SnapshotStatus.registerLoad` has announced.
    package mutating func beginRegisteredLoad() {
        if let job = status.load.withLock({ $0 }) { beginLoading(job) }
    }

    /// Items between two looks at the clock: to store, and to find the owners of.
    private static var itemsPerStore: Int { 128 }
    private static var itemsPerSplit: Int { 4096 }
    /// Items to store between two looks at a ceiling. All cores may pass theirs by that much at once.
    private static var itemsUnderCeiling: Int { 8 }

    /// A slice of loading, which ends early when the shard has `ceiling` bytes. Reading blocks: there is nothing else to do.
    package mutating func continueLoading(
        into shard: inout Shard, upTo ceiling: Int, stripeWidth: Int?, at now: UnixMillis
    ) {
        guard let share = load else { return }
        guard !status.points.load.holds() else { return share.isStarved = true }
        let queues = share.job.queues
        var end = Cycles.now() &+ Cycles.ticks(micros: Self.loadSliceMicros)
        var hasInput = true
        let countMax = ceiling == .max ? Self.itemsPerStore : Self.itemsUnderCeiling
        share.isStarved = false
        // A growing arena has an eighth of its size ready in advance, which is too much extra memory for a full sync.
        if share.job.incoming != nil { shard.limitPagesAhead(to: max(8 << 20, shard.usedBytes / 32)) }
        repeat {
            if let batch = share.batch {
                do throws(RDBReader.Failure) {
                    try store(countMax, of: batch, for: share, into: &shard, at: now)
                } catch {
                    share.job.fail(error)
                    wakeForLoading(queues.close())
                    return endLoading(share, on: &shard)
                }
                continue
            }
            switch queues.next(for: core, mayRead: hasInput) {
            case .read:
                let part = readPart(
                    for: share, into: &shard, stripeWidth: stripeWidth, at: now, hasInput: &hasInput)
                let sleepers = queues.endReading(part)
                wakeForLoading(sleepers)
                // Messages leave at the end of the turn.
                if !sleepers.isEmpty { end = 0 }
            case .store(let batch): (share.batch, share.itemsDone) = (batch, 0)
            case .wait: share.isStarved = true
            case .done: return endLoading(share, on: &shard)
            }
        } while Cycles.now() < end && !share.isStarved && shard.usedBytes < ceiling
        noteProgress(of: share)
    }

    /// With `maxmemory` or active defragmentation, the memory budget sets that limit.
    private mutating func wakeForLoading(_ cores: [CoreID]) {
        for core in cores { actions.append(.send(.wakeLoader, to: core)) }
    }

    private func store(
        _ countMax: Int, of batch: RDBBatch, for share: LoadShare, into shard: inout Shard, at now: UnixMillis
    )
        throws(RDBReader.Failure)
    {
        let items = batch.step(from: share.itemsDone, countMax: countMax)
        try share.store.store(items, of: batch, into: &shard, at: now)
        share.itemsDone = items.upperBound
        if items.upperBound == batch.count { share.batch = nil }
    }

    /// This core's turn to read the file.
    private func readPart(
        for share: LoadShare, into shard: inout Shard, stripeWidth: Int?, at now: UnixMillis,
        hasInput: inout Bool
    ) -> LoadQueues<RDBBatch>.Part {
        let job = share.job
        var loader =
            job.loader.withLock { $0.take() }
            ?? RDBLoader(fileSize: job.sizeMax, coreCount: coreCount, databaseCount: settings.databases)
        var part = LoadQueues<RDBBatch>.Part()
        do throws(RDBReader.Failure) {
            let progress =
                coreCount == 1
                ? try loader.step(Self.itemsPerStore, with: &share.store, into: &shard, at: now)
                : try loader.split(Self.itemsPerSplit, stripeWidth: stripeWidth)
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
        if let error = status.points.load.failure() {
            throw RDBReader.Failure(.unreadable("\(error)"), at: loader.offset)
        }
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
        // A failed write may have left more in the file of a full sync.
        let bytesMax = job.incoming.map { $0.fileBytes - wanted.lowerBound } ?? .max
        let got = loader.take { room in
            do throws(DiskError) {
                return min(bytesMax, try disk.read(job.path, from: wanted.lowerBound, into: &room))
            } catch {
                return Int(-error.errno)
            }
        }
        if got > 0 { return true }
        // No bytes mean that the file has shrunk since its size was read; the loader would ask forever.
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
        let progress = share.job.progress[core.index]
        progress.bytes.store(share.store.bytesDone, ordering: .relaxed)
        progress.keysLoaded.store(share.store.keysLoaded, ordering: .relaxed)
        progress.keysExpired.store(share.store.keysExpired, ordering: .relaxed)
    }

    private mutating func endLoading(_ share: LoadShare, on shard: inout Shard) {
        load = nil
        share.store.finish(&shard)
        noteProgress(of: share)
        guard let outcome = share.job.end(of: share.store) else { return }
        actions.append(.send(.coresLoaded(share.job, outcome), to: .first))
    }
}
