import Configuration
import Keyspace
import Reactor

/// The time of one slice, and what it has added to the shard.
struct SliceBudget {
    private static var micros: Int64 { 150 }
    /// A slow case of compressing, decompressing before it included.
    private static var bytesPerMicro: Int { 100 }

    private let end = Cycles.now() &+ Cycles.ticks(micros: micros)
    var hasWorked = false
    var grownBytes = 0

    var isOver: Bool { Cycles.now() >= end }

    /// Whether there is time for a value. A slice that has done nothing yet takes one of any length.
    mutating func takes(bytes: Int) -> Bool {
        let isFirst = !exchange(&hasWorked, with: true)
        return isFirst || Cycles.now() &+ Cycles.ticks(micros: Int64(bytes / Self.bytesPerMicro)) < end
    }
}

// What is done with the values that a sweep finds.
extension CoreCompression {
    /// Returns the nanoseconds of CPU time that it has taken.
    mutating func runSlice(on shard: inout Shard, at instant: Instant) -> UInt64 {
        let (began, reads) = (SystemClock.threadNanos, (decoding.count, decoding.cycles))
        var budget = SliceBudget()
        promoteHotValues(on: &shard, &budget)
        if sampling?.survey != nil {
            continueSurvey(on: &shard, &budget)
        } else if maySweep {
            continueSweep(on: &shard, &budget, at: instant)
        }
        // Those count what requests pay.
        (decoding.count, decoding.cycles) = reads
        let nanos = SystemClock.threadNanos - began
        counts.sliceNanos += nanos
        counts.sliceNanosMax = max(counts.sliceNanosMax, nanos)
        return nanos
    }

    private mutating func promoteHotValues(
        on shard: inout Shard, _ budget: inout SliceBudget
    ) {
        while !budget.isOver, let place = shard.takeHotValue() {
            guard let id = shard.entry(at: place), shard.isCompressed(id), schedule.urgency != .total else {
                continue
            }
            let length = shard.valueLength(of: id)
            let hasRoom =
                situation.mayUnpack(budget.grownBytes + length)
                && shard.hasRoomInGroup(forHotValue: id)
            guard hasRoom, shard.decompress(id) != nil else { continue }
            budget.hasWorked = true
            budget.grownBytes += length
            counts.promotions += 1
            schedule.unsettle()
        }
    }

    private mutating func continueSweep(
        on shard: inout Shard, _ budget: inout SliceBudget, at instant: Instant
    ) {
        guard var sweep = sweep.take() else { return }
        let isDone = sweep.walk(on: &shard, &budget) { id, shard, budget in
            if settings.isOn {
                compress(id, on: &shard, at: instant)
            } else {
                restore(id, on: &shard, &budget)
            }
            return sampling?.survey == nil
        }
        self.sweep = sweep
        if isDone { endSweep(on: shard, at: instant) }
    }

    private func restore(_ id: EntryID, on shard: inout Shard, _ budget: inout SliceBudget) {
        let length = shard.valueLength(of: id)
        guard situation.hasRoomToRestore(budget.grownBytes + length), shard.hasRoomInGroup(toDecompress: id),
            shard.decompress(id) != nil
        else {
            return
        }
        budget.grownBytes += length
    }

    private mutating func compress(_ id: EntryID, on shard: inout Shard, at instant: Instant) {
        let length = shard.valueLength(of: id)
        guard settings.lengths.contains(length) else { return }
        // A value that is being sent from its block has to wait for another sweep.
        guard let form = shard.form(of: id) else { return schedule.unsettle() }
        let group = groups.index(of: id, in: shard)
        let dictionary = groups[group].dictionary
        var bytesToBeat: Int?
        switch form {
        case .plain: break
        case .rejected: guard groups[group].isRetried else { return }
        case .compressed(let decoder, let frameBytes):
            guard groups[group].isRetried, decoder.number != dictionary?.number else { return }
            bytesToBeat = .max
            if let old = (decoder as? FrameDecoder)?.dictionary, !old.isRetired.load(ordering: .relaxed) {
                // Those that its dictionary serves badly have come after the data changed.
                guard Double(frameBytes) > 1.25 * old.ratio * Double(length) else { return }
                bytesToBeat = frameBytes
            }
        }
        let compressor = compressor ?? ZstdCompressor()
        self.compressor = compressor
        let frameBytes = compressor.compress(shard.value(of: id), with: dictionary?.tables)
        if case .plain = form { learn(from: shard.value(of: id), packed: frameBytes, group, at: instant) }
        if let bytesToBeat {
            guard frameBytes < bytesToBeat else { return }
        } else if !settings.accepts(
            shard.blockBytes(of: id, withFrameOf: frameBytes),
            for: shard.blockBytes(of: id, withValueOf: length))
        {
            counts.rejections += 1
            return shard.reject(id)
        }
        let (decoder, before) = (groups.decoder(of: group, decoding), shard.usedBytes)
        compressor.withFrame {
            if shard.compress(id, to: $0, decoder: decoder) != nil { counts.compressions += 1 }
        }
        freedBytes += before - shard.usedBytes
    }
}

extension StringSweep {
    /// Passes what it finds to `body`, until that returns false or the slice is over. Returns whether the sweep is complete.
    mutating func walk(
        on shard: inout Shard, _ budget: inout SliceBudget,
        _ body: (EntryID, inout Shard, inout SliceBudget) -> Bool
    ) -> Bool {
        repeat {
            guard let place = found.last else {
                if isDone { return true }
                advance(on: &shard)
                budget.hasWorked = true
                continue
            }
            let id = shard.entry(at: place)
            if let id, !budget.takes(bytes: shard.valueLength(of: id)) { return false }
            found.removeLast()
            if let id, !body(id, &shard, &budget) { return false }
        } while !budget.isOver
        return false
    }
}
