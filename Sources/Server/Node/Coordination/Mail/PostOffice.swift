import BasicContainers
import Bounds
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
/// So a turn that dispatched such commands ends with a `Fence`:
///
/// 1. The sender posts its envelopes, and an empty one to every core that has had mail from it since its last fence.
/// 2. It seals the fence, and draws its time from the node's `FenceClock`. Only then does it send its clients their replies.
/// 3. A recipient opens fenced envelopes by time. If a fence in its inbox is sealed and has no time yet, it draws one in the sender's
///    place. A fence that is not sealed, or not there yet, will get a later time than all that it has seen. So all cores use one order.
/// 4. Before a core opens any other envelope, or reads its own clients' requests, it opens those of sealed fences. Nobody has seen
///    an effect of any other.
///
/// No core waits for another. A clock for each core would not do: while a sender is held up between two of them, a fence that begins
/// after a later one's effects were seen can still get ahead of it. Tests/EndToEnd/cores/fence.pml tries every interleaving.
///
/// The logical time is a hybrid clock (Kulkarni and others, 2014): its high bits are milliseconds of the wall clock. A core raises the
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

    /// What this core keeps for each core, itself included.
    private struct Peer: ~Copyable {
        let inbox: Inbox
        let doorbell: Doorbell
        /// Its mail that has been taken out of the inbox, oldest first.
        var received = MailQueue()
        /// Whether it is listed in `senders`, and in `unfenced`.
        var isSender = false
        var isUnfenced = false
    }

    private static var fencesKept: Int { Bound.varied(8, atLeast: 1) }

    let id: CoreID
    /// Whether this turn ends with a fence.
    var needsFence = false
    /// Whether that fence has a wave or a step, which runs at one time on several cores.
    var hasTimedWave = false
    /// How far the logical time was ahead of the wall clock when this core last announced a millisecond.
    private var setBackMillis: Int64 = 0
    /// What `noteGate` was told last.
    private(set) var hasWaitingAtGate = false
    private let inbox: Inbox
    private var peers = UniqueArray<Peer>()
    /// Keeps the inboxes and doorbells alive.
    private let grid: MailGrid
    private let clock: FenceClock

    /// This turn's fence, from its first envelope on.
    private var fence: Fence?
    /// The fences of earlier turns. One that all its recipients are done with is reused.
    private var earlierFences = UniqueArray<Fence>()
    /// The cores that have had requests since the last fence, each once.
    private var unfenced = ReusedList<CoreID>()

    /// The senders whose queue may hold something, each once, in the order in which they are served.
    private var senders = ReusedList<CoreID>()
    /// Counts how often mail of one sender and turn has been taken out of the inbox.
    private var arrivals: UInt64 = 0
    /// Envelopes that arrived before this one can only have been caused by fences that are in `due` or done.
    private var firstUnchecked: UInt64 = 0
    /// Fenced envelopes that are not in `due` yet.
    private var fenced = ReusedList<Envelope>()
    /// The fenced envelopes that may be opened, in their order. Those before `nextDue` are done.
    private var due = ReusedList<Due>()
    private var nextDue = 0
    #if DEBUG
        /// Sees each message before the core handles it, for the simulation.
        var witness: ((Message) -> Void)?
    #endif

    init(id: CoreID, grid: MailGrid) {
        (self.id, self.grid, inbox, clock) = (id, grid, grid.inboxes[id.index], grid.clock)
        for (inbox, doorbell) in zip(grid.inboxes, grid.doorbells) {
            peers.append(Peer(inbox: inbox, doorbell: doorbell))
        }
    }

    // MARK: Sending

    /// Posts a turn's mail for one core, which may be this one, and empties `mail`. `completeFence` follows the last call of a turn.
    @inline(__always)
    mutating func post(_ mail: inout MailQueue, to recipient: CoreID) {
        if !needsFence, !peers[recipient.index].isUnfenced, !mail.hasOnlyReplies {
            peers[recipient.index].isUnfenced = true
            unfenced.append(recipient)
        }
        if case let count = mail.wakingCount, count > 0 { peers[recipient.index].inbox.countWaking(count) }
        guard let first = mail.release() else { return }
        first.sender = id
        if needsFence { fence(first, for: recipient) }
        peers[recipient.index].inbox.push(first)
    }

    private mutating func fence(_ envelope: Envelope, for recipient: CoreID) {
        if fence == nil { openFence() }
        guard let fence else { return }
        envelope.setFence(fence)
        envelope.withFence { $0.recipientCount += 1 }
        peers[recipient.index].inbox.countFenced(1)
        peers[recipient.index].isUnfenced = false
    }

    /// Lets the recipients open this turn's envelopes, if it needs a fence.
    mutating func completeFence(_ spare: inout SpareEnvelopes) {
        guard needsFence else { return }
        while let core = unfenced.popLast() {
            guard peers[core.index].isUnfenced else { continue }
            var nothing = MailQueue()
            nothing.append(nil, &spare)
            post(&nothing, to: core)
        }
        (needsFence, hasTimedWave) = (false, false)
        guard let fence = fence.take() else { return }
        fence.seal()
        fence.time(from: clock)
        if earlierFences.count < Self.fencesKept { earlierFences.append(fence) }
    }

    @inline(never)
    private mutating func openFence() {
        var index = 0
        while index < earlierFences.count, !earlierFences[index].isFree { index += 1 }
        if index < earlierFences.count { earlierFences.swapAt(index, earlierFences.count - 1) }
        let opened = index < earlierFences.count ? earlierFences.removeLast() : Fence()
        opened.reset()
        opened.setBackMillis = hasTimedWave ? setBackMillis : nil
        fence = opened
    }

    /// Whether mail lies in a core's inbox.
    func hasMail(for core: CoreID) -> Bool { !peers[core.index].inbox.isEmpty }

    /// Whether a core sleeps and has to be woken.
    @inline(__always)
    func mustWake(_ core: CoreID) -> Bool { peers[core.index].doorbell.claim() }

    // MARK: Receiving

    /// Empties the inbox. Returns whether there is any mail; then `orderMail` has to follow.
    ///
    /// A core that announces the present in between runs none of this mail at a time before its arrival: an earlier wave is then
    /// sealed, and is opened first.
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
        setBackMillis = setBack
        clock.raise(toMillis: wanted + setBack)
        guard !isEmpty else { return nil }
        fetch()
        var earliest = dueWaveMillis
        for index in fenced.indices {
            let wave = fenced[index].withFence { fence in
                fence.time(from: clock).flatMap(fence.waveMillis)
            }
            if let wave { earliest = min(earliest ?? wave, wave) }
        }
        return earliest
    }

    /// Counts what waits behind a step that holds the whole shard. Call it before the envelope or the turn that has brought that is over.
    @inline(__always)
    mutating func noteGate(hasWaiting: Bool) {
        guard hasWaiting != hasWaitingAtGate else { return }
        hasWaitingAtGate = hasWaiting
        inbox.countFenced(hasWaiting ? 1 : -1)
    }

    /// A message from the inbox that `mayEndWaits` has been handled.
    func noteWakingHandled() { inbox.countWaking(-1) }

    /// Whether a write that somebody may know of, and that may be for a blocked client, lies in a core's mail.
    func hasWakingMail(for core: CoreID) -> Bool {
        peers[core.index].inbox.fencedCount > 0 && peers[core.index].inbox.wakingCount > 0
    }

    /// A core's `Inbox.fencedCount`. Later fences get this millisecond of the wall clock or a later one, since their senders count their
    /// envelopes before they read the clock.
    func fencedCount(on core: CoreID, afterRaisingTo wanted: Int64) -> Int {
        clock.raise(toMillis: wanted + setBackMillis)
        return peers[core.index].inbox.fencedCount
    }

    /// The millisecond of the wave that is being opened, or of the next one that is due.
    @inline(__always) var dueWaveMillis: Int64? {
        for index in nextDue..<due.count {
            if let millis = due[index].waveMillis { return millis }
        }
        return nil
    }

    @inline(__always) var hasDue: Bool { !due.isEmpty }

    /// The next message that must be handled before all others, and before the requests of this core's clients.
    mutating func takeDue(_ spare: inout SpareEnvelopes) -> Message? {
        while let sender = nextDueSender() {
            if let message = peers[sender].received.open(&spare) { return message }
        }
        return nil
    }

    /// Forgets the due envelopes that are done, and returns the sender of the first that is not.
    @inline(__always) @discardableResult
    private mutating func nextDueSender() -> Int? {
        while nextDue < due.count {
            let (sender, arrival) = (due[nextDue].sender.index, due[nextDue].arrival)
            if let head = peers[sender].received.first, head.arrival <= arrival { return sender }
            nextDue &+= 1
            inbox.countFenced(-1)
        }
        due.removeAll()
        nextDue = 0
        return nil
    }

    /// The next message of a core, or another core's that must be handled before it. Nil if that core has none.
    @inline(__always)
    mutating func take(from sender: CoreID, _ spare: inout SpareEnvelopes) -> Message? {
        if hasDue, let message = takeDue(&spare) { return message }
        guard let head = peers[sender.index].received.first, !head.hasFence, head.arrival < firstUnchecked
        else { return nil }
        return peers[sender.index].received.open(&spare)
    }

    /// No mail is waiting.
    var isEmpty: Bool { senders.isEmpty && inbox.isEmpty }

    /// How many cores have mail here.
    var senderCount: Int { senders.count }

    /// One of the cores that have mail here.
    func sender(_ position: Int) -> CoreID { senders[position] }

    /// The first `count` senders have had their turn: those with mail left go behind the others.
    mutating func rotateSenders(by count: Int) {
        noteSituation("a time slice ends within a wave", if: hasDue)
        // The time slice may have ended with a wave's last message. That wave must not hold the clock back when the next mail comes.
        if hasDue { nextDueSender() }
        for position in 0..<count {
            let sender = senders[position]
            peers[sender.index].isSender = !peers[sender.index].received.isEmpty
            if peers[sender.index].isSender { senders.append(sender) }
        }
        senders.removeFirst(count)
    }

    private mutating func fetch() {
        guard !inbox.isEmpty else { return }
        var next = inbox.takeAll()
        while let first = next {
            next = first.below
            let sender = first.sender
            if first.hasFence { fenced.append(first) }
            peers[sender.index].received.adopt(first, arrival: arrivals)
            arrivals &+= 1
            guard !peers[sender.index].isSender else { continue }
            peers[sender.index].isSender = true
            senders.append(sender)
        }
    }

    /// Moves the envelopes of sealed fences to `due`.
    private mutating func orderFenced() {
        var limit: UInt64 = 0
        for index in fenced.indices {
            limit = max(limit, fenced[index].withFence { $0.time(from: clock) ?? 0 })
        }
        guard limit > 0 else { return }
        // Every fence with an earlier time has been posted by now.
        fetch()
        var kept = 0
        for index in fenced.indices {
            let envelope = fenced[index]
            let placed = envelope.withFence { fence -> Due? in
                guard let time = fence.time(from: clock), time <= limit else { return nil }
                return Due(
                    time: time, sender: envelope.sender, arrival: envelope.arrival,
                    waveMillis: fence.waveMillis(at: time))
            }
            if let placed {
                envelope.dropFence()
                insert(placed)
            } else {
                fenced[kept] = envelope
                kept &+= 1
            }
        }
        fenced.truncate(to: kept)
    }

    /// Most mail arrives in the order of its times, so an entry seldom moves far.
    @inline(__always)
    private mutating func insert(_ entry: Due) {
        var place = due.count
        due.append(entry)
        while place > nextDue, case let before = due[place &- 1], before.time > entry.time {
            due[place] = before
            place &-= 1
        }
        due[place] = entry
    }

    // MARK: Sleeping

    /// Announces that this core is about to sleep. Returns false if mail has come: then it must not. The sender of an envelope
    /// that cannot be opened yet rings after its fence.
    mutating func mayFallAsleep() -> Bool {
        peers[id.index].doorbell.announceSleep()
        fetch()
        for position in senders.indices {
            guard let head = peers[senders[position].index].received.first else { continue }
            if !head.hasFence || head.withFence(\.isSealed) { return false }
        }
        return true
    }

    /// The core is awake.
    func wokeUp() { peers[id.index].doorbell.announceAwake() }
}
