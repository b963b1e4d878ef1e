import Hooks
import Service
import PubSub
import Commands
import Keyspace
import Reactor
import Synchronization
import Wire

/// One core's subscribers, and its messages on their way to other cores. Lives on that core.
struct PubSubState: ~Copyable {
    /// A turn's messages. They travel together, and batches keep their order, so each publisher's order holds.
    struct Batch {
        var messages: [Publication] = []
        /// By message: how many clients have received it so far, and who waits for that number.
        var receivers: [Int] = []
        var publishers: [(socket: SocketID, ticket: UInt32)?] = []
        var bytes = 0
        var coresAwaited = 0
        /// The publishers also wait until core 0 has taken the messages for the cluster bus, which bounds its queue.
        var awaitsBus = false
    }

    var subscriptions = Subscriptions()
    /// Something is left for the end of the turn.
    var hasWork = false
    var routesHaveChanged = false
    var open = Batch()
    var sent: [UInt64: Batch] = [:]
    var batchCount: UInt64 = 0
    var sentBytes = 0
    var isDropping = false
    /// Unanswered PUBLISH commands by connection.
    var unanswered: [SocketID: Int] = [:]
    /// By connection index, until its transaction ends: messages for it, and its messages for replicas.
    var deferred: [Int: [UInt8]] = [:]
    var deferredCommands: [Int: [UInt8]] = [:]
    var frame = ByteBuffer()

    /// Publishers wait for their replies, but nobody waits for notifications and messages of other nodes. If other cores
    /// fall so far behind, those are dropped and their subscribers disconnected.
    static var sentBytesMax: Int { 1 << 30 }
}

extension CoreState {
    /// PUBLISH, SPUBLISH. It waits for the connection's earlier writes, so an invalidation cannot overtake its change.
    mutating func publishMessage(_ index: Int, _ call: borrowing Call) -> Progress {
        let socket = connections[index].socket
        if !connections[index].order.isEmpty {
            guard connections[index].order.count == pubsub.unanswered[socket], mayAwaitMore(index) else {
                return stopUntilAnswered(index)
            }
        }
        if pause.isTimed, mustPause(index, call.command, .write) { return .stopBefore }
        let usesBus = cluster.isOn && !isPrimaryLink(index)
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
        if !isPrimaryLink(index) { sendToOtherNodes(message, from: index) }
        let receivers = deliver(message)
        let start = beginReply(slot: index)
        connections[index].lastCommand = StatIndex(call.command)
        noteExecution(index, of: StatIndex(call.command), replySince: start, call)
        let awaitsBus = usesBus && cluster.bus?.heldMessages.isFull != false
        if awaitsBus { pubsub.open.awaitsBus = true }
        if otherCoresListen || awaitsBus || pubsub.unanswered[socket] != nil {
            pubsub.unanswered[socket, default: 0] += 1
            enqueue(message, receivers: receivers, publisher: (socket, awaitPlace(slot: index, for: call)))
        } else {
            connections[index].reply.integer(receivers)
            endReply(slot: index, since: start)
        }
        return .goOn
    }

    /// Delivers on all cores a message whose receivers nobody counts.
    mutating func broadcast(_ message: Publication) {
        _ = deliver(message)
        guard otherCoresListen else { return }
        let mustDrop = pubsub.sentBytes > PubSubState.sentBytesMax
        defer { pubsub.isDropping = mustDrop }
        guard mustDrop else { return enqueue(message, receivers: 0, publisher: nil) }
        guard !pubsub.isDropping else { return }
        logger.warning(
            "pub/sub: other cores cannot keep up with this core's messages; disconnecting subscribers")
        tellAllCores { state in
            for index in state.pubsub.subscriptions.allClients {
                state.requestClose(state.connections[index].socket)
            }
        }
    }

    private mutating func sendToOtherNodes(_ message: Publication, from index: Int) {
        if cluster.isOn { return publishToCluster(message) }
        guard replication.hasStream else { return }
        // A transaction's writes enter the stream at its end.
        guard !connections[index].flags.contains(.executing) else {
            return pubsub.deferredCommands[index, default: []] += message.command
        }
        publishEffects()
        sendToReplicas(message.command)
    }

    /// A connection's transaction has ended.
    mutating func sendDeferredMessages(of index: Int) {
        if let commands = pubsub.deferredCommands.removeValue(forKey: index) {
            publishEffects()
            sendToReplicas(commands)
        }
        if let frames = pubsub.deferred.removeValue(forKey: index) {
            sendFrame(frames.span.raw.from(1), to: index)
        }
    }

    // MARK: This core's subscribers

    /// Returns how many have received it.
    private mutating func deliver(_ message: Publication) -> Int {
        guard !pubsub.subscriptions.isEmpty else { return 0 }
        let direct = pubsub.subscriptions.clients(
            of: message.channel, message.isSharded ? .shardChannel : .channel)
        var receivers = deliver(message, matching: nil, to: direct)
        guard !message.isSharded else { return receivers }
        for match in pubsub.subscriptions.patterns(matching: message.channel) {
            receivers += deliver(message, matching: match.pattern, to: match.clients)
        }
        return receivers
    }

