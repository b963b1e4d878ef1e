import CacheTables
import Commands
import Etcd
import Keyspace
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

    /// What one counts for besides its name.
    static let overheadBytes = 192
    /// So many are given up, or moved, at a time.
    static let sliceMax = 8192

    let kind: Kind
    let name: [UInt8]

    /// Keyspace notifications and hot keys do not cross the cluster bus, so they are subscribed to on every primary.
    var isNotification: Bool {
        kind != .shard && NotificationChannel.begins(name) || kind == .channel && name == HotKey.channel
    }

    var byteCount: Int { name.count + Self.overheadBytes }

    /// Whether every node gets its messages.
    var crossesBus: Bool { kind != .shard && !isNotification }
}

// A subscriber has backend connections of its own, so nodes count it. If one is lost the client is disconnected:
// subscribing again on its behalf would hide that it has missed messages.
extension Router {
    func changeSubscriptions(
        _ kind: Subscription.Kind, _ spec: CommandSpec, _ arguments: Arguments, of client: Client
    ) -> Bool {
        guard client.pending.isEmpty else { return false }
        guard spec.name == kind.rawValue + "subscribe" else {
            return unsubscribe(kind, spec, arguments, of: client)
        }
        guard arguments.count * Client.partOverheadBytes <= memory.share else {
            return refuse(client, "ERR the command has too many channels for the proxy's --total-buffer-mb")
        }
        let named = arguments.words.dropFirst().map { Subscription(kind: kind, name: $0) }
        let added = Set(named).reduce(0) { $0 + (client.subscriptions[$1] == nil ? $1.byteCount : 0) }
        guard client.subscriptionBytes + added <= options.clientBytesMax else {
            return refuse(
                client, "ERR the client's subscriptions would exceed the proxy's --client-buffer-mb")
        }
        guard memory.subscriptionBytes + added <= memory.share else {
            return refuse(
                client, "ERR the subscriptions of all clients would exceed the proxy's --total-buffer-mb")
        }
        subscribe(to: named, spec, name: arguments[0].copied(), of: client)
        return true
    }

    /// Gives up a slice of the subscriptions, and returns false if the command has to run again for the next.
    private func unsubscribe(
        _ kind: Subscription.Kind, _ spec: CommandSpec, _ arguments: Arguments, of client: Client
    ) -> Bool {
        var named: [Subscription] = []
        if arguments.count == 1 {
            named = Array(
                client.subscriptions.keys.lazy.filter { $0.kind == kind }.prefix(Subscription.sliceMax + 1))
            if named.isEmpty { start([], .fixed(confirmation(spec, kind, nil, client)), nil, of: client) }
        }
        for index in (1..<arguments.count).dropFirst(client.unsubscribedCount).prefix(
            Subscription.sliceMax + 1)
        {
            named.append(Subscription(kind: kind, name: arguments[index].copied()))
        }
        for subscription in named.prefix(Subscription.sliceMax) where !client.isClosed {
            let parts = remove(subscription, from: client)
            for part in parts { prepare(part, arguments[0].copied(), subscription) }
            let reply = confirmation(spec, kind, subscription.name, client)
            start(parts, .fixed(reply), .everything, of: client)
        }
        let isDone = named.count <= Subscription.sliceMax
        client.unsubscribedCount = isDone ? 0 : client.unsubscribedCount + Subscription.sliceMax
        if !isDone { resumeLater(client) }
        return isDone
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
        client.subscriptionBytes += subscription.byteCount
        memory.subscriptionBytes += subscription.byteCount
        client.moveAttempts.isAtHome = false
        if subscription.kind == .pattern { client.patternSubscriptionCount += 1 }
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
        client.subscriptionBytes -= subscription.byteCount
        memory.subscriptionBytes -= subscription.byteCount
        if subscription.kind == .pattern { client.patternSubscriptionCount -= 1 }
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
        client.moveAttempts.lastMessage = now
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
