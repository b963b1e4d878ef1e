import Durability
import Journal
import Keyspace
import Reactor

// A core's share of a job: it encodes its shard in short slices, and passes the chunks to the file or to the replicas' pipe.
extension Snapshots {
    // MARK: Begin

    /// A job has begun. What takes time is done before its snapshot point, on all cores in parallel.
    mutating func prepareShare() {
        operations.append(.choosePriority)
        if chunks.isEmpty { chunks = SnapshotEncoder.makeFixedChunks() }
    }

    /// The snapshot point, in the ordered step. All clients wait until the last core has been here, so everything else is
    /// done before (`prepareShare`) or afterwards (`startWalking`).
    mutating func beginShare(of job: SnapshotJob, on shard: inout Shard) {
        let encoder = SnapshotEncoder(job.options, reusing: chunks)
        chunks = []
        shard.beginSnapshot(into: encoder)
        for number in 0..<settings.databases {
            let index = DatabaseIndex(number: number)
            let keys = shard.count(in: index)
            if keys > 0 { job.add(database: number, keys: keys, expiring: shard.expiringCount(in: index)) }
            if shard.countOfHashesWithDeadlines(in: index) > 0 {
                job.hasFieldTTLs.store(true, ordering: .relaxed)
            }
        }
        job.changes.add(shard.changes, ordering: .relaxed)
        share = SnapshotShare(job: job, encoder: encoder)
        isWalking = true
        if job.sync?.needsStream == true { actions.request(.journalForReplicas) }
        if job.rewrite?.begins == true { actions.request(.journalForAOF) }
    }

    /// The shards are free again, and the header has its place.
    mutating func startWalking(for job: SnapshotJob) {
        // The share of a failed job may have ended already.
        guard let share, share.job === job else { return }
        share.mayWalk = true
        // The first core has created the file.
        guard core != .first, job.pipe == nil else { return }
        file = .requested
        operations.append(.borrow(job))
    }

    // MARK: A slice

    /// Walks for `SnapshotShare.sliceMicros`, and at most a few buckets beyond, and passes on the chunks that are full.
    /// - Parameter requestCount: changes whenever the core has received requests that the walk should make room for.
    /// - Parameter awaitsSpace: disk space that the file needs is being freed.
    /// - Returns: the cycles that the slice took.
    package mutating func runSlice(
        on shard: inout Shard, requestCount: UInt64, awaitsSpace: Bool = false, at instant: Instant
    ) -> UInt64 {
        guard isWalking, let share else { return 0 }
        let began = Cycles.now()
        if share.job.isFailed.load(ordering: .acquiring) {
            shard.endSnapshot()
            share.isWalkDone = true
        }
        if share.mayWalk, !share.isWalkDone,
            awaitsSpace && share.job.pipe == nil || status.points.slice.holds()
        {
            share.restsUntil = instant.advanced(byMillis: 5)
        }
        walk(share, on: &shard, requestCount: requestCount, at: instant)
        if share.mayWalk, !share.job.isFailed.load(ordering: .relaxed) {
            if let pipe = share.job.pipe { send(share, to: pipe) } else if file.id != nil { write(share) }
        }
        // Nothing wakes a core when the output is free again.
        if share.isHeldUp || !share.unsubmitted.isEmpty,
            share.isWalkDone || share.encoder.pendingBytes >= SnapshotEncoder.walkLimit
        {
            share.restsUntil = instant.advanced(byMillis: share.job.pipe == nil ? 1 : pollMillis)
        }
        updateCongestion(of: share, on: shard)
        let cycles = Cycles.now() &- began
        endIfDone(share)
        return cycles
    }

    /// How often a core looks whether the pipe has room again. It needs only a few cores to fill it, however many there are.
    private var pollMillis: UInt64 { UInt64(min(max(1, coreCount / 4), 16)) }

    private func walk(
        _ share: SnapshotShare, on shard: inout Shard, requestCount: UInt64, at instant: Instant
    ) {
        let (job, encoder) = (share.job, share.encoder)
        guard share.mayWalk, !share.isWalkDone, instant >= share.restsUntil else { return }
        if job.pipe?.isFull == true { return share.restsUntil = instant.advanced(byMillis: pollMillis) }
        // A request that arrives meanwhile waits for this slice, and with a hop for the slices of two cores.
        let hasRequests = requestCount != share.requestsSeen
        share.requestsSeen = requestCount
        if hasRequests { share.lastRequestAt = instant }
        let began = Cycles.now()
        let micros = hasRequests ? share.sliceMicrosWithRequests(at: instant) : SnapshotShare.sliceMicros
        let end = began &+ Cycles.ticks(micros: micros)
        (share.ranOutOfTime, share.restsUntil) = (false, instant)
        while encoder.pendingBytes < SnapshotEncoder.walkLimit {
            if !shard.continueSnapshot(atMost: job.delayMicros > 0 ? 1 : 4) {
                share.isWalkDone = true
                encoder.finish()
                break
            }
            if job.delayMicros > 0 {
                share.restsUntil = instant.advanced(byMicros: job.delayMicros)
                break
            }
            share.ranOutOfTime = Cycles.now() >= end
            if share.ranOutOfTime { break }
        }
        if job.delayMicros == 0, instant < share.lastRequestAt.advanced(byMicros: SnapshotShare.yieldMicros) {
            // The pause counts from the beginning of the turn: its work for clients is part of it.
            let took = min(UInt64(Cycles.micros(Cycles.now() &- began)), SnapshotShare.workMicrosMax)
            // A core that has the output to itself works in place of all.
            let cores = UInt64(share.isInsideEntry ? coreCount : 1)
            share.restsUntil = instant.advanced(byMicros: max(1, share.restPerWork / cores) * took)
        }
        let entries = shard.snapshotEntries
        status.keysDone.add(entries - share.entriesCounted, ordering: .relaxed)
        share.entriesCounted = entries
    }

