import Bounds
import Buffers
import Commands
import Hooks
import PubSub
import Reactor
import Service
import Wire

extension CoreState {
    // MARK: Subscribing

    /// The connection is closed or reset.
    package mutating func endSubscriptions(of index: ConnectionIndex) {
        guard clients.connections[index].flags.contains(.subscribed) else { return }
        clients.connections[index].changedSubscriptions(hasAny: false)
        pubsub.endSubscriptions(of: index)
    }

    package mutating func updateSubscribedFlag(_ index: ConnectionIndex) {
        clients.connections[index].changedSubscriptions(hasAny: pubsub.isSubscriber(index))
    }

    mutating func refuseWhileSubscribed(
        _ index: ConnectionIndex, _ command: CommandID?, _ arguments: Arguments
    )
        -> Progress?
    {
        guard clients.connections[index].reply.version == .v2,
            !clients.connections[index].flags.contains(.executing),
            let command, base.commands.profile(of: command).accepts(argumentCount: arguments.count),
            let refusal = CorePubSub.refusalWhileSubscribed(of: command)
        else { return nil }
        return reject(index, StatIndex(command)) { $0.error(refusal) }
    }

    // MARK: Publishing

    /// PUBLISH, SPUBLISH. A subscriber who reads after the message finds the connection's earlier writes: the turn's fence has them queued
    /// for their keys by then.
    mutating func publishMessage(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let socket = clients.connections[index].socket
        let isOnLoan = hasShard(of: base.id, for: index)
        let isLarge = call.arguments.bytes.byteCount > Bound.varied(8 << 10, atLeast: 16)
        let decision = schedule(index, .message(isLarge: isLarge), hasShards: isOnLoan)
        noteSituation("a message waits on a node of one core", if: decision == .wait && base.coreCount == 1)
        guard decision != .wait else { return stopUntilAnswered(index) }
        if pause.isTimed, mustPause(index, call.command, .write) { return .stopBefore }
        guard !clients.isPrimaryLink(index) else {
            // Nobody reads the number of receivers, so the other cores need not answer.
            publishReplayed(call.arguments, isSharded: call.command == .spublish)
            let start = clients.beginReply(index)
            clients.connections[index].reply.integer(0)
            endReply(index, since: start)
            return .goOn
        }
        let usesBus = cluster.isOn
        if usesBus, base.node.awaitsBus {
            return reject(index, StatIndex(call.command)) { $0.error(Refusal.loading) }
        }
        if usesBus, base.node.cluster?.refusesMessages.load(ordering: .relaxed) == true {
            return reject(index, StatIndex(call.command)) {
                $0.error(
                    "MISCONF the cluster configuration cannot be saved, and too many messages wait for it"
                        as StaticString)
            }
        }
        if !own.shard.events.isEmpty { publishKeyEvents() }
        let message = Publication(
            channel: call.arguments[1].copied(), payload: call.arguments[2].copied(),
            isSharded: call.command == .spublish)
        sendToOtherNodes(message, from: index)
        holdPushes(of: index)
        defer { releasePushes(of: index) }
        // A subscriber on this core could otherwise read before the connection's requests in the wave have run.
        let isBehind = decision != .runHere && !pubsub.subscriptions.isEmpty
        var receivers = !isBehind && pubsub.deliversAtOnce(message) ? deliver(message) : nil
        let awaitsBus =
            usesBus && !cluster.takesMessagesAtOnce
            && !(isOnLoan && lending.loans[.first]?.takesMessages == true)
        let mayAnswer = pubsub.canAnswerAtOnce(socket, awaitsBus: awaitsBus)
        // A publisher that is a subscriber gets its own message before any later reply.
        if receivers == nil, isOnLoan, mayAnswer, pubsub.caller == nil,
            !clients.connections[exclusive.activeClient ?? index].flags.contains(.subscribed)
        {
            receivers = receiverCount(onLoansOf: message)
            if receivers != nil { broadcast(message) }
        }
        let start = clients.beginReply(index)
        clients.connections[index].lastCommand = StatIndex(call.command)
        noteExecution(index, of: StatIndex(call.command), replySince: start, call)
        if let receivers, mayAnswer {
            clients.connections[index].reply.integer(receivers)
            endReply(index, since: start)
        } else {
            let publisher = PendingReply(
                client: socket, ticket: clients.awaitPlace(index, for: call), version: .v2)
            pubsub.enqueue(message, receivers: receivers, publisher: publisher, awaitsBus: awaitsBus)
        }
        return .goOn
    }

    /// A PUBLISH or SPUBLISH of the primary, behind the writes that have come with it.
    mutating func publishReplayed(_ arguments: Arguments, isSharded: Bool) {
        if !own.shard.events.isEmpty { publishKeyEvents() }
        broadcast(
            Publication(channel: arguments[1].copied(), payload: arguments[2].copied(), isSharded: isSharded))
        base.statistics.noteCall(StatIndex(isSharded ? .spublish : .publish), cycles: 0, tracksLatency: false)
    }

