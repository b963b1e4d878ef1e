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
        if named.isEmpty { start([], confirmation(spec, kind, nil, client), nil, of: client) }
        for subscription in named where !client.isClosed {
            let parts = isAdding ? add(subscription, to: client) : remove(subscription, from: client)
            for part in parts {
                part.command.append(words: [words[0], subscription.name])
                part.details.subscription = subscription
                part.state.isRepeatable = true
            }
            start(parts, confirmation(spec, kind, subscription.name, client), .everything, of: client)
        }
        return true
    }

    private func add(_ subscription: Subscription, to client: Client) -> [Request] {
        guard client.subscriptions[subscription] == nil else { return [] }
        client.subscriptions[subscription] = []
        if subscription.kind == .shard { client.shardSubscriptionCount += 1 }
        let name = subscription.name
        let slot = subscription.kind == .shard ? Slot.of(key: name.span.raw) : Slot(0)
        let nodes: [ClusterTopology.Member?] = subscription.isNotification ? map.primaries : [nil]
        return nodes.map { node in
            let part = makeRequest(for: client)
            part.state.kind = .subscribe
            part.state.slot = slot
            part.details.node = node
            return part
        }
    }

    private func remove(_ subscription: Subscription, from client: Client) -> [Request] {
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
    ) -> ReplyMerge {
        var out = ReplyWriter(version: client.version)
        if client.version == .v2 { out.array(3) } else { out.push(3) }
        out.bulk(spec.name)
        if let name { out.bulk(bytes: name) } else { out.null() }
        let sharded = client.shardSubscriptionCount
        out.integer(kind == .shard ? sharded : client.subscriptions.count - sharded)
        return .fixed(out.buffer.array)
    }

    /// Handles a frame on a subscriber's connection. Returns false if it is the reply to a request.
    func relay(_ frame: RawSpan, to client: Client) -> Bool {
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
        guard type.hasSuffix("message"), let kind = Subscription.Kind(rawValue: String(type.dropLast(7)))
        else { return false }
        guard client.subscriptions[Subscription(kind: kind, name: name)] != nil, !client.isQuitting else {
            return true
        }
        answer(client) { out in
            out.buffer.append(UInt8(ascii: out.version == .v2 ? "*" : ">"))
            out.raw(frame.from(1))
        }
        return true
    }
}
