import BasicContainers
import Bounds
import Buffers
import Hooks
import MemoryBudget

// `HELLO SHARED`: a proxy sends the commands of many clients over this connection, so one large reply must not close it.
// The output limits apply to each reply instead, and one that exceeds them is replaced by an error. What bounds the
// connection's total output is that its commands wait while it has a backlog.

extension Connection {
    /// After this long with a backlog, a shared connection is limited like any other.
    static var sharedBacklogMillisMax: Int64 { Bound.fixed(5000, .promised) }

    /// Whether its unread output is exempt from the limits. Never with pushes, which do not wait for a backlog.
    func isOutputExempt(at nowMillis: Int64) -> Bool {
        guard flags.intersection([.shared, .subscribed, .monitor, .tracking]) == .shared else { return false }
        return account?.backlogStart.map { nowMillis - $0 < Self.sharedBacklogMillisMax } ?? true
    }

    /// Replaces the reply written since `start` by an error if it is incomplete.
    mutating func replaceReplyOverLimit(since start: Int) {
        guard reply.isOverLimit else { return }
        reply.buffer.truncate(to: start)
        reply.buffer.append(ReplyCharge.placeholder)
        reply.limit = .max
    }
}
