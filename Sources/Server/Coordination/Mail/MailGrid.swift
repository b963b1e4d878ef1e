import Hooks
import Reactor

/// The messages of one turn from one core to another. Owned by one core at a time; the recipient reuses it for its own mail.
final class Envelope: @unchecked Sendable {
    var sender = CoreID(0)
    /// In reverse order: the recipient pops them.
    var messages: [Message] = []
    /// It stays unopened until this is complete.
    var fence: Fence?
    /// Counts the envelopes that the recipient has taken out of its inbox.
    var arrival: UInt64 = 0
    /// The address of the envelope that was posted before it; 0 if there is none. Only `Inbox` uses it.
    var below: UInt = 0
}

/// The inbox and the doorbell of every core. Shared; built once at start.
package final class MailGrid: Sendable {
    let inboxes: [Inbox]
    package let doorbells: [Doorbell]

    package init(coreCount: Int) {
        inboxes = (0..<coreCount).map { _ in Inbox() }
        doorbells = (0..<coreCount).map { _ in Doorbell() }
    }

    deinit {
        for inbox in inboxes { inbox.deallocate() }
        for bell in doorbells { bell.deallocate() }
    }
}
