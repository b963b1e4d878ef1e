import Hooks
import Synchronization

/// Carries the records of a file, which is read once, to the cores that own their keys. Shared.
///
/// One core at a time reads the next part of the file and adds a batch to the queue of each core that has records in it.
/// The reader is whichever core comes first, so the reading falls to those with the least to store.
///
/// Bound: nobody reads while the parts that some core has not finished hold `bytesMax` or more. A core may sleep only when its
/// queue is empty and it cannot read. Then another core is reading or has a batch, and that one asks again afterwards.
final class LoadQueues<Batch: Sendable>: Sendable {
    /// What a core does next.
    enum Work {
        /// Read, then call `endReading`.
        case read
        case store(Batch)
        /// Sleep: whoever has something for this core wakes it.
        case wait
        case done
    }

    /// What a core has read.
    struct Part {
        var batches: [(core: Int, batch: Batch)] = []
        /// The memory that they hold together.
        var bytes = 0
        var isLast = false
    }

    private struct Lane {
        var queue: [(part: Int, batch: Batch)] = []
        /// The part whose batch the core is storing.
        var current: Int?
        var isWaiting = false
    }

    private struct Shared {
        var lanes: [Lane]
        /// The unfinished parts, by number.
        var parts: [Int: (bytes: Int, cores: Int)] = [:]
        var partCount = 0
        var bytes = 0
        var isReading = false
        var isClosed = false
    }

    let bytesMax: Int
    private let shared: Mutex<Shared>

    /// A part counts as at least this, which bounds the length of the queues.
    private static var partBytesMin: Int { 64 << 10 }

    init(coreCount: Int) {
        // A snapshot has long runs of one core's keys, so every core needs a few blocks. A single core gains nothing by reading ahead.
        bytesMax = coreCount == 1 ? 1 : min(coreCount * (4 << 20), 256 << 20)
        shared = Mutex(Shared(lanes: Array(repeating: Lane(), count: coreCount)))
    }

    /// The memory that unfinished parts hold.
    var bytesHeld: Int { shared.withLock { $0.bytes } }

    /// The core has finished its last batch, if it had one.
    /// - Parameter mayRead: false if the core has just found that no bytes have arrived.
    func next(for core: CoreID, mayRead: Bool = true) -> Work {
        let index = core.index
        return shared.withLock { shared in
            if let number = shared.lanes[index].current.take(), let part = shared.parts[number] {
                shared.parts[number] = part.cores == 1 ? nil : (part.bytes, part.cores - 1)
                if part.cores == 1 { shared.bytes -= part.bytes }
            }
            shared.lanes[index].isWaiting = false
            if mayRead, !shared.isClosed, !shared.isReading, shared.bytes < bytesMax {
                shared.isReading = true
                return .read
            }
            if !shared.lanes[index].queue.isEmpty {
                let (part, batch) = shared.lanes[index].queue.removeFirst()
                shared.lanes[index].current = part
                return .store(batch)
            }
            if shared.isClosed { return .done }
            shared.lanes[index].isWaiting = true
            return .wait
        }
    }

    /// Queues what has been read, and lets another core read. Returns the cores to wake.
    func endReading(_ part: Part) -> [CoreID] {
        shared.withLock { shared in
            shared.isReading = false
            if !part.batches.isEmpty {
                let bytes = max(part.bytes, Self.partBytesMin)
                shared.partCount += 1
                shared.parts[shared.partCount] = (bytes, part.batches.count)
                shared.bytes += bytes
                for (core, batch) in part.batches {
                    shared.lanes[core].queue.append((shared.partCount, batch))
                }
            }
            return part.isLast ? Self.close(&shared) : Self.wake(part.batches.map(\.core), &shared)
        }
    }

    /// Nothing more is to be read, because a core has failed. Returns the cores to wake.
    func close() -> [CoreID] { shared.withLock { Self.close(&$0) } }

    private static func close(_ shared: inout Shared) -> [CoreID] {
        shared.isClosed = true
        return wake(Array(shared.lanes.indices), &shared)
    }

    private static func wake(_ cores: [Int], _ shared: inout Shared) -> [CoreID] {
        let waiting = cores.filter { shared.lanes[$0].isWaiting }
        for core in waiting { shared.lanes[core].isWaiting = false }
        return waiting.map { CoreID($0) }
    }
}
