import Service
import PubSub
import Commands
import Wire
import ClusterProtocol

// Subscriptions live on the subscriber's core, so no message can follow the confirmation that ends one.
extension CoreState {
    /// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE
    mutating func subscribe(_ index: Int, _ call: borrowing Call, _ kind: SubscriptionKind) {
        guard connections[index].flags.isDisjoint(with: .replicationLink) else { return }
        guard pubsub.subscriptions.bytes(of: index) < tuning.queryBufferLimit else {
            return connections[index].reply.error(
                "ERR this connection's subscriptions exceed client-query-buffer-limit" as StaticString)
        }
        connections[index].flags.insert(.subscribed)
        for name in Self.names(in: call, from: 1) {
            if !pubsub.subscriptions.has(name, kind) {
                node.subscriptions.count(1, name, kind, core: id.index)
            }
            pubsub.subscriptions.add(index, to: name, kind)
            confirm(name, kind, subscribing: true, to: index)
        }
    }

    /// UNSUBSCRIBE, PUNSUBSCRIBE, SUNSUBSCRIBE
    mutating func unsubscribe(_ index: Int, _ call: borrowing Call, _ kind: SubscriptionKind) {
        let names =
            call.arguments.count > 1
            ? Self.names(in: call, from: 1) : pubsub.subscriptions.names(kind, of: index)
        if names.isEmpty { confirm(nil, kind, subscribing: false, to: index) }
        for name in names {
            endSubscription(of: index, to: name, kind)
            confirm(name, kind, subscribing: false, to: index)
        }
    }

    /// The connection is closed or reset.
    mutating func endSubscriptions(of index: Int) {
        guard connections[index].flags.contains(.subscribed) else { return }
        for kind in SubscriptionKind.allCases {
            for name in pubsub.subscriptions.names(kind, of: index) {
                endSubscription(of: index, to: name, kind)
            }
        }
    }

    private mutating func endSubscription(of index: Int, to name: [UInt8], _ kind: SubscriptionKind) {
        guard pubsub.subscriptions.has(name, kind) else { return }
        pubsub.subscriptions.remove(index, from: name, kind)
        if !pubsub.subscriptions.has(name, kind) { node.subscriptions.count(-1, name, kind, core: id.index) }
        guard pubsub.subscriptions.bytes(of: index) == 0 else { return }
        connections[index].flags.remove(.subscribed)
        pubsub.deferred[index] = nil
    }

    private mutating func confirm(
        _ name: [UInt8]?, _ kind: SubscriptionKind, subscribing: Bool, to index: Int
    ) {
        let count = pubsub.subscriptions.confirmedCount(kind, of: index)
        connections[index].reply.confirmation(kind.word(subscribing: subscribing), name, count: count)
    }

    /// Shard channels whose slots have moved to another primary are unsubscribed, so that clients follow them.
    mutating func endMovedSubscriptions() {
        for name in pubsub.subscriptions.names(.shardChannel) {
            var request = RoutingTable.Request(slot: Int(Slot.of(key: name.span.raw).rawValue))
            request.acceptsReplica = true
            guard case .refuse(let error) = cluster.routes.table.verdict(on: request),
                error.hasPrefix("MOVED")
            else { continue }
            for index in pubsub.subscriptions.clients(of: name, .shardChannel) {
                endSubscription(of: index, to: name, .shardChannel)
                var frame = ReplyWriter(version: .v2)
                frame.confirmation(
                    "sunsubscribe", name, count: pubsub.subscriptions.count(.shardChannel, of: index))
                sendFrame(frame.buffer.bytes.from(1), to: index)
            }
        }
    }

    /// In RESP2 a subscriber could not tell replies from messages, so it may send only a few commands.
    mutating func refuseWhileSubscribed(_ index: Int, _ command: CommandID?, _ arguments: Arguments)
        -> Progress?
    {
        guard connections[index].reply.version == .v2, !connections[index].flags.contains(.executing),
            let command,
            commands.profile(of: command).accepts(argumentCount: arguments.count)
        else { return nil }
        switch command {
        case .subscribe, .unsubscribe, .psubscribe, .punsubscribe, .ssubscribe, .sunsubscribe, .ping, .quit,
            .reset:
            return nil
        default:
            let name = CommandTable.spec(of: command).name
            return reject(index, StatIndex(command)) {
                $0.error(
                    "ERR Can't execute '\(name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
                )
            }
        }
    }

    /// PUBSUB
    mutating func reportSubscriptions(_ index: Int, _ command: SubcommandID, _ call: borrowing Call)
        -> Progress
    {
        let names = Self.names(in: call, from: 2)
        let kind: SubscriptionKind =
            command == .pubsubShardChannels || command == .pubsubShardNumSub ? .shardChannel : .channel
        switch command {
        case .pubsubNumPat: connections[index].reply.integer(node.subscriptions.nameCount(.pattern))
        case .pubsubHelp: CommandReply.help(of: .pubsub, reply: &connections[index].reply)
        case .pubsubNumSub, .pubsubShardNumSub:
            return askAllCores(slot: index) { state in
                names.map { state.pubsub.subscriptions.clients(of: $0, kind).count }
            } finish: { _, counts, reply in
                reply.array(2 * names.count)
                for (place, name) in names.enumerated() {
                    reply.bulk(name.span.raw)
                    reply.integer(counts.reduce(0) { $0 + $1[place] })
                }
            }
        case _ where names.count > 1:
            connections[index].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: call.arguments[1],
                "'. Try PUBSUB HELP.")
        default:
            return askAllCores(slot: index) {
                $0.pubsub.subscriptions.names(kind, matching: names.first)
            } finish: { _, found, reply in
                let all = Set(found.joined())
                reply.array(all.count)
                for name in all { reply.bulk(name.span.raw) }
            }
        }
        return .goOn
    }

    private static func names(in call: borrowing Call, from first: Int) -> [[UInt8]] {
        var names: [[UInt8]] = []
        for index in first..<call.arguments.count { names.append(call.arguments[index].copied()) }
        return names
    }
}

extension ReplyWriter {
    fileprivate mutating func confirmation(_ word: String, _ name: [UInt8]?, count: Int) {
        push(3)
        bulk(word)
        if let name { bulk(name.span.raw) } else { null() }
        integer(count)
    }
}
