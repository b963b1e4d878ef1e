import Hooks
import Reactor

/// Sends and receives one core's mail. Lives on that core.
///
/// Mail from one sender keeps its order, which is not enough in two cases:
///
/// - A pipeline sends `SET data` to core A and `SET flag` to core B. A client that has read the flag may reach A, directly or
///   through a third core, before A has looked at the write.
/// - Two steps that meet on two shards must lock in the same order on both, or they deadlock.
///
/// So a turn that dispatched such commands ends with a `Fence`. This is Skeen's atomic multicast, over shared memory:
///
/// 1. The sender posts its envelopes, and an empty one to every core that has had mail from it since its last fence.
/// 2. It completes the fence with a time later than the clocks of all recipients, and raises those clocks to it. Only then does it
///    send its clients their replies.
/// 3. A recipient opens fenced envelopes by time, and by sender where times are equal. Before it opens one, it postpones the
///    incomplete fences in its inbox past that time; those that come later see its clock. So all cores use one order.
/// 4. Before a core opens any other envelope, or reads its own clients' requests, it opens those of complete fences. Nobody has seen
///    an effect of an incomplete one.
///
/// No core waits for another, and a fence touches only the cores that it concerns.
///
/// The logical time is a hybrid clock (Kulkarni and others, 2014): its high bits are milliseconds of the wall clock. A core raises its
/// clock before it uses a new millisecond (`announce`), and then looks for fences. So a fence names one millisecond at which no recipient
/// has expired a key yet, and all shards run their parts of a wave at that millisecond. What the wall clock has been set back by is added
/// to the logical time, which therefore never runs ahead of it.
struct PostOffice: ~Copyable {
    /// A fenced envelope whose place in the order is certain.
    private struct Due {
        let time: UInt64
        let sender: CoreID
        let arrival: UInt64
        let waveMillis: Int64?
    }

    /// An envelope that has been taken out of the inbox. Its fields are copied here, because each access to a field of a class is checked at
    /// run time.
    private struct Received {
        let envelope: Envelope
        let sender: CoreID
        let fence: Fence?
        /// Counts the envelopes that this core has taken out of its inbox.
        let arrival: UInt64
    }

    /// Envelopes kept for reuse, and how many messages such a one may have room for.
    private static let spareEnvelopesMax = 256
    private static let spareMessagesMax = 256
    private static let fencesKept = 8

    let id: CoreID
    /// Whether this turn ends with a fence.
    var needsFence = false
    /// Whether that fence has a wave or a step, which runs at one time on several cores.
    var hasTimedWave = false
    /// The latest millisecond that this core has announced, in logical time, and how far that is ahead of the wall clock.
    private var (millis, setBackMillis): (Int64, Int64) = (0, 0)
    /// What `noteGate` was told last.
    private var hasWaitingAtGate = false
    private let inboxes: [Inbox]
    private let doorbells: [Doorbell]
    /// Keeps the inboxes and doorbells alive.
    private let grid: MailGrid
    private var spareEnvelopes: [Envelope] = []

    /// This turn's fence, from its first envelope on.
    private var fence: Fence?
    /// The fences of earlier turns. One that no recipient holds any more is reused.
    private var earlierFences: [Fence] = []
    private var lastFenceTime: UInt64 = 0
    /// The cores that have had requests since the last fence, each once.
    private var unfenced: [CoreID] = []
    private var isUnfenced: [Bool]

    /// By sender: what has been taken out of the inbox, oldest first.
    private var queues: [[Received]]
    /// The senders whose queue may hold something, each once, in the order in which they are served.
    private var senders: [CoreID] = []
    private var isSender: [Bool]
    private var incoming: [Envelope] = []
    private var arrivals: UInt64 = 0
    /// Envelopes that arrived before this one can only have been caused by fences that are in `due` or done.
    private var firstUnchecked: UInt64 = 0
    /// Fenced envelopes that are not in `due` yet.
    private var fenced: [Received] = []
    /// The fenced envelopes that may be opened, with the next one at the end.
    private var due: [Due] = []

    init(id: CoreID, grid: MailGrid) {
        self.id = id
        self.grid = grid
        inboxes = grid.inboxes
        doorbells = grid.doorbells
        isUnfenced = Array(repeating: false, count: inboxes.count)
        isSender = isUnfenced
        queues = Array(repeating: [], count: inboxes.count)
    }

    // MARK: Sending

