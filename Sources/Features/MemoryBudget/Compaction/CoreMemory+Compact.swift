import Keyspace
import Reactor
import Service

// Compaction in slices that take a set part of the core's time: Redis's active defragmentation.
extension CoreMemory {
    /// Whether a slice is due, or between passes another look at the waste. That is needed even without `maxmemory` and
    /// `activedefrag`, since a shard whose address space runs out is compacted too.
    package func isCompactionDue(at instant: Instant) -> Bool { instant >= compaction.nextSlice }

    /// The turn's slice, if one is due.
    package mutating func compactIfDue(_ shard: inout Shard, at instant: Instant) {
        guard isCompactionDue(at: instant) else { return }
        if compaction.effort == 0 { return beginCompactionIfWorthIt(on: &shard, at: instant) }
        let slice = Cycles.ticks(micros: compaction.sliceMicros(at: instant))
        let began = Cycles.now()
        var isRunning = true
        while isRunning, Cycles.now() &- began < slice {
            isRunning = shard.compact(units: CompactionWork.unitsPerLook)
        }
        let spent = Cycles.now() &- began
        if spent >= settings.latencyCycles { actions.request(.slowCompaction(cycles: spent)) }
        compaction.slicedAt = instant
        compaction.nextSlice = instant.advanced(byNanoseconds: CompactionWork.interval(at: compaction.effort))
        if !isRunning { return endCompaction(of: shard, at: instant) }
        if instant >= compaction.nextReport { reportProgress(of: shard, at: instant) }
    }

    /// After a change of settings: ends a pass that they do not ask for.
    mutating func reconsiderCompaction(on shard: inout Shard, at instant: Instant) {
        compaction.nextSlice = instant
        guard compaction.effort > 0 else { return }
        let effort = settings.compaction.effort(for: waste(in: shard))
        if effort > 0 { return compaction.effort = effort }
        shard.endCompaction()
        endCompaction(of: shard, at: instant)
    }

    private mutating func beginCompactionIfWorthIt(on shard: inout Shard, at instant: Instant) {
        let effort = settings.compaction.effort(for: waste(in: shard))
        compaction.nextSlice = instant.advanced(
            byMillis: effort > 0 ? CompactionWork.longPauseMillis : pauseMillis)
        guard effort > 0, shard.beginCompaction() else { return }
        compaction.effort = effort
        compaction.beganAt = instant
        compaction.wastedBytesBefore = shard.wastedBytes
        compaction.nextReport = max(
            compaction.nextReport, instant.advanced(byMillis: CompactionWork.reportMillisMin))
        compaction.slicedAt = instant
        compaction.nextSlice = instant
    }

    private mutating func endCompaction(of shard: borrowing Shard, at instant: Instant) {
        if compaction.isReported { reportEnd(of: shard, at: instant) }
        compaction.nanos &+= instant.nanoseconds &- compaction.beganAt.nanoseconds
        compaction.effort = 0
        compaction.nextSlice = instant.advanced(byMillis: pauseMillis)
    }

    private var pauseMillis: UInt64 {
        settings.residentLimit > 0 ? CompactionWork.pauseMillis : CompactionWork.longPauseMillis
    }

    private func waste(in shard: borrowing Shard) -> CompactionPlan.Waste {
        let (limit, committed) = (settings.residentLimit, committedBytesOfAll(with: shard))
        let lacksAddressSpace = shardIsFullUntil != nil || shard.roomBytes < shard.space.tightRoom
        return CompactionPlan.Waste(
            bytes: shard.wastedBytes * coreCount, percent: shard.fragmentationPercent, hasLimit: limit > 0,
            isOverLimit: lacksAddressSpace
                || limit > 0 && committed > Thresholds(limit).compactionStart)
    }

    // MARK: Free pages

    /// Memory that backs all shards; the others' part is a millisecond old.
    func committedBytesOfAll(with shard: borrowing Shard) -> Int {
        compaction.committedBytesOfOthers + shard.committedBytes
    }

    /// Free and preallocated pages are resident too. So they stay within what `maxmemory` or the container leaves, in proportion to
    /// the data, and few under `activedefrag`. Called once a millisecond.
    package mutating func limitSpareMemory(of shard: inout Shard) {
        let limit = settings.residentLimit
        guard limit > 0 else {
            let (container, used) = (Thresholds(node.containerBytes, cores: coreCount), shard.usedBytes)
            let left = max(0, container.bytes(atPercent: 75) / coreCount - shard.committedBytes)
            let ahead = min(max(2 * CompactionWork.bytesAhead / coreCount, used / 4), left / 4)
            guard settings.compaction.isActive else {
                return shard.limitSpare(to: container.spare, ahead: ahead)
            }
            return shard.limitSpare(
                to: min(container.spare, max(1 << 20, used / 64)),
                ahead: min(ahead, CompactionWork.bytesAhead))
        }
        compaction.committedBytesOfOthers = whole.others.committed
        let left = max(0, limit - committedBytesOfAll(with: shard)) / coreCount
        // Only a part of it, because clients' buffers have a claim to the same room and cannot use these pages.
        let spare = Thresholds(limit, cores: coreCount).spare
        shard.limitSpare(to: left > 0 ? spare : spare / 4, ahead: left / 4)
        // A turn of large writes can free far more than a usual slice gives back.
        let resident = committedBytesOfAll(with: shard) + clientBytes * coreCount
        if resident > Thresholds(limit).residentMax { shard.giveBackSpare() }
    }

    // MARK: Log lines about a long pass

    private mutating func reportProgress(of shard: borrowing Shard, at instant: Instant) {
        compaction.isReported = true
        compaction.nextReport = instant.advanced(byMillis: CompactionWork.reportMillis)
        let (percent, waste, effort) = (
            shard.compactionPercent, megabytes(shard.wastedBytes), compaction.effort
        )
        actions.request(
            .notice(
                "Compacting memory: \(percent) % of the keys, \(waste) of waste left, at \(effort) % of the time"
            ))
    }

    private mutating func reportEnd(of shard: borrowing Shard, at instant: Instant) {
        compaction.isReported = false
        compaction.nextReport = instant.advanced(byMillis: CompactionWork.reportPauseMillis)
        let seconds = FixedText.decimals(Double(instant.nanoseconds(since: compaction.beganAt)) / 1e9, 1)
        let (before, after) = (megabytes(compaction.wastedBytesBefore), megabytes(shard.wastedBytes))
        actions.request(.notice("Memory compacted in \(seconds) s: \(before) of waste before, \(after) now"))
    }

    private func megabytes(_ bytes: Int) -> String { "\(FixedText.decimals(Double(bytes) / 1e6, 1)) MB" }
}
