import Hooks
import Reactor

/// The messages of one turn from one core to another. Owned by one core at a time; the recipient reuses it for its own mail.
final class Envelope: @unchecked Sendable {
    /// It stays unopened until its fence is complete.
    var stamp: (sender: CoreID, fence: Fence?) = (CoreID(0), nil)
    /// In reverse order: the recipient pops them.
    var messages: [Message] = []
    /// The address of the envelope that was posted before it; 0 if there is none. Only `Inbox` uses it.
    var below: UInt = 0
}

/// The inbox and the doorbell of every core. Shared; built once at start.
final class MailGrid: Sendable {
    let inboxes: [Inbox]
    let doorbells: [Doorbell]

    init(coreCount: Int) {
        inboxes = (0..<coreCount).map { _ in Inbox() }
        doorbells = (0..<coreCount).map { _ in Doorbell() }
    }

    deinit {
        for inbox in inboxes { inbox.deallocate() }
        for bell in doorbells { bell.deallocate() }
    }
}
