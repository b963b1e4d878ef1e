import Buffers
import Commands
import Hooks
import MemoryBudget
import PubSub
import Service
import Wire

extension CoreState {
    // MARK: Subscribing

    /// SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE
    mutating func subscribe(_ index: ConnectionIndex, _ call: borrowing Call, _ kind: SubscriptionKind) {
        guard connections[index].flags.isDisjoint(with: .replicationLink) else { return }
        pubsub.subscribe(
            index, call.arguments, kind, bytesMax: tuning.queryBufferLimit, reply: &connections[index].reply)
        updateSubscribedFlag(index)
    }

    /// UNSUBSCRIBE, PUNSUBSCRIBE, SUNSUBSCRIBE
    mutating func unsubscribe(_ index: ConnectionIndex, _ call: borrowing Call, _ kind: SubscriptionKind) {
        pubsub.unsubscribe(index, call.arguments, kind, reply: &connections[index].reply)
        updateSubscribedFlag(index)
    }

    /// Confirmations are pushes, which CLIENT REPLY does not silence. Returns where the rest of a command's output begins.
    mutating func keepConfirmations(_ index: ConnectionIndex, _ command: CommandID, since start: Int) -> Int {
        let flags = connections[index].flags
        guard flags.contains(anyOf: .silenced), flags.isDisjoint(with: [.replicationLink, .executing]),
            CorePubSub.confirmsByPush(command)
        else { return start }
        if !connections[index].order.isEmpty { connections[index].park(since: start) }
        return connections[index].reply.buffer.count
    }

    /// The connection is closed or reset.
    mutating func endSubscriptions(of index: ConnectionIndex) {
        if connections[index].flags.remove(.subscribed) != nil { pubsub.endSubscriptions(of: index) }
    }

    private mutating func updateSubscribedFlag(_ index: ConnectionIndex) {
        connections[index].flags.remove(.subscribed)
        if pubsub.isSubscriber(index) { connections[index].flags.insert(.subscribed) }
    }

    mutating func refuseWhileSubscribed(
        _ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments
    )
        -> Progress?
    {
        guard connections[index].reply.version == .v2, !connections[index].flags.contains(.executing),
            let command, commands.profile(of: command).accepts(argumentCount: arguments.count),
            let refusal = CorePubSub.refusalWhileSubscribed(of: command)
        else { return nil }
        return reject(index, StatIndex(command)) { $0.error(refusal) }
    }

    /// PUBSUB
    mutating func reportSubscriptions(
        _ index: ConnectionIndex, _ command: SubcommandID, _ call: borrowing Call
    )
        -> Progress
    {
        let own = endpoint(of: index)
        if own != nil, command == .pubsubNumPat {
            connections[index].reply.integer(pubsub.subscriptions.patternCount)
            return .goOn
        }
        let query = SubscriptionQuery.parse(
            command, call.arguments, directory: node.subscriptions, reply: &connections[index].reply)
        guard let query else { return .goOn }
        let cores = own.map { [$0] } ?? node.subscriptions.listeningCores.map { CoreID($0) }
        return askAllCores(for: index, only: cores.isEmpty ? [id] : cores) {
            query.answer(from: $0.pubsub.subscriptions)
        } finish: { _, answers, reply in
            query.write(answers, to: &reply)
        }
    }

    // MARK: Publishing

