import Hooks
import Synchronization

/// How far the AOF has got. Written by the core that has the writer; read by all.
package final class AOFStatus: Sendable {
    package enum Health: UInt8, AtomicRepresentable {
        case good
        /// AOF writes or fsyncs are failing. Replies to reads do not wait for the AOF.
        case failing
        /// Durability can no longer be guaranteed, as after a failed fsync with `always`: the node stops without another reply.
        case gaveUp
    }

    // Read in every turn of every core, and rarely written.
    package let health = Atomic<Health>(.good)
    /// The errno value because of which the file cannot be written; 0 if it can.
    let refusal = Atomic<Int32>(0)
    /// Too much AOF data is unwritten, so write commands wait for the disk on all cores.
    package let isBacklogged = Atomic<Bool>(false)
    /// A bit for each core that sleeps with held replies, 64 cores to a word.
    package let sleepers: [PaddedCounter]

    // Written with every batch.
    private let paddingBefore = SIMD8<UInt64>()
    /// The journal position up to which writes are as safe as `appendfsync` promises.
    package let acknowledged = Atomic<Int64>(0)
    /// The journal position up to which the writer has read.
    package let taken = Atomic<Int64>(0)
    private let paddingAfter = SIMD8<UInt64>()

    init(coreCount: Int) { sleepers = (0..<(coreCount + 63) / 64).map { _ in PaddedCounter() } }
}
