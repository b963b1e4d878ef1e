import Bounds
import Hooks

/// What one core's clients take of `maxmemory-clients`. Lives on one core.
package struct ClientBudget {
    /// The sum of `Connection.countedBytes`.
    package var bytes = 0
    /// What `ClientMemory.buffered` includes of it.
    package var publishedBytes = 0
    /// No client that may be evicted is larger.
    package var largestBytes = 0
    /// The connection whose command is writing its reply at this moment.
    package var replying: ConnectionIndex?
    /// By connection index: pipelined input that waits for the node and is left out of `bytes`.
    private var backlogs: [ConnectionIndex: Int] = [:]
    /// Their sum.
    package private(set) var backlogBytes = 0

    package init() {}

    /// As much as a core's receive buffers hold by default, which can arrive before receiving is paused.
    package static var backlogBytesMax: Int { Bound.varied(32 << 20, atLeast: 1024) }

    /// Notes how much input of a connection waits for the node, and returns how much of that is exempt from the limit.
    ///
    /// The client is not to blame for it: the node reads ahead, and stops doing so by itself. A publisher's backlog would
    /// otherwise make it larger than each of the subscribers that fill the memory.
    package mutating func exemptBacklog(_ bytes: Int, of index: ConnectionIndex, atLeast least: Int) -> Int {
        if backlogBytes > 0, let old = backlogs.removeValue(forKey: index) { backlogBytes -= old }
        let exempt = min(bytes, Self.backlogBytesMax - backlogBytes)
        guard exempt >= least else { return 0 }
        backlogs[index] = exempt
        backlogBytes += exempt
        return exempt
    }
}
