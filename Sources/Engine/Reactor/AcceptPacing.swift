/// Decides when an overloaded core stops accepting connections. Lives on one core.
///
/// A client that times out closes its connection and opens another, and the request that it leaves behind must still run. A core
/// that accepts them all soon works only for clients that have gone. The one place to shed that load without dropping a request is
/// before it is sent: while the listener's queue is full the kernel completes no handshake, and the connections that the core has
/// are answered in time. The queue is cut short meanwhile, because whoever waits in it has sent a request already.
///
/// A busy core alone is no reason, since its clients may be patient. Many must have left while their requests waited.
package struct AcceptPacing {
    /// What the listeners do next.
    package enum Action {
        case pause, resume
        /// Accept those in the queue, and stay paused.
        case takeQueued
    }

    /// So many departures in so short a time begin an overload.
    private static let departuresMin = 16
    private static let departureMillis: UInt64 = 100
    /// Connections with requests left over after a turn. So many keep the core busy, and wait little for each other.
    private static let waitingMin = 8
    /// A paused listener's queue, and how often it is emptied.
    package static let backlog: Int32 = 8
    private static let pauseMillis: UInt64 = 200
    /// An overload has ended after so long without a pause.
    private static let calmMillis: UInt64 = 2000

    private enum Phase {
        case calm
        case accepting(calmAt: Instant)
        case paused(until: Instant)
    }

    private var phase = Phase.calm
    private var departures = 0
    private var departuresEnd = Instant.past
    /// Since the queue was last emptied.
    private var accepts = 0

    /// From the first pause until the overload has ended.
    package private(set) var isShedding = false

    package init() {}

    /// For the log, when `isShedding` has changed.
    package var notice: String {
        isShedding
            ? "overloaded: many clients have left before their replies, so new connections are accepted slowly"
            : "no longer overloaded: new connections are accepted at once"
    }

    /// While it is not, `choose` has nothing to say.
    @inline(__always)
    package var isOverloaded: Bool {
        if case .calm = phase { false } else { true }
    }

    /// A client has left while its requests waited for their turn.
    package mutating func noteDeparture(at now: Instant) {
        if now >= departuresEnd {
            (departures, departuresEnd) = (0, now.advanced(byMillis: Self.departureMillis))
        }
        departures += 1
        if departures >= Self.departuresMin, !isOverloaded {
            phase = .accepting(calmAt: now.advanced(byMillis: Self.calmMillis))
        }
    }

    package mutating func noteAccepted() { accepts &+= 1 }

    /// At the end of a turn that has left the requests of `waiting` connections to the next.
    package mutating func choose(at now: Instant, waiting: Int) -> Action? {
        defer { isShedding = if case .paused = phase { true } else { isShedding && isOverloaded } }
        let nextLook = now.advanced(byMillis: Self.pauseMillis)
        switch phase {
        case .calm: return nil
        case .accepting where waiting >= Self.waitingMin:
            (phase, accepts) = (.paused(until: nextLook), Int(Self.backlog))
            return .pause
        case .accepting(let calmAt):
            if now >= calmAt { phase = .calm }
            return nil
        case .paused where waiting < Self.waitingMin:
            phase = .accepting(calmAt: now.advanced(byMillis: Self.calmMillis))
            return .resume
        case .paused(let until) where now < until: return nil
        case .paused where accepts < Self.backlog:
            // The queue was not full, so the clients have stopped reconnecting.
            phase = .calm
            return .resume
        case .paused:
            (phase, accepts) = (.paused(until: nextLook), 0)
            return .takeQueued
        }
    }
}

extension RingDriver where Self: ~Copyable {
    /// Has a TCP listener, whose queue is `backlog` long at other times, carry out the action.
    package mutating func follow(_ action: AcceptPacing.Action, onListener index: Int, backlog: Int32) {
        if action != .pause {
            setAccepting(true, index: index, backlog: action == .resume ? backlog : AcceptPacing.backlog)
        }
        if action != .resume {
            setAccepting(false, index: index, backlog: min(backlog, AcceptPacing.backlog))
        }
    }
}
