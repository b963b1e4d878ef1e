import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Synchronization

/// The connections over which a primary sends its stream to one replica. Shared by all cores.
///
/// They share one journal cursor. Whichever is free takes the next frame, so every byte is sent once, and each
/// connection's offsets rise.
package final class FlowGroup: Sendable {
    private struct State {
        var schedule: FlowSchedule
        /// At the first byte that no connection has taken. Nil once the link has ended.
        var cursor: Journal.Cursor?
        /// By flow: how far it has read a frame that takes several sends.
        var unfinished: [Int: Int64] = [:]
    }

    let token: String
    /// Its feed is flow 0. That core receives the acknowledgements and applies the limits.
    let request: SyncRequest
    let acknowledgedOffset = Atomic<Int64>(-1)
    private let journal: Journal
    private let takenOffset = Atomic<Int64>(-1)
    private let state: Mutex<State>

    init(
        token: String, request: SyncRequest, cursor: Journal.Cursor, journal: Journal, coreCount: Int,
        isCatchingUp: Bool
    ) {
        (self.token, self.request, self.journal) = (token, request, journal)
        let schedule = FlowSchedule(
            coreCount: coreCount, firstCore: request.core.index, isCatchingUp: isCatchingUp)
        state = Mutex(State(schedule: schedule, cursor: cursor))
    }

    /// Bytes before `offset` that no connection has taken. Takes no lock.
    func untakenBytes(before offset: Int64) -> Int64 { offset - takenOffset.load(ordering: .acquiring) }

    /// The cores to wake for what is left before `offset`: the one whose turn it is, and, if much is left, the feed's core,
    /// which applies the buffer limit and notes when the replica began to lag.
    package func coresToWake(before offset: Int64) -> (next: CoreID?, feed: CoreID?) {
        let untaken = untakenBytes(before: offset)
        guard untaken > 0 else { return (nil, nil) }
        let next = state.withLock { $0.schedule.nextCore }.map { CoreID($0) }
        return (next, untaken > FlowSchedule.leadBytesMax ? request.core : nil)
    }

    var sentBytes: [Int] { state.withLock { $0.schedule.sentBytes } }

    /// Bytes that the journal keeps for this replica.
    var lag: Int {
        state.withLock { state in
            let unfinished = state.unfinished.values.min().map { Int(journal.offset - $0) } ?? 0
            return max(unfinished, state.cursor.map { journal.lag(of: $0) } ?? 0)
        }
    }

    /// Nil if the link has ended.
    func admit(_ number: Int, on core: CoreID, anywhere: Bool) -> FlowSchedule.Admission? {
        state.withLock {
            $0.cursor == nil ? nil : $0.schedule.admit(number, on: core.index, anywhere: anywhere)
        }
    }

    func start(_ number: Int) { state.withLock { $0.schedule.start(number) } }

    func endCatchUp() { state.withLock { $0.schedule.endCatchUp() } }

    func maySend(_ number: Int) -> Bool { state.withLock { $0.cursor != nil && $0.schedule.maySend(number) } }

    /// The next frame, with a cursor that the caller closes. Nil if there is none, or it is another connection's turn.
    func takeFrame(for number: Int) -> (cursor: Journal.Cursor, offsets: Range<Int64>)? {
        state.withLock { state in
            guard let shared = state.cursor, state.schedule.maySend(number) else { return nil }
            let (cursor, offsets) = journal.split(shared, bytesMin: FlowSchedule.frameBytes)
            takenOffset.store(offsets.upperBound, ordering: .releasing)
            state.schedule.charge(number, bytes: offsets.count)
            return cursor.map { ($0, offsets) }
        }
    }

    func noteUnfinished(_ number: Int, at offset: Int64?) {
        state.withLock { $0.unfinished[number] = offset }
    }

    /// No frame is taken after this.
    func close() {
        state.withLock { if let cursor = $0.cursor.take() { journal.close(cursor) } }
        takenOffset.store(.max, ordering: .releasing)
    }
}

/// One connection of a group. Lives on the core that accepted it.
package final class FlowSender {
    let group: FlowGroup
    let number: Int
    package let client: ClientID
    /// Text that goes out before the first frame.
    var preamble = ""
    /// Ahead of its next frame, it tells the replica that it has caught up.
    var owesNotice = false
    /// What is left of the frame that it has taken.
    var frame: (cursor: Journal.Cursor, offsets: Range<Int64>)?
    /// When it sends a probe, unless it has sent more by then.
    ///
    /// TCP notices the loss of a connection's last packet only after 200 ms, and the replica can apply no later frame of any connection
    /// meanwhile. On a single connection the next write would reveal the loss; here that may take another one.
    private(set) var probeAt: Instant?

    init(group: FlowGroup, number: Int, client: ClientID) {
        (self.group, self.number, self.client) = (group, number, client)
    }

    func noteSend(at now: Instant) {
        if group.request.options.acceptsProbes { probeAt = now.advanced(byMillis: 3) }
    }

    /// True once when a probe is due.
    package func takeProbe(at now: Instant) -> Bool {
        guard let due = probeAt, due <= now else { return false }
        probeAt = nil
        return true
    }

    /// Whether it has something of its own to send, or the group has bytes before `offset` that any connection may take.
    package func hasMore(before offset: Int64) -> Bool {
        frame != nil || !preamble.isEmpty || owesNotice || group.untakenBytes(before: offset) > 0
    }

    /// The same, but the group's bytes count only if it is this connection's turn.
    package func hasBytesToSend(before offset: Int64) -> Bool {
        frame != nil || !preamble.isEmpty || owesNotice
            || group.untakenBytes(before: offset) > 0 && group.maySend(number)
    }
}
