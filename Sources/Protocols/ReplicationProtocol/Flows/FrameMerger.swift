/// Steps that the cores of a replica apply at the same time. The next phase begins when all are done.
package struct ApplyPhase: Sendable {
    package struct Part: Sendable {
        package let frame: Frame
        package let step: Frame.Step
        /// The database that the frame starts in.
        package let database: Int
    }

    package fileprivate(set) var parts: [Part] = []
    /// Whether one core dispatches all records in their order, whoever owns their keys.
    package let isSerial: Bool
    /// Whether it is one step of the node, which holds all its keys until every core is done. Its messages follow.
    package fileprivate(set) var isAtomic = false
    /// The cores that have work.
    package fileprivate(set) var cores: Set<Int> = []

    /// A core's records of one part, in their order.
    package func records(of part: Part, on core: Int) -> [Int] {
        if isSerial { return Array(part.step.records) }
        var records: [Int] = []
        var next = part.step.firstShares[core]
        if next != nil { records.reserveCapacity(part.step.records.count / part.step.cores.count) }
        while let index = next {
            records.append(part.frame.shares[index].record)
            next = part.frame.shares[index].next
        }
        return records
    }
}

/// Puts the frames of all connections back into the stream's order. On a replica; it never looks into a frame's bytes.
///
/// Bound: each connection limits the bytes of its frames that are not applied yet.
package struct FrameMerger {
    /// Consecutive frames. When all phases are done, every core stands at the end of the last frame.
    package struct Batch {
        package fileprivate(set) var frames: [Frame] = []
        package fileprivate(set) var phases: [ApplyPhase] = []
        /// The database that the stream has selected by then.
        package fileprivate(set) var database: Int
    }

    /// The end of the gap-free prefix that has been received.
    package private(set) var receivedOffset: Int64
    private var database: Int
    private var ready: ArraySlice<Frame> = []
    /// Frames behind a gap, by offset.
    private var early: [Int64: Frame] = [:]

    package init(offset: Int64, database: Int) { (receivedOffset, self.database) = (offset, database) }

    package var hasFramesToApply: Bool { !ready.isEmpty }

    package mutating func add(_ frame: Frame) throws(ReplicationError) {
        guard frame.offset >= receivedOffset, early.updateValue(frame, forKey: frame.offset) == nil else {
            throw StreamScanner.malformed("offset \(frame.offset) was sent twice")
        }
        while let next = early.removeValue(forKey: receivedOffset) {
            ready.append(next)
            receivedOffset = next.end
        }
    }

    /// The next frames before the first gap: one at least, and no more once they have `bytesMax`.
    /// - Parameter isOrdered: no reader may see a write ahead of an earlier one, so all parallel phases are atomic.
    package mutating func nextBatch(bytesMax: Int, isOrdered: Bool = false) -> Batch? {
        guard hasFramesToApply else { return nil }
        var (batch, bytes) = (Batch(database: database), 0)
        while bytes < bytesMax, let frame = ready.popFirst() {
            batch.frames.append(frame)
            bytes += frame.bytes.count
            for step in frame.steps {
                Self.add(.init(frame: frame, step: step, database: database), to: &batch.phases, isOrdered)
            }
            database = frame.lastDatabase ?? database
        }
        // A slice keeps the frames that it has dropped.
        ready = ArraySlice(Array(ready))
        batch.database = database
        return batch
    }

    private static func add(_ part: ApplyPhase.Part, to phases: inout [ApplyPhase], _ isOrdered: Bool) {
        let isShort = part.step.records.count < FramePlan.parallelRecordsMin
        let isSerial = part.step.firstShares.isEmpty || isShort && phases.last?.isSerial == true
        if phases.last?.isSerial != isSerial {
            phases.append(ApplyPhase(isSerial: isSerial, cores: isSerial ? [part.frame.core] : []))
        }
        let last = phases.count - 1
        phases[last].parts.append(part)
        guard !isSerial else {
            // Messages keep their order because all leave from the first core.
            if part.frame.hasMessages { phases[last].cores = [0] }
            return
        }
        if isOrdered || part.step.isAtomic { phases[last].isAtomic = true }
        if phases[last].cores.count < part.step.firstShares.count {
            phases[last].cores.formUnion(part.step.cores)
        }
    }
}