    /// Posts a turn's messages for one core, which may be this one, and empties `messages`. `completeFence` follows the last call
    /// of a turn.
    mutating func post(_ messages: inout [Message], to recipient: CoreID) {
        let envelope = spareEnvelopes.popLast() ?? Envelope()
        if needsFence {
            let fence = openFence()
            fence.recipients.append(recipient)
            inboxes[recipient.index].countFenced(1)
            isUnfenced[recipient.index] = false
        } else if !isUnfenced[recipient.index], !messages.allSatisfy(\.isReplies) {
            isUnfenced[recipient.index] = true
            unfenced.append(recipient)
        }
        envelope.stamp = (id, needsFence ? fence : nil)
        messages.reverse()
        swap(&messages, &envelope.messages)
        inboxes[recipient.index].push(envelope)
    }

    /// Lets the recipients open this turn's envelopes, if it needs a fence.
    mutating func completeFence() {
        guard needsFence else { return }
        while let core = unfenced.popLast() {
            var nothing: [Message] = []
            if isUnfenced[core.index] { post(&nothing, to: core) }
        }
        (needsFence, hasTimedWave) = (false, false)
        guard let fence = fence.take() else { return }
        var latest = max(lastFenceTime, Fence.time(atMillis: millis))
        for core in fence.recipients { latest = max(latest, inboxes[core.index].clock) }
        lastFenceTime = fence.complete(notBefore: latest + 1)
        fence.raiseClocks { inboxes[$0.index].raiseClock(to: lastFenceTime) }
        if earlierFences.count < Self.fencesKept { earlierFences.append(fence) }
    }

    private mutating func openFence() -> Fence {
        if let fence { return fence }
        var index = 0
        while index < earlierFences.count, !isKnownUniquelyReferenced(&earlierFences[index]) { index += 1 }
        let opened = index < earlierFences.count ? earlierFences.remove(at: index) : Fence()
        opened.reset()
        opened.setBackMillis = hasTimedWave ? setBackMillis : nil
        fence = opened
        return opened
    }

    /// Whether mail lies in a core's inbox.
    func hasMail(for core: CoreID) -> Bool { !inboxes[core.index].isEmpty }

    /// Whether a core sleeps and has to be woken.
    func mustWake(_ core: CoreID) -> Bool { doorbells[core.index].claim() }

    // MARK: Receiving

    /// Empties the inbox. Returns whether there is any mail; then `orderMail` has to follow.
    ///
    /// A core that announces the present in between runs none of this mail at a time before its arrival: an earlier wave is then
    /// complete, and is opened first.
    @inline(__always)
    mutating func takeInMail() -> Bool {
        if isEmpty { return false }
        fetch()
        firstUnchecked = arrivals
        return true
    }

    /// Finds out what may be opened.
    @inline(__always)
    mutating func orderMail() {
        if !fenced.isEmpty { orderFenced() }
    }

    /// Announces that this core wants to go on to a millisecond of the wall clock. Returns the time of the earliest wave that it has yet
    /// to run; all that come later have this millisecond or a later one.
    mutating func announce(millis wanted: Int64, setBack: Int64) -> Int64? {
        (millis, setBackMillis) = (wanted + setBack, setBack)
        inboxes[id.index].raiseClock(to: Fence.time(atMillis: millis))
        guard !isEmpty else { return nil }
        fetch()
        var earliest = dueWaveMillis
        for envelope in fenced {
            guard let fence = envelope.fence,
                let time = fence.time(orPostponePast: Fence.time(atMillis: millis)),
                let wave = fence.waveMillis(at: time)
            else { continue }
            earliest = min(earliest ?? wave, wave)
        }
        return earliest
    }

    /// Counts what waits behind a step that holds the whole shard. Call it before the envelope or the turn that has brought that is over.
    @inline(__always)
    mutating func noteGate(hasWaiting: Bool) {
        guard hasWaiting != hasWaitingAtGate else { return }
        hasWaitingAtGate = hasWaiting
        inboxes[id.index].countFenced(hasWaiting ? 1 : -1)
    }

    /// A core's `Inbox.fencedCount`. Later fences get this millisecond of the wall clock or a later one, since their senders count their
    /// envelopes before they read the clock.
    func fencedCount(on core: CoreID, afterRaisingTo wanted: Int64) -> Int {
        inboxes[core.index].raiseClock(to: Fence.time(atMillis: wanted + setBackMillis))
        return inboxes[core.index].fencedCount
    }