    /// PUBLISH, SPUBLISH. A subscriber who reads after the message finds the connection's earlier writes: the turn's fence has them queued
    /// for their keys by then.
    mutating func publishMessage(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let socket = connections[index].socket
        if !connections[index].order.isEmpty {
            let followsOnlyMessages = connections[index].order.count == pubsub.unansweredCount(of: socket)
            guard followsOnlyMessages || mayOvertakeReplies(call), mayAwaitMore(index) else {
                return stopUntilAnswered(index)
            }
            if !followsOnlyMessages { requestFence() }
        }
        if pause.isTimed, mustPause(index, call.command, .write) { return .stopBefore }
        guard !isPrimaryLink(index) else {
            // Nobody reads the number of receivers, so the other cores need not answer.
            publishReplayed(call.arguments, isSharded: call.command == .spublish)
            let start = beginReply(index)
            connections[index].reply.integer(0)
            endReply(index, since: start)
            return .goOn
        }
        let usesBus = cluster.isOn
        if usesBus, node.cluster?.refusesMessages.load(ordering: .relaxed) == true {
            return reject(index, StatIndex(call.command)) {
                $0.error(
                    "MISCONF the cluster configuration cannot be saved, and too many messages wait for it"
                        as StaticString)
            }
        }
        if !shard.events.isEmpty { publishKeyEvents() }
        let message = Publication(
            channel: call.arguments[1].copied(), payload: call.arguments[2].copied(),
            isSharded: call.command == .spublish)
        sendToOtherNodes(message, from: index)
        holdPushes(of: index)
        defer { releasePushes(of: index) }
        let receivers = deliver(message)
        let start = beginReply(index)
        connections[index].lastCommand = StatIndex(call.command)
        noteExecution(index, of: StatIndex(call.command), replySince: start, call)
        let awaitsBus = usesBus && !cluster.takesMessagesAtOnce
        if pubsub.canAnswerAtOnce(socket, for: message, awaitsBus: awaitsBus) {
            connections[index].reply.integer(receivers)
            endReply(index, since: start)
        } else {
            let publisher = PendingReply(
                client: socket, ticket: awaitPlace(index, for: call), version: .v2)
            pubsub.enqueue(message, receivers: receivers, publisher: publisher, awaitsBus: awaitsBus)
        }
        return .goOn
    }

    /// A fence does not order keyspace events and invalidations, which the earlier writes have yet to cause. And a large message is
    /// not kept for the replicas meanwhile.
    private func mayOvertakeReplies(_ call: borrowing Call) -> Bool {
        !writesCausePushes && call.arguments.bytes.byteCount <= 8 << 10
    }

    var writesCausePushes: Bool { shard.eventClasses.rawValue != 0 || shard.observation.tracking.hasClients }

    /// A PUBLISH or SPUBLISH of the primary, behind the writes that have come with it.
    mutating func publishReplayed(_ arguments: Arguments, isSharded: Bool) {
        if !shard.events.isEmpty { publishKeyEvents() }
        broadcast(
            Publication(channel: arguments[1].copied(), payload: arguments[2].copied(), isSharded: isSharded))
        statistics.noteCall(StatIndex(isSharded ? .spublish : .publish), cycles: 0, tracksLatency: false)
    }

    /// Delivers on all cores a message whose receivers are not counted.
    mutating func broadcast(_ message: Publication) {
        _ = deliver(message)
        if !pubsub.forward(message) { performPubSubActions() }
    }

    private mutating func publishKeyEvents() {
        let notifications = pubsub.takeNotifications(from: &shard, isLoading: conditions.contains(.loading))
        for message in notifications { broadcast(message) }
    }

    private mutating func sendToOtherNodes(_ message: Publication, from index: ConnectionIndex) {
        if cluster.isOn { return publishToCluster(message) }
        guard replication.hasStream else { return }
        // A transaction's writes enter the stream at its end.
        guard !connections[index].flags.contains(.executing) else {
            return pubsub.deferredCommands[index, default: []] += message.command
        }
        // The stream gets it behind the connection's earlier writes, which are in the journal when they are answered.
        guard connections[index].order.isEmpty else {
            let ticket = connections[index].order.nextTicket
            let number = openDependencies(index)
            return dependencies[number].noteMessage(message.command, before: ticket)
        }
        publishEffects()
        replication.sendToReplicas(message.command)
    }

    /// What a subscriber's own command publishes waits until the reply has been written, or has its place in the order.
    @inline(__always)
    mutating func holdPushes(of index: ConnectionIndex) {
        if connections[index].flags.intersection([.subscribed, .executing]) == .subscribed {
            pubsub.caller = index
        }
    }

    @inline(__always)
    mutating func releasePushes(of index: ConnectionIndex) {
        if pubsub.caller == index, pubsub.caller.take() != nil { sendDeferredMessages(of: index) }
    }

