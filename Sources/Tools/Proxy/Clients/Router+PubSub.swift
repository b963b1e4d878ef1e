import CacheTables
import Commands
import Etcd
import Wire

struct Subscription: Hashable {
    /// The raw value is the prefix of the command and message names.
    enum Kind: String {
        case channel = ""
        case pattern = "p"
        case shard = "s"

        init?(_ command: CommandID) {
            switch command {
            case .subscribe, .unsubscribe: self = .channel
            case .psubscribe, .punsubscribe: self = .pattern
            case .ssubscribe, .sunsubscribe: self = .shard
            default: return nil
            }
        }
    }

    /// Per client.
    static let countMax = 16384
    static let nameBytesMax = 4096

    let kind: Kind
    let name: [UInt8]

    /// Keyspace notifications and hot keys do not cross the cluster bus, so they are subscribed to on every primary.
    var isNotification: Bool {
        kind != .shard && name.starts(with: "__key".utf8) || kind == .channel && name == HotKey.channel
    }

    /// Whether every node gets its messages.
    var crossesBus: Bool { kind != .shard && !isNotification }
}

// A subscriber has backend connections of its own, so nodes count it. If one is lost the client is disconnected:
// subscribing again on its behalf would hide that it has missed messages.
extension Router {
    func changeSubscriptions(
        _ kind: Subscription.Kind, _ spec: CommandSpec, _ words: [[UInt8]], of client: Client
    ) -> Bool {
        guard client.pending.isEmpty else { return false }
        let isAdding = spec.name == kind.rawValue + "subscribe"
        guard words.count - 1 + (isAdding ? client.subscriptions.count : 0) <= Subscription.countMax,
            words.allSatisfy({ $0.count <= Subscription.nameBytesMax })
        else {
            return refuse(
                client,
                "ERR the proxy allows \(Subscription.countMax) subscriptions with names of up to \(Subscription.nameBytesMax) bytes"
            )
        }
        var named = words.dropFirst().map { Subscription(kind: kind, name: $0) }
        if named.isEmpty { named = client.subscriptions.keys.filter { $0.kind == kind } }
        if named.isEmpty { start([], .fixed(confirmation(spec, kind, nil, client)), nil, of: client) }
        if isAdding {
            subscribe(to: named, spec, name: words[0], of: client)
            return true
        }
        for subscription in named where !client.isClosed {
            let parts = remove(subscription, from: client)
            for part in parts { prepare(part, words[0], subscription) }
            let reply = confirmation(spec, kind, subscription.name, client)
            start(parts, .fixed(reply), .everything, of: client)
        }
        return true
    }

    private func prepare(_ part: Request, _ command: [UInt8], _ subscription: Subscription) {
        part.command.append(words: [command, subscription.name])
        part.details.subscription = subscription
        part.state.isRepeatable = true
    }

    /// As on one server, the client gets all of these subscriptions, or none and one error.
    private func subscribe(to named: [Subscription], _ spec: CommandSpec, name: [UInt8], of client: Client) {
        var (parts, confirmations) = ([Request](), [UInt8]())
        for subscription in named {
            for part in add(subscription, to: client) {
                prepare(part, name, subscription)
                parts.append(part)
            }
            confirmations += confirmation(spec, subscription.kind, subscription.name, client)
        }
        client.newSubscriptions = (Set(parts.compactMap(\.details.subscription)), false)
        let confirmed = ReplyMerge.fixed(confirmations)
        let merge = ReplyMerge.custom { [self] replies, out in
            if let new = client.newSubscriptions.take(), replies.contains(where: ReplyMerge.isError) {
                for subscription in new.all { withdraw(subscription, from: client) }
                // The message follows the error, and the client would take it for a reply.
                if new.hasMessage { client.isQuitting = true }
            }
            return confirmed.write(replies, into: &out)
        }
        start(parts, merge, .everything, of: client)
    }

    private func withdraw(_ subscription: Subscription, from client: Client) {
        for part in remove(subscription, from: client) {
            prepare(part, Array("\(subscription.kind.rawValue)unsubscribe".utf8), subscription)
            part.client = nil
            dispatch(part)
        }
    }

    private func add(_ subscription: Subscription, to client: Client) -> [Request] {
        guard client.subscriptions[subscription] == nil else { return [] }
        client.subscriptions[subscription] = []
        if subscription.kind == .shard { client.shardSubscriptionCount += 1 }
        let name = subscription.name
        let nodes: [ClusterTopology.Member?] = subscription.isNotification ? map.primaries : [nil]
        return nodes.map { node in
            let part = makeRequest(for: client)
            part.state.kind = .subscribe
            if subscription.kind == .shard {
                part.state.slot = Slot.of(key: name.span.raw)
            } else if node == nil {
                part.state.destination = .anyPrimary
            }
            part.details.node = node
            return part
        }
    }

    private func remove(_ subscription: Subscription, from client: Client) -> [Request] {
        if client.subscriptionMove?.sources[subscription] != nil { endMove(of: client, hasArrived: false) }
        guard let carriers = client.subscriptions.removeValue(forKey: subscription) else { return [] }
        if subscription.kind == .shard { client.shardSubscriptionCount -= 1 }
        return carriers.map { backend in
            let part = makeRequest(for: client)
            part.state.kind = .unsubscribe
            part.details.backend = backend
            return part
        }
    }

    private func confirmation(
        _ spec: CommandSpec, _ kind: Subscription.Kind, _ name: [UInt8]?, _ client: Client
    ) -> [UInt8] {
        var out = ReplyWriter(version: client.version)
        if client.version == .v2 { out.array(3) } else { out.push(3) }
        out.bulk(spec.name)
        if let name { out.bulk(bytes: name) } else { out.null() }
        let sharded = client.shardSubscriptionCount
        out.integer(kind == .shard ? sharded : client.subscriptions.count - sharded)
        return out.buffer.array
    }

    /// Handles a frame on a subscriber's connection. Returns false if it is the reply to a request.
    func relay(_ frame: RawSpan, from backend: Backend, to client: Client) -> Bool {
        guard case .element(let header) = ReplyElement.read(frame, at: 0), header.kind == .array,
            case .element(let first) = ReplyElement.read(frame, at: header.end),
            case .element(let second) = ReplyElement.read(frame, at: first.end)
        else { return false }
        let type = frame.extracting(first.payload).text
        let name = frame.extracting(second.payload).copied()
        if type == "sunsubscribe", client.subscriptions[Subscription(kind: .shard, name: name)] != nil {
            // The channel's slot has moved.
            close(client)
            return true
        }
        client.subscriptionMove?.noteReply(type, for: name, from: backend)
        guard type.hasSuffix("message"), let kind = Subscription.Kind(rawValue: String(type.dropLast(7)))
        else { return false }
        let subscription = Subscription(kind: kind, name: name)
        client.subscriptionMove?.noteMessage(frame, of: subscription, from: backend)
        guard let carriers = client.subscriptions[subscription], !client.isQuitting,
            carriers.isEmpty || carriers[0] === backend || !subscription.crossesBus
        else { return true }
        if client.newSubscriptions?.all.contains(subscription) == true {
            client.newSubscriptions?.hasMessage = true
        }
        answer(client) { out in
            out.buffer.append(UInt8(ascii: out.version == .v2 ? "*" : ">"))
            out.raw(frame.from(1))
        }
        return true
    }
}
