import Bounds
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

package typealias Locks = LockTable<Step, HopBatch>

/// What a core keeps for the waves and steps that it begins.
package struct OrderingState: ~Copyable {
    private static var recentMax: Int { Bound.varied(64, atLeast: 1) }
    private static var recentBytesMax: Int { Bound.varied(2048, atLeast: 16) }

    /// Whether a core is stalled, and when that was last looked at.
    var stalled = (isAny: false, at: UnixMillis(rawValue: 0))
    /// The connection whose requests were dispatched last while a core was stalled.
    var lastSender: ConnectionIndex?
    /// The step of a DEBUG RELOAD, which keeps all shards until the file is loaded. On the first core.
    package var reloadStep: Step?

    var waves = WaveTable()

    /// The latest small steps that this core began, in a ring. It keeps them until the other cores have let go, so that it is the
    /// one to free them: the allocator is much faster when a thread frees its own memory.
    private var recent: [Step?] = []
    private var nextRecent = 0

    // The rest is memory that every step needs for a moment. What is lent out is missing here meanwhile, so steps may nest.
    var split = KeySplit()
    var execShares = ExecShares()
    private var writer = ReplyWriter(version: .v2)

    init() {}

    /// Keeps a step that has just begun, if it is small, in place of the oldest.
    mutating func keepRecent(_ step: Step) {
        guard step.isDoneInFirstPhase, step.request.bytes.count <= Self.recentBytesMax else { return }
        if recent.isEmpty { recent = Array(repeating: nil, count: Self.recentMax) }
        recent[nextRecent] = step
        nextRecent = (nextRecent + 1) % Self.recentMax
    }

    /// An empty writer.
    mutating func borrowWriter(version: RESPVersion) -> ReplyWriter {
        var lent = ReplyWriter(version: version)
        swap(&lent.buffer, &writer.buffer)
        return lent
    }

    mutating func giveBack(_ lent: inout ReplyWriter) {
        lent.buffer.removeAll(keepingCapacity: lent.buffer.capacity <= Bound.varied(16 << 10, atLeast: 1))
        swap(&lent.buffer, &writer.buffer)
    }
}
