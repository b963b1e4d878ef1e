import ClusterProtocol
import CommandSpecs
import Wire

// Subscriptions live on the subscriber's core, so no message can follow the confirmation that ends one.
extension CorePubSub {
    package func isSubscriber(_ client: Subscriptions.Client) -> Bool { subscriptions.bytes(of: client) > 0 }

    /// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE
    /// - Parameter bytesMax: `client-query-buffer-limit`, which also bounds a client's subscriptions.
    package mutating func subscribe(
        _ client: Subscriptions.Client, _ arguments: Arguments, _ kind: SubscriptionKind, bytesMax: Int,
        reply: inout ReplyWriter
    ) {
        guard subscriptions.bytes(of: client) < bytesMax else {
            return reply.error(
                "ERR this connection's subscriptions exceed client-query-buffer-limit" as StaticString)
        }
        for index in 1..<arguments.count {
            let name = arguments[index].copied()
            if subscriptions.add(client, to: name, kind) { directory.count(1, name, kind, core: id.index) }
            confirm(name, kind, subscribing: true, to: client, &reply)
        }
    }

    /// UNSUBSCRIBE, PUNSUBSCRIBE, SUNSUBSCRIBE
    package mutating func unsubscribe(
        _ client: Subscriptions.Client, _ arguments: Arguments, _ kind: SubscriptionKind,
        reply: inout ReplyWriter
    ) {
        let names = arguments.count > 1 ? arguments.names(from: 1) : subscriptions.names(kind, of: client)
        if names.isEmpty { confirm(nil, kind, subscribing: false, to: client, &reply) }
        for name in names {
            endSubscription(of: client, to: name, kind)
            confirm(name, kind, subscribing: false, to: client, &reply)
        }
    }

    /// A client is closed or reset.
    package mutating func endSubscriptions(of client: Subscriptions.Client) {
        for kind in SubscriptionKind.allCases {
            for name in subscriptions.names(kind, of: client) { endSubscription(of: client, to: name, kind) }
        }
    }

    /// Shard channels whose slots have moved to another primary are unsubscribed, so that clients follow them.
    package mutating func endMovedSubscriptions(routes: RoutingTable) {
        for name in subscriptions.names(.shardChannel) {
            var request = RoutingTable.Request(slot: Int(Slot.of(key: name.span.raw).rawValue))
            request.acceptsReplica = true
            guard case .refuse(let error) = routes.verdict(on: request), error.hasPrefix("MOVED") else {
                continue
            }
            for client in subscriptions.clients(of: name, .shardChannel) {
                endSubscription(of: client, to: name, .shardChannel)
                var frame = ReplyWriter(version: .v2)
                confirm(name, .shardChannel, subscribing: false, to: client, &frame)
                actions.request(.unsubscribed(client, frame: frame.buffer.bytes.from(1).copied()))
            }
        }
    }

    package static func confirmsByPush(_ command: CommandID) -> Bool {
        switch command {
        case .subscribe, .unsubscribe, .psubscribe, .punsubscribe, .ssubscribe, .sunsubscribe: true
        default: false
        }
    }

    /// The error for a command of a RESP2 subscriber, which could not tell most replies from messages; nil if the command may run.
    package static func refusalWhileSubscribed(of command: CommandID) -> String? {
        switch command {
        case .subscribe, .unsubscribe, .psubscribe, .punsubscribe, .ssubscribe, .sunsubscribe, .ping, .quit,
            .reset:
            nil
        default:
            "ERR Can't execute '\(CommandTable.spec(of: command).name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
        }
    }

    private mutating func endSubscription(
        of client: Subscriptions.Client, to name: [UInt8], _ kind: SubscriptionKind
    ) {
        if subscriptions.remove(client, from: name, kind) { directory.count(-1, name, kind, core: id.index) }
        if !deferredFrames.isEmpty, !isSubscriber(client) { deferredFrames[client] = nil }
    }

    private func confirm(
        _ name: [UInt8]?, _ kind: SubscriptionKind, subscribing: Bool, to client: Subscriptions.Client,
        _ reply: inout ReplyWriter
    ) {
        reply.push(3)
        reply.bulk(kind.word(subscribing: subscribing))
        if let name { reply.bulk(name.span.raw) } else { reply.null() }
        reply.integer(subscriptions.confirmedCount(kind, of: client))
    }
}

extension Arguments {
    func names(from first: Int) -> [[UInt8]] {
        var names: [[UInt8]] = []
        for index in first..<count { names.append(self[index].copied()) }
        return names
    }
}
