import BasicContainers
import Reactor
import Synchronization

/// One core's ends of the mail grid. Lives on one core.
///
/// A mailbox keeps the order of one sender, which is not enough for a pipeline: `SET data` goes to core A and `SET flag` to
/// core B. A client that has read the flag may reach A, directly or through a third core, before A has looked at the write.
/// So a turn that dispatched such writes ends with a *fence*:
///
/// 1. The sender posts all its envelopes, stamped with the shared clock; advances the clock; and only then lets them be
///    opened and sends its clients their replies.
/// 2. Whatever a client sends after seeing an effect of that turn therefore gets a later stamp than `SET data`, which is
///    already in A's mailbox.
/// 3. Before a core opens an envelope, or reads its own clients' requests, it handles all mail with an earlier stamp.
///
/// No core waits for another. Without fences the clock stands still and rule 3 costs one comparison.
struct PostOffice: ~Copyable {
    /// What has been taken out of one sender's mailbox.
    private struct Inbox {
        /// The oldest envelope that still holds messages.
        var head: Envelope?
        /// From the mailbox; envelopes in the overflow may come before it.
        var next: Envelope?
        /// Of the envelope after `head`.
        var sequence: UInt64 = 0
    }

    let id: CoreID
    /// Whether this turn ends with a fence.
    var needsFence = false
    /// By recipient; our own place is nil.
    private var senders = UniqueArray<MessageSender<Envelope>?>()
    private var postedCounts: [UInt64]
    /// By sender; our own place is nil.
    private var receivers = UniqueArray<MessageReceiver<Envelope>?>()
    private var inboxes: [Inbox]
    /// Nothing has to be handled before mail with a stamp up to this one.
    private var settledStamp: UInt64 = 0
    private let doorbells: [Doorbell]
    private let overflow: MailOverflow
    private let grid: MailGrid

    init(id: CoreID, grid: MailGrid) {
        self.id = id
        self.grid = grid
        doorbells = grid.doorbells
        overflow = grid.overflows[id.index]
        postedCounts = Array(repeating: 0, count: grid.coreCount)
        inboxes = Array(repeating: Inbox(), count: grid.coreCount)
        for index in 0..<grid.coreCount {
            let peer = CoreID(index)
            if peer == id {
                senders.append(nil)
                receivers.append(nil)
            } else {
                senders.append(MessageSender(grid.box(from: id, to: peer)))
                receivers.append(MessageReceiver(grid.box(from: peer, to: id)))
            }
        }
    }

    /// The stamp of what is posted, or received from a client, now.
    var stamp: UInt64 { grid.clock.value.load(ordering: .acquiring) }

    // MARK: Sending

    /// Posts a turn's messages for one core. `completeFence` follows the last call of a turn.
    mutating func post(_ messages: consuming [Message], to recipient: CoreID, stamp: UInt64) {
        guard !messages.isEmpty else { return }
        messages.reverse()
        let index = recipient.index
        let envelope = Envelope(
            messages: messages, sequence: postedCounts[index], stamp: stamp, isFenced: needsFence)
        postedCounts[index] += 1
        if senders[index]?.send(envelope) == true {
            _ = senders[index]?.publish()
        } else {
            grid.overflows[index].add(envelope, from: id.index)
        }
    }

    /// Lets the recipients open this turn's envelopes, if it needs a fence.
    mutating func completeFence() {
        guard needsFence else { return }
        needsFence = false
        let time = grid.clock.value.add(1, ordering: .acquiringAndReleasing).newValue
        grid.fences[id.index].value.store(time, ordering: .releasing)
    }

    /// Whether a core sleeps and has to be woken.
    func mustWake(_ core: CoreID) -> Bool { doorbells[core.index].claim() }

    // MARK: Receiving

    /// The next message of a core, or another core's that must be handled before it. Nil if that core has none.
    mutating func take(from sender: CoreID) -> Message? {
        guard let stamp = headStamp(sender.index), mayOpen(sender.index) else { return nil }
        if let older = take(before: stamp) { return older }
        return pop(sender.index)
    }

    /// The oldest message with an earlier stamp; nil if there is none.
    mutating func take(before stamp: UInt64) -> Message? {
        guard stamp > settledStamp else { return nil }
        var oldest: Int?
        var least = stamp
        var isSettled = true
        for sender in inboxes.indices {
            guard let head = headStamp(sender), head < stamp else { continue }
            isSettled = false
            // Nobody has seen any effect of a turn whose fence is incomplete.
            if head < least, mayOpen(sender) { (oldest, least) = (sender, head) }
        }
        if isSettled { settledStamp = stamp }
        guard let oldest else { return nil }
        return pop(oldest)
    }

    /// Fetches a sender's next envelope if none is at hand. Returns its stamp; nil if there is none.
    private mutating func headStamp(_ sender: Int) -> UInt64? {
        if let stamp = inboxes[sender].head?.stamp { return stamp }
        if inboxes[sender].next == nil, let envelope = receivers[sender]?.receive() {
            inboxes[sender].next = envelope
            receivers[sender]?.release()
        }
        let sequence = inboxes[sender].sequence
        let isNext = inboxes[sender].next?.sequence == sequence
        guard
            let head = isNext ? inboxes[sender].next.take() : overflow.take(sequence: sequence, from: sender)
        else { return nil }
        inboxes[sender].head = head
        inboxes[sender].sequence += 1
        return head.stamp
    }

    private func mayOpen(_ sender: Int) -> Bool {
        guard let head = inboxes[sender].head else { return false }
        return !head.isFenced || grid.fences[sender].value.load(ordering: .acquiring) > head.stamp
    }

    private mutating func pop(_ sender: Int) -> Message? {
        let message = inboxes[sender].head?.messages.popLast()
        if inboxes[sender].head?.messages.isEmpty == true { inboxes[sender].head = nil }
        return message
    }

    // MARK: Sleeping

    /// Announces that this core is about to sleep. Returns false if mail has come: then it must not. The sender of an envelope
    /// that cannot be opened yet rings after its fence.
    mutating func mayFallAsleep() -> Bool {
        doorbells[id.index].announceSleep()
        for sender in inboxes.indices {
            if headStamp(sender) != nil, mayOpen(sender) { return false }
        }
        return true
    }

    /// The core is awake.
    func wokeUp() { doorbells[id.index].announceAwake() }
}