    private mutating func deliver(_ message: Publication, matching pattern: [UInt8]?, to clients: [Int])
        -> Int
    {
        guard !clients.isEmpty else { return 0 }
        var frame = ReplyWriter(version: .v2)
        swap(&frame.buffer, &pubsub.frame)
        message.writeFrame(matching: pattern, to: &frame)
        var receivers = 0
        for index in clients where !connections[index].isLeaving {
            sendFrame(frame.buffer.bytes, to: index)
            receivers += 1
        }
        frame.buffer.removeAll(keepingCapacity: frame.buffer.capacity <= 64 << 10)
        swap(&frame.buffer, &pubsub.frame)
        return receivers
    }

    /// Sends a push, given without its first byte. It never lands inside the reply to EXEC.
    mutating func sendFrame(_ frame: RawSpan, to index: Int) {
        let mark = connections[index].reply.version == .v2 ? UInt8(ascii: "*") : UInt8(ascii: ">")
        guard !connections[index].flags.contains(.executing) else {
            pubsub.deferred[index, default: []] += [mark] + frame.copied()
            return
        }
        let start = beginReply(slot: index)
        connections[index].reply.buffer.append(mark)
        connections[index].reply.buffer.append(frame)
        if !connections[index].order.isEmpty { connections[index].park(since: start) }
        if connections[index].outputBytes >= CoreTuning.outputWorthChecking { limitOutput(slot: index) }
        enforceLimits(index)
        addToFlushList(slot: index)
    }

    // MARK: Other cores

    private var otherCoresListen: Bool {
        node.subscriptions.listeningCoreCount > (pubsub.subscriptions.isEmpty ? 0 : 1)
    }

    private mutating func enqueue(
        _ message: Publication, receivers: Int, publisher: (socket: SocketID, ticket: UInt32)?
    ) {
        pubsub.open.messages.append(message)
        pubsub.open.receivers.append(receivers)
        pubsub.open.publishers.append(publisher)
        pubsub.open.bytes += message.byteCount
        pubsub.hasWork = true
    }

    /// At the end of a turn, before its replies are sent.
    @inline(never)
    mutating func flushMessages() {
        publishKeyEvents()
        if pubsub.routesHaveChanged { endMovedSubscriptions() }
        (pubsub.hasWork, pubsub.routesHaveChanged) = (false, false)
        guard !pubsub.open.messages.isEmpty else { return }
        var batch = PubSubState.Batch()
        swap(&batch, &pubsub.open)
        pubsub.batchCount += 1
        let (origin, number, messages) = (id, pubsub.batchCount, batch.messages)
        let cores = node.subscriptions.listeningCores.filter { $0 != origin.index }
        batch.coresAwaited = max(1, cores.count + (batch.awaitsBus ? 1 : 0))
        pubsub.sent[number] = batch
        pubsub.sentBytes += batch.bytes
        if batch.awaitsBus {
            tell(Self.director) { $0.acknowledgeMessages(batch: number, of: origin) }
        } else if cores.isEmpty {
            tell(origin) { $0.delivered(number, to: []) }
        }
        for core in cores {
            tell(CoreID(core)) { state in
                let receivers = messages.map { state.deliver($0) }
                state.tell(origin) { $0.delivered(number, to: receivers) }
            }
        }
    }

    /// A core has handled a batch; `receivers` counts its subscribers by message.
    mutating func delivered(_ number: UInt64, to receivers: [Int]) {
        guard var batch = pubsub.sent.removeValue(forKey: number) else {
            preconditionFailure("a batch of messages is answered once by each core")
        }
        for (place, count) in receivers.enumerated() { batch.receivers[place] += count }
        batch.coresAwaited -= 1
        guard batch.coresAwaited == 0 else { return pubsub.sent[number] = batch }
        pubsub.sentBytes -= batch.bytes
        var reply = ReplyWriter(version: .v2)
        for case (let publisher?, let count) in zip(batch.publishers, batch.receivers) {
            let left = pubsub.unanswered[publisher.socket, default: 1] - 1
            pubsub.unanswered[publisher.socket] = left > 0 ? left : nil
            reply.buffer.removeAll()
            reply.integer(count)
            fulfil(publisher.socket, ticket: publisher.ticket, with: reply.buffer.bytes)
        }
    }

    // MARK: Keyspace notifications

    private mutating func publishKeyEvents() {
        var events: [KeyEvent] = []
        swap(&events, &shard.events)
        guard node.subscriptions.listeningCoreCount > 0, !conditions.contains(.loading) else { return }
        for event in events {
            let name = Array("\(event.name)".utf8)
            if shard.eventClasses.contains(.byKey) {
                broadcast(
                    Publication(
                        channel: Array("__keyspace@\(event.database)__:".utf8) + event.key, payload: name))
            }
            if shard.eventClasses.contains(.byEvent) {
                broadcast(
                    Publication(
                        channel: Array("__keyevent@\(event.database)__:".utf8) + name, payload: event.key))
            }
        }
    }
}