    /// The millisecond of the wave that is being opened, or of the next one that is due.
    @inline(__always) var dueWaveMillis: Int64? {
        due.isEmpty ? nil : due.last { $0.waveMillis != nil }?.waveMillis
    }

    @inline(__always) var hasDue: Bool { !due.isEmpty }

    /// The next message that must be handled before all others, and before the requests of this core's clients.
    mutating func takeDue() -> Message? {
        while let next = due.last {
            guard let head = queues[next.sender.index].first, head.arrival <= next.arrival else {
                due.removeLast()
                inboxes[id.index].countFenced(-1)
                continue
            }
            if let message = pop(from: next.sender) { return message }
        }
        return nil
    }

    /// The next message of a core, or another core's that must be handled before it. Nil if that core has none.
    mutating func take(from sender: CoreID) -> Message? {
        if let message = takeDue() { return message }
        guard let head = queues[sender.index].first, head.fence == nil, head.arrival < firstUnchecked else {
            return nil
        }
        return pop(from: sender)
    }

    /// No mail is waiting.
    var isEmpty: Bool { senders.isEmpty && inboxes[id.index].isEmpty }

    /// How many cores have mail here.
    var senderCount: Int { senders.count }

    /// One of the cores that have mail here.
    func sender(_ position: Int) -> CoreID { senders[position] }

    /// The first `count` senders have had their turn: those with mail left go behind the others.
    mutating func rotateSenders(by count: Int) {
        for position in 0..<count {
            let sender = senders[position]
            if queues[sender.index].isEmpty { isSender[sender.index] = false } else { senders.append(sender) }
        }
        senders.removeFirst(count)
    }

    private mutating func fetch() {
        guard !inboxes[id.index].isEmpty else { return }
        inboxes[id.index].takeAll(into: &incoming)
        while let envelope = incoming.popLast() {
            let (sender, fence) = exchange(&envelope.stamp, with: (id, nil))
            let received = Received(envelope: envelope, sender: sender, fence: fence, arrival: arrivals)
            arrivals += 1
            if fence != nil { fenced.append(received) }
            queues[sender.index].append(received)
            guard !isSender[sender.index] else { continue }
            isSender[sender.index] = true
            senders.append(sender)
        }
    }

    /// Moves the envelopes of complete fences to `due`.
    private mutating func orderFenced() {
        var limit: UInt64 = 0
        for envelope in fenced { limit = max(limit, envelope.fence?.time ?? 0) }
        guard limit > 0 else { return }
        inboxes[id.index].raiseClock(to: limit)
        // Whoever posts from here on sees that clock.
        fetch()
        var kept = 0
        for index in fenced.indices {
            let envelope = fenced[index]
            if let fence = envelope.fence, let time = fence.time(orPostponePast: limit), time <= limit {
                fence.raiseClocks { inboxes[$0.index].raiseClock(to: time) }
                due.append(
                    Due(
                        time: time, sender: envelope.sender, arrival: envelope.arrival,
                        waveMillis: fence.waveMillis(at: time)))
            } else {
                fenced.swapAt(kept, index)
                kept += 1
            }
        }
        fenced.removeLast(fenced.count - kept)
        if due.count > 1 { due.sort { ($0.time, $0.sender.index) > ($1.time, $1.sender.index) } }
    }

    /// The next message of the envelope at the head of its queue; nil if it came empty.
    private mutating func pop(from sender: CoreID) -> Message? {
        func next(of messages: inout [Message]) -> (Message?, left: Int, room: Int) {
            (messages.popLast(), messages.count, messages.capacity)
        }
        let envelope = queues[sender.index][0].envelope
        let (message, left, room) = next(of: &envelope.messages)
        guard left == 0 else { return message }
        queues[sender.index].removeFirst()
        if spareEnvelopes.count < Self.spareEnvelopesMax, room <= Self.spareMessagesMax {
            spareEnvelopes.append(envelope)
        }
        return message
    }

    // MARK: Sleeping

    /// Announces that this core is about to sleep. Returns false if mail has come: then it must not. The sender of an envelope
    /// that cannot be opened yet rings after its fence.
    mutating func mayFallAsleep() -> Bool {
        doorbells[id.index].announceSleep()
        fetch()
        for sender in senders {
            guard let head = queues[sender.index].first else { continue }
            if head.fence == nil || head.fence?.time != nil { return false }
        }
        return true
    }

    /// The core is awake.
    func wokeUp() { doorbells[id.index].announceAwake() }
}