    /// A connection's transaction has ended, or its reply is no longer under way.
    mutating func sendDeferredMessages(of index: ConnectionIndex) {
        if pubsub.deferredCommands.isEmpty, pubsub.deferredFrames.isEmpty { return }
        if let commands = pubsub.deferredCommands.removeValue(forKey: index) {
            publishEffects()
            replication.sendToReplicas(commands)
        }
        if let frames = pubsub.deferredFrames.removeValue(forKey: index) {
            sendFrame(frames.span.raw.from(1), to: index)
        }
    }

    // MARK: Delivering

    /// Writes a message to this core's subscribers. Returns how many have received it.
    private mutating func deliver(_ message: Publication) -> Int {
        guard !pubsub.subscriptions.isEmpty else { return 0 }
        let (direct, byPattern) = pubsub.subscriptions.audience(of: message)
        var receivers = deliver(message, matching: nil, to: direct)
        for match in byPattern { receivers += deliver(message, matching: match.pattern, to: match.clients) }
        return receivers
    }

    mutating func deliver(_ message: Publication, matching pattern: [UInt8]?, to clients: [ConnectionIndex])
        -> Int
    {
        guard !clients.isEmpty else { return 0 }
        var frame = pubsub.frame(message, matching: pattern)
        var receivers = 0
        // A cluster client takes each core port for a node, and subscribes on all of them.
        let isForeign =
            !node.corePorts.isEmpty && message.eventKey.map { owner(of: $0.span.raw) != id } == true
        for index in clients where !connections[index].isLeaving {
            if isForeign, connections[index].flags.contains(.corePort) { continue }
            sendFrame(frame.buffer.bytes, to: index)
            receivers += 1
        }
        pubsub.recycle(&frame)
        return receivers
    }

    /// Sends a push, given without its first byte. It never lands inside the reply to EXEC, nor ahead of the reply to
    /// the command that caused it.
    mutating func sendFrame(_ frame: RawSpan, to index: ConnectionIndex) {
        let mark = connections[index].reply.version == .v2 ? UInt8(ascii: "*") : UInt8(ascii: ">")
        guard !connections[index].flags.contains(.executing), pubsub.caller != index, !isBeingServed(index)
        else {
            return pubsub.deferredFrames[index, default: []] += [mark] + frame.copied()
        }
        let start = beginReply(index)
        connections[index].reply.buffer.append(mark)
        connections[index].reply.buffer.append(frame)
        if !connections[index].order.isEmpty { connections[index].park(since: start) }
        endPush(index)
    }

    /// A push has been written to a connection.
    mutating func endPush(_ index: ConnectionIndex) {
        if connections[index].outputBytes >= OutputSize.worthChecking { limitOutput(index) }
        enforceLimits(index)
        addToFlushList(index)
    }

    // MARK: Other cores

    /// At the end of a turn, before its replies are sent.
    @inline(never)
    mutating func flushMessages() {
        publishKeyEvents()
        if pubsub.routesHaveChanged { pubsub.endMovedSubscriptions(routes: cluster.routes.table) }
        pubsub.sendBatch()
        performPubSubActions()
    }

    mutating func receivePubSub(_ message: CorePubSub.Message) {
        pubsub.receive(message)
        performPubSubActions()
    }

    private mutating func performPubSubActions() {
        while !pubsub.actions.isEmpty, let action = pubsub.actions.next() {
            switch perform(action, deliver: { $0.receivePubSub($1) }) {
            case .deliver(let batch, let messages):
                let receivers = messages.map { deliver($0) }
                pubsub.acknowledge(batch, receivers: receivers)
            case .awaitBus(let number): tell(.first) { [id] in $0.acknowledgeMessages(batch: number, of: id) }
            case .answer(let publishers, let receivers):
                var reply = ReplyWriter(version: .v2)
                for case (let publisher?, let count) in zip(publishers, receivers) {
                    reply.buffer.removeAll()
                    reply.integer(count)
                    fulfil(publisher.client, ticket: publisher.ticket, with: reply.buffer.bytes)
                }
            case .unsubscribed(let index, let frame):
                updateSubscribedFlag(index)
                sendFrame(frame.span.raw, to: index)
            case .disconnect(let clients): for index in clients { requestClose(connections[index].socket) }
            case .warn(let line): logger.warning("\(line)")
            case nil: break
            }
        }
    }
}
