import Hooks

/// PUBLISH commands that enter the replicas' stream when the earlier requests of their connections are answered, since only then are those
/// in the journal. Lives on the connections' core.
///
/// Bound: one for each place in a `ReplyOrder`.
struct HeldMessages {
    private var byConnection: [ConnectionIndex: [(ticket: UInt32, command: [UInt8])]] = [:]

    init() {}

    var isEmpty: Bool { byConnection.isEmpty }

    mutating func hold(_ command: [UInt8], of index: ConnectionIndex, before ticket: UInt32) {
        byConnection[index, default: []].append((ticket, command))
    }

    /// Removes the messages that no unanswered request precedes. Returns their commands, and whether any are left.
    /// - Parameter head: the first ticket that is not answered; nil if the connection is closed.
    mutating func take(of index: ConnectionIndex, before head: UInt32?) -> (commands: [UInt8], hasMore: Bool)
    {
        guard var held = byConnection.removeValue(forKey: index) else { return ([], false) }
        let count = held.prefix { message in head.map { Int32(bitPattern: $0 &- message.ticket) >= 0 } ?? true
        }.count
        let commands = held[..<count].flatMap(\.command)
        held.removeFirst(count)
        if !held.isEmpty { byConnection[index] = held }
        return (commands, !held.isEmpty)
    }
}
