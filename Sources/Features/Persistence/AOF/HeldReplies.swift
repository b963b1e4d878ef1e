import Hooks

/// One core's connections whose replies wait for the AOF, and that core's view of the AOF as of its last flush.
package struct HeldReplies {
    /// Each connection is listed at most once.
    package var connections: [ConnectionIndex] = []
    package var acknowledged: Int64 = 0
    package var health = AOFStatus.Health.good
    /// A journal position that covers every write that a reply on this core acknowledges or has read.
    package var journalEnd: Int64 = 0

    package init() {}
}