    /// Copies full chunks to the replicas' pipe. The walk waits for the slowest replica.
    private func send(_ share: SnapshotShare, to pipe: SnapshotPipe) {
        for _ in 0..<SnapshotShare.sendsMax {
            let sent = share.placeChunk(core: core.index, of: coreCount) {
                share.job.send($0.content, to: pipe)
            }
            guard let sent else { break }
            share.encoder.recycle(sent)
        }
        if !pipe.hasReaders { share.job.fail("all of its replicas have disconnected") }
    }

    /// Passes full chunks to the kernel, a few at a time.
    private mutating func write(_ share: SnapshotShare) {
        let job = share.job
        while let tag = share.freeTag {
            let placed = share.placeChunk(core: core.index, of: coreCount) { chunk in
                chunk.offset = job.offset.add(chunk.content.bytes.count, ordering: .relaxed).oldValue
            }
            guard let chunk = placed else { break }
            job.add(
                SummedPiece(
                    offset: chunk.offset, length: chunk.content.bytes.count, sum: chunk.content.sum.value))
            share.queue(chunk, tag: tag)
            // Not before a chunk has its pages: the kernel takes a millisecond or two to fault them all in at once.
            if !share.hasRegisteredBuffers, !job.isPlain {
                operations.append(.registerBuffers(share.encoder))
            }
            share.hasRegisteredBuffers = true
        }
        while let write = share.takeWrite() { operations.append(write) }
        guard core == .first else { return }
        let reached = job.offset.load(ordering: .relaxed)
        if job.syncsIncrementally, !share.isSyncing, reached - share.syncedTo >= SnapshotShare.syncStep {
            (share.syncedTo, share.isSyncing) = (reached, true)
            operations.append(.syncIncrementally)
        }
        if job.isDirect, !share.isAllocating, !share.isWalkDone,
            reached + SnapshotShare.allocationStep / 2 > share.allocatedTo
        {
            (share.allocatedTo, share.isAllocating) = (reached + SnapshotShare.allocationStep, true)
            operations.append(.allocate(end: share.allocatedTo, folder: job.folder))
        }
    }

    // MARK: Congestion

    /// Writes encode old values ahead of the walk. When the output does not keep up with that, writes wait: on all cores, since a
    /// client's next write may go anywhere.
    private func updateCongestion(of share: SnapshotShare, on shard: borrowing Shard) {
        share.bytesHeldMax = max(share.bytesHeldMax, share.encoder.pendingBytes + shard.bytesAside)
        share.heldBytesLimit = max(SnapshotShare.heldBytesLimitMin, shard.usedBytes / 32)
        let limit = share.isCongested ? share.heldBytesLimit / 2 : share.heldBytesLimit
        setCongested(share.isBacklogged(beyond: limit), share)
    }

    private func setCongested(_ isCongested: Bool, _ share: SnapshotShare) {
        guard isCongested != share.isCongested else { return }
        share.isCongested = isCongested
        status.coresCongested.add(isCongested ? 1 : -1, ordering: .relaxed)
        share.job.pipe?.congestedCores.add(isCongested ? 1 : -1, ordering: .relaxed)
    }

    /// Whether writes must wait. Call it before each write while `isWalking`: one batch of them may encode more than a slice passes on.
    package func checkCongestion() -> Bool {
        guard let share, share.isBacklogged(beyond: share.heldBytesLimit) else { return false }
        setCongested(true, share)
        return true
    }

    // MARK: End

    /// Ends the share once all is written, or the job has failed and the kernel has returned the chunks.
    private mutating func endIfDone(_ share: SnapshotShare) {
        guard share.isWalkDone, !share.awaitsKernel, !file.isBeingOpened else { return }
        let job = share.job
        guard job.isFailed.load(ordering: .acquiring) || share.isAllWritten else { return }
        isWalking = false
        job.order.withLock { [core] in $0.finish(core: core.index) }
        setCongested(false, share)
        job.bytesHeld.add(share.bytesHeldMax, ordering: .relaxed)
        operations.append(.keepBuffers(share.encoder))
        if core != .first {
            self.share = nil
            closeFile()
        }
        actions.append(.send(.shareEnded(job), to: .first))
    }

    /// Bytes that the job under way holds on this core.
    package func bytesHeld(beside shard: borrowing Shard) -> Int {
        (share?.encoder.pendingBytes ?? 0) + shard.bytesAside
    }

    /// The most that it has held so far.
    package var bytesHeldMax: Int { share?.bytesHeldMax ?? 0 }
}
