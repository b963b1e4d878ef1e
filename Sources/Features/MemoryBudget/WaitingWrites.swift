import Keyspace

/// The connections of one core whose next request waits for eviction. Lives on that core. Bound: one entry for each connection index.
///
/// Writes that have waited for the same eviction would all go at once, and each may store far more than it sends. So once those of a turn
/// have made the shard grow, the others wait for that too. They stay ahead of later writes.
package struct WaitingWrites {
    /// For each limit: how much writes had added above it when the request began to wait.
    package struct Marks {
        fileprivate var all: [(scope: KeyScope, added: Int?)] = []
        /// The request has been admitted, and comes again after waiting for something else.
        fileprivate var isAdmitted = false

        package init() {}

        subscript(scope: KeyScope) -> Int? {
            get { isAdmitted ? 0 : all.first { $0.scope == scope }?.added }
            set { if self[scope] == nil { all.append((scope, newValue)) } }
        }
    }

    private var marks: [Int: Marks] = [:]
    /// The shard's size when the first of them was tried in this turn.
    private var bytesAtFirstTry: Int?
    private var repeatedCount = 0

    mutating func beginTurn() { (bytesAtFirstTry, repeatedCount) = (nil, 0) }

    /// No write waits while no limit is passed.
    mutating func forgetAll() { if !marks.isEmpty { marks = [:] } }

    /// Nil if the connection's request has not waited. `growth` is that of the shard since the first such request of this turn.
    mutating func take(of connection: Int, shardBytes: Int) -> (marks: Marks, growth: Int)? {
        guard !marks.isEmpty, let found = marks.removeValue(forKey: connection) else { return nil }
        let least = min(bytesAtFirstTry ?? shardBytes, shardBytes)
        bytesAtFirstTry = least
        return (found, shardBytes - least)
    }

    /// Returns the connection's place among those that are tried in the next turn; nil for the last.
    package mutating func keep(_ new: Marks, of connection: Int, hasWaited: Bool) -> Int? {
        marks[connection] = new
        guard hasWaited else { return nil }
        repeatedCount += 1
        return repeatedCount - 1
    }

    package mutating func noteAdmitted(_ connection: Int) {
        marks[connection, default: Marks()].isAdmitted = true
    }

    /// A script has made another core's shard grow.
    package mutating func noteGrowth() { if !marks.isEmpty { marks = marks.mapValues { _ in Marks() } } }
}
