import Reactor
import Wire

/// A client's subscriptions on their way to another node. For a moment both nodes have them, and the client gets the old one's messages.
///
/// If both have sent the same messages since the comparison began, they are at the same point, and the new one takes over without a gap or a
/// repeat. A message that was under way when it began spoils the comparison, and a later move tries again.
final class SubscriptionMove {
    let target: Backend
    let sources: [Subscription: Backend]
    let began: Instant
    fileprivate var unconfirmed: Set<Subscription>
    fileprivate var comparedSince: Instant?
    /// The sum of the hashes of the old nodes' messages, less that of the new node's.
    private var difference = 0
    /// The hashes of each side's first message, how many messages have equalled their side's first, and how many there were.
    private var first: (source: Int?, target: Int?)
    private var (countOfFirst, count, countAtLastTick) = (0, 0, 0)

    fileprivate init(of sources: [Subscription: Backend], to target: Backend, at now: Instant) {
        (self.sources, self.target, began, unconfirmed) = (sources, target, now, Set(sources.keys))
    }

    func noteReply(_ type: String, for name: [UInt8], from backend: Backend) {
        guard backend === target, type == "subscribe" || type == "psubscribe" else { return }
        unconfirmed.remove(Subscription(kind: type == "subscribe" ? .channel : .pattern, name: name))
    }

    func noteMessage(_ frame: RawSpan, of subscription: Subscription, from backend: Backend) {
        guard comparedSince != nil, let source = sources[subscription] else { return }
        guard backend === source || backend === target else { return }
        let hash = frame.copied().hashValue
        if backend === source {
            first.source = first.source ?? hash
        } else {
            first.target = first.target ?? hash
        }
        if hash == (backend === source ? first.source : first.target) { countOfFirst += 1 }
        difference &+= backend === source ? hash : 0 &- hash
        count += 1
    }

    /// Once a tick. Equal messages can hide that one side is ahead, so that takes a unique first message, or a tick without any.
    fileprivate func areAtSamePoint() -> Bool {
        let isQuiet = exchange(&countAtLastTick, with: count) == count
        return difference == 0 && (isQuiet || first.source == first.target && countOfFirst == 2 && count > 2)
    }
}

/// When a client's subscriptions are moved next. Attempts get rarer, and in the end wait for a pause in its messages.
struct MoveAttempts {
    private static let countMax = 8

    /// The node that they are to move to.
    fileprivate var home: String?
    /// Nothing is left to move there.
    var isAtHome = false
    var lastMessage = Instant.past
    fileprivate var backoff = Backoff()
    fileprivate var next = Instant.past

    init(home: String? = nil) { self.home = home }

    fileprivate mutating func noteFailure(at now: Instant) {
        let millis = backoff.pauseMillis(after: .refused, at: now.nanoseconds)
        next = now.advanced(byMillis: backoff.count < Self.countMax ? millis : 8 * millis)
    }

    fileprivate func isDue(at now: Instant) -> Bool {
        !isAtHome && now >= next
            && (backoff.count < Self.countMax || now >= lastMessage.advanced(byMillis: 1000))
    }
}

// Subscribers belong on the node that gets PUBLISH, which accepts no message while it hangs. After an outage or a hand-over they are on
// another node. If that one hung, messages would be accepted and lost.
extension Router {
    /// For one thread. Each move takes another connection.
    private static let movesMax = 256
    /// A client with more stays where it is. Moved in parts, it would get its messages from two nodes, and out of order.
    private static let movedSubscriptionsMax = 16_384
    private static let moveMillisMax: UInt64 = 1000
    /// Long enough for the earlier messages to cross the cluster bus.
    private static let comparisonMillisMin: UInt64 = 200

    /// At every tick.
    func moveSubscriptions() {
        for client in awake.clients { if let move = client.subscriptionMove { advance(move, of: client) } }
        guard now >= nextSubscriptionMoves, memory.subscriptionBytes > 0, hasFileForClient,
            let first = map.liveShards.first,
            let home = map.owner(of: first.slot)
        else { return }
        nextSubscriptionMoves = now.advanced(byMillis: Self.moveMillisMax)
        let node = map.nodeIDs[map.endpoints[home]]
        let elsewhere = clients.values.filter { client in
            guard client.subscriptions.count > client.shardSubscriptionCount else { return false }
            if client.moveAttempts.home != node { client.moveAttempts = MoveAttempts(home: node) }
            return client.pending.isEmpty && client.subscriptionMove == nil
                && client.moveAttempts.isDue(at: now)
                && client.ownBackends.contains { $0.key.purpose == .subscriber && $0.nodeID != node }
        }
        var room = Self.movesMax
        for client in elsewhere.shuffled() where room > 0 {
            var sources: [Subscription: Backend] = [:]
            for (subscription, carriers) in client.subscriptions {
                guard let carrier = carriers.first, carrier.nodeID != node, subscription.crossesBus else {
                    continue
                }
                sources[subscription] = carrier
                if sources.count > Self.movedSubscriptionsMax { break }
            }
            if sources.count > Self.movedSubscriptionsMax { sources = [:] }
            client.moveAttempts.isAtHome = sources.isEmpty
            // Another login may not be allowed these channels.
            guard !sources.isEmpty, sources.values.allSatisfy({ $0.login === client.login }) else { continue }
            let target = backend(home, .v2, .subscriber, client.login, owner: client)
            guard target.requests.isEmpty else { continue }
            wake(client)
            client.subscriptionMove = SubscriptionMove(of: sources, to: target, at: now)
            for subscription in sources.keys { tell(target, to: "subscribe", subscription, of: client) }
            room -= 1
        }
    }

    private func advance(_ move: SubscriptionMove, of client: Client) {
        if move.target.isClosed || now >= move.began.advanced(byMillis: Self.moveMillisMax) {
            return endMove(of: client, hasArrived: false)
        }
        guard move.unconfirmed.isEmpty else { return }
        guard let since = move.comparedSince else {
            move.comparedSince = now
            // This changes nothing. The reply shows that the old node is not holding messages back because it stalls.
            for (subscription, source) in move.sources where source.requests.isEmpty {
                tell(source, to: "subscribe", subscription, of: client)
            }
            return
        }
        if move.sources.values.contains(where: { !$0.requests.isEmpty }) {
            move.comparedSince = now
        } else if move.areAtSamePoint(), now >= since.advanced(byMillis: Self.comparisonMillisMin) {
            endMove(of: client, hasArrived: true)
        }
    }

    func endMove(of client: Client, hasArrived: Bool) {
        guard let move = client.subscriptionMove.take() else { return }
        if hasArrived {
            for subscription in move.sources.keys { client.subscriptions[subscription] = [move.target] }
            client.moveAttempts.backoff.reset()
        } else {
            client.moveAttempts.noteFailure(at: now)
        }
        let carriers = Set(client.subscriptions.values.joined().map { ObjectIdentifier($0) })
        for (subscription, source) in move.sources {
            let spare = hasArrived ? source : move.target
            if client.pending.isEmpty, !carriers.contains(ObjectIdentifier(spare)) {
                close(spare, because: "subscriptions could not be moved there")
            } else {
                tell(spare, to: "unsubscribe", subscription, of: client)
            }
        }
    }

    /// The client gets no reply.
    private func tell(_ backend: Backend, to verb: String, _ subscription: Subscription, of client: Client) {
        let request = makeRequest(for: client)
        request.command.append(words: [Array((subscription.kind.rawValue + verb).utf8), subscription.name])
        (request.client, request.state.isRepeatable) = (nil, true)
        send(request, over: backend)
    }
}