    /// Delivers on all cores a message whose receivers are not counted.
    package mutating func broadcast(_ message: Publication) {
        if pubsub.deliversAtOnce(message) {
            _ = deliver(message)
        } else if !pubsub.forward(message) {
            performPubSubActions()
        }
    }

    private mutating func publishKeyEvents() {
        let notifications = pubsub.takeNotifications(
            from: &own.shard, isLoading: base.conditions.contains(.loading))
        for message in notifications { broadcast(message) }
    }

    private mutating func sendToOtherNodes(_ message: Publication, from index: ConnectionIndex) {
        if cluster.isOn { return publishToCluster(message) }
        guard replication.hasStream else { return }
        // A transaction's writes enter the stream at its end.
        guard !clients.connections[index].flags.contains(.executing) else {
            return pubsub.deferredCommands[index, default: []] += message.command
        }
        // The stream gets it behind the connection's earlier writes, which are in the journal when they are answered.
        guard clients.connections[index].order.isEmpty else {
            clients.connections[index].changedHeldMessages(hasAny: true)
            return clients.heldMessages.hold(
                message.command, of: index, before: clients.connections[index].order.nextTicket)
        }
        own.publishEffects(base)
        replication.sendToReplicas(message.command)
    }

    /// Replies have come, so the replicas may get the messages behind them.
    /// - Parameter head: the first ticket that is not answered; nil if the connection is closed.
    mutating func releaseMessages(of index: ConnectionIndex, before head: UInt32?) {
        guard clients.connections[index].flags.contains(.holdsMessages) else { return }
        let (commands, hasMore) = clients.heldMessages.take(of: index, before: head)
        clients.connections[index].changedHeldMessages(hasAny: hasMore)
        guard !commands.isEmpty else { return }
        own.publishEffects(base)
        replication.sendToReplicas(commands)
    }

    /// What a subscriber's own command publishes waits until the reply has been written, or has its place in the order.
    @inline(__always)
    mutating func holdPushes(of index: ConnectionIndex) {
        if clients.connections[index].flags.intersection([.subscribed, .executing]) == .subscribed {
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
            own.publishEffects(base)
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

    mutating func deliver(
        _ message: Publication, matching pattern: [UInt8]?, to subscribers: [ConnectionIndex]
    )
        -> Int
    {
        guard !subscribers.isEmpty else { return 0 }
        var frame = pubsub.frame(message, matching: pattern)
        var receivers = 0
        // A cluster client takes each core port for a node, and subscribes on all of them.
        let isForeign =
            !base.node.corePorts.isEmpty
            && message.eventKey.map { base.owner(of: $0.span.raw) != base.id } == true
        for index in subscribers where !clients.connections[index].isLeaving {
            if isForeign, clients.connections[index].flags.contains(.corePort) { continue }
            sendFrame(frame.buffer.bytes, to: index)
            receivers += 1
        }
        pubsub.recycle(&frame)
        return receivers
    }

    /// Sends a push, given without its first byte. It never lands inside the reply to EXEC, nor ahead of the reply to
    /// the command that caused it.
    mutating func sendFrame(_ frame: RawSpan, to index: ConnectionIndex) {
        let mark = clients.connections[index].reply.version == .v2 ? UInt8(ascii: "*") : UInt8(ascii: ">")
        guard !clients.connections[index].flags.contains(.executing), pubsub.caller != index,
            !isBeingServed(index)
        else {
            return pubsub.deferredFrames[index, default: []] += [mark] + frame.copied()
        }
        let start = clients.beginReply(index)
        clients.connections[index].reply.buffer.append(mark)
        clients.connections[index].reply.buffer.append(frame)
        if !clients.connections[index].order.isEmpty { clients.connections[index].park(since: start) }
        endPush(index)
    }

    /// A push has been written to a connection.
    mutating func endPush(_ index: ConnectionIndex) {
        if clients.connections[index].outputBytes >= OutputSize.worthChecking { limitOutput(index) }
        enforceLimits(index)
        clients.addToFlushList(index)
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

    package mutating func receivePubSub(_ message: CorePubSub.Message) {
        pubsub.receive(message)
        performPubSubActions()
    }

    private mutating func performPubSubActions() {
        while !pubsub.actions.isEmpty, let action = pubsub.actions.next() {
            switch perform(action, deliver: { $0.receivePubSub($1) }) {
            case .sendInOrder(let message, let cores):
                base.office.needsFence = true
                for core in cores.lazy.map({ CoreID($0) }) {
                    let call = ControlCall(origin: base.id, question: 0, core: core) {
                        $0.receivePubSub(message)
                    }
                    base.outbox.postInOrder(.control(call), to: core)
                }
            case .deliver(let batch, let messages):
                let receivers = messages.map { deliver($0) }
                pubsub.acknowledge(batch, receivers: receivers)
            case .awaitBus(let number):
                base.tell(.first) { [id = base.id] in $0.acknowledgeMessages(batch: number, of: id) }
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
            case .disconnect(let slow): for index in slow { requestClose(clients.connections[index].socket) }
            case .warn(let line): base.logger.warning("\(line)")
            case nil: break
            }
        }
    }
}
