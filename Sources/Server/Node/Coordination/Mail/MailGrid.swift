import Reactor

/// The inbox and the doorbell of every core, and the clock of their fences. Shared; built once at start.
final class MailGrid: Sendable {
    let inboxes: [Inbox]
    let doorbells: [Doorbell]
    let clock = FenceClock()

    init(coreCount: Int) {
        inboxes = (0..<coreCount).map { _ in Inbox() }
        doorbells = (0..<coreCount).map { _ in Doorbell() }
    }

    deinit {
        var unread = MailQueue()
        for inbox in inboxes {
            var next = inbox.takeAll()
            while let mail = next {
                next = mail.below
                unread.adopt(mail, arrival: 0)
            }
            inbox.deallocate()
        }
        for bell in doorbells { bell.deallocate() }
    }
}
