import Hooks

/// One core's connections whose replies wait for the AOF, and that core's view of the AOF as of its last flush.
package struct HeldReplies {
    /// Each once.
    package var connections: [ConnectionIndex] = []
    package var acknowledged: Int64 = 0
    package var health = AOFStatus.Health.good
    /// Covers every write that a reply on this core reports or shows.
    package var journalEnd: Int64 = 0

    package init() {}
}
