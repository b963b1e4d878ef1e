import Hooks
import Keyspace
import Wire

/// One core's subscribers, and its messages on their way to other cores. Lives on that core.
package struct CorePubSub: ~Copyable {
    package enum Message: Sendable {
        /// A turn's messages of some core.
        case batch(BatchID, [Publication])
        /// A core has handled a batch. `receivers` counts its subscribers by message, or is empty.
        case delivered(number: UInt64, receivers: [Int])
        /// Messages have been dropped.
        case disconnectSubscribers
    }

    package enum Request {
        /// Send it behind a fence, so that all these cores have one order of such messages. This one may be among them.
        case sendInOrder(Message, to: [Int])
        /// Write the messages to this core's subscribers, then call `acknowledge`.
        case deliver(BatchID, [Publication])
        /// Answer with `Message.delivered` once the cluster bus has room for more messages.
        case awaitBus(number: UInt64)
        /// Answer each publisher with the number at its position. A publisher is not blocked meanwhile.
        case answer(publishers: [PendingReply?], receivers: [Int])
        /// The node has ended a client's subscription: send the frame, which lacks its first byte.
        case unsubscribed(Subscriptions.Client, frame: [UInt8])
        case disconnect([Subscriptions.Client])
        case warn(String)
    }

    package struct BatchID: Equatable, Sendable {
        let origin: CoreID
        let number: UInt64
    }

    /// A turn's messages. They travel together, and batches keep their order, so each publisher's order holds.
    private struct Batch {
        var messages: [Publication] = []
        /// By message: how many clients have received it so far, and who waits for that number.
        var receivers: [Int] = []
        var publishers: [PendingReply?] = []
        /// The messages before this one concern only this core, and have been delivered.
        var firstSent: Int?
        var bytes = 0
        var coresAwaited = 0
        /// The publishers also wait until core 0 has taken the messages for the cluster bus, which bounds its queue.
        var awaitsBus = false
    }

    package var actions = Actions<Message, Request>()
    package internal(set) var subscriptions = Subscriptions()
    /// `sendBatch` has to be called at the end of the turn.
    package private(set) var hasWork = false
    /// So has `endMovedSubscriptions`, before it.
    package private(set) var routesHaveChanged = false
    /// The subscriber whose command is running. Its frames are deferred as in a transaction.
    package var caller: Subscriptions.Client?
    /// By connection index, until its transaction ends: the frames for it, and its messages for replicas.
    package var deferredFrames: [Subscriptions.Client: [UInt8]] = [:]
    package var deferredCommands: [Subscriptions.Client: [UInt8]] = [:]

    let id: CoreID
    let directory: SubscriptionDirectory
    private let sentBytesMax: Int
    private var open = Batch()
    private var sent: [UInt64: Batch] = [:]
    private var batchCount: UInt64 = 0
    /// Batches that this core has sent to itself, and not received yet.
    private var ownBatchCount = 0
    private var sentBytes = 0
    private var isDropping = false
    /// Unanswered PUBLISH commands by client.
    private var unanswered: [ClientID: Int] = [:]
    private var frameBuffer = ByteBuffer()

    /// - Parameter sentBytesMax: bounds the messages on their way to other cores. Publishers wait for their replies, but nothing waits
    ///   for notifications and messages of other nodes. Beyond the bound those are dropped and all subscribers disconnected.
    package init(id: CoreID, directory: SubscriptionDirectory, sentBytesMax: Int = 1 << 30) {
        (self.id, self.directory, self.sentBytesMax) = (id, directory, sentBytesMax)
    }

    // MARK: This core's subscribers

    /// What the subscribers of a message's channel, or of one pattern, receive, without the first byte. Return it with `recycle`.
    package mutating func frame(_ message: Publication, matching pattern: [UInt8]?) -> ReplyWriter {
        var frame = ReplyWriter(version: .v2)
        swap(&frame.buffer, &frameBuffer)
        message.writeFrame(matching: pattern, to: &frame)
        return frame
    }

    package mutating func recycle(_ frame: inout ReplyWriter) {
        frame.buffer.removeAll(keepingCapacity: frame.buffer.capacity <= 64 << 10)
        swap(&frame.buffer, &frameBuffer)
    }

    /// The cluster's routing table has changed.
    package mutating func noteNewRoutes() { (routesHaveChanged, hasWork) = (true, true) }

    /// Takes the shard's keyspace events. They are dropped while nobody can receive them, or the node loads its data.
    package func takeNotifications(from shard: inout Shard, isLoading: Bool) -> KeyNotifications {
        var events = exchange(&shard.events, with: [])
        if isLoading || directory.listeningCoreCount == 0 { events = [] }
        if !directory.hasWriteListeners { events.removeAll { $0.kind.isSubset(of: .ofWrites) } }
        return KeyNotifications(events, classes: shard.eventClasses)
    }

    // MARK: Publishers

    /// Whether this core's subscribers may get a message now. If other cores have subscribers too, all get it in the turn's batch.
    package func deliversAtOnce(_ message: Publication) -> Bool {
        open.firstSent == nil && ownBatchCount == 0 && !otherCoresListen(to: message)
    }

    /// Whether the publisher of a message that has been delivered at once may have its reply. If not, `enqueue` follows.
    package func canAnswerAtOnce(_ client: ClientID, awaitsBus: Bool) -> Bool {
        !awaitsBus && unanswered[client] == nil
    }

    /// The publisher is answered with the node's count of receivers.
    /// - Parameter receivers: nil unless the message has been delivered at once.
    package mutating func enqueue(
        _ message: Publication, receivers: Int?, publisher: PendingReply, awaitsBus: Bool
    ) {
        if awaitsBus { open.awaitsBus = true }
        unanswered[publisher.client, default: 0] += 1
        append(message, receivers: receivers, publisher: publisher)
    }

    /// Passes on a message whose receivers are not counted. Returns false when it begins to drop messages, which adds actions.
    package mutating func forward(_ message: Publication) -> Bool {
        let wasDropping = exchange(&isDropping, with: sentBytes > sentBytesMax)
        if !isDropping { append(message, receivers: nil, publisher: nil) }
        guard isDropping, !wasDropping else { return true }
        actions.request(
            .warn("pub/sub: other cores cannot keep up with this core's messages; disconnecting subscribers"))
        actions.append(.broadcast(.disconnectSubscribers))
        return false
    }

    private func otherCoresListen(to message: Publication) -> Bool {
        guard directory.listeningCoreCount > (subscriptions.isEmpty ? 0 : 1) else { return false }
        return directory.hasListener(among: directory.candidates(for: message), except: id.index)
    }

    private mutating func append(_ message: Publication, receivers: Int?, publisher: PendingReply?) {
        if receivers == nil, open.firstSent == nil { open.firstSent = open.messages.count }
        open.messages.append(message)
        open.receivers.append(receivers ?? 0)
        open.publishers.append(publisher)
        open.bytes += message.byteCount
        hasWork = true
    }

    // MARK: Other cores

    /// Sends the turn's messages to the cores that have subscribers for any of them. At the end of a turn, before its replies are sent.
    package mutating func sendBatch() {
        (hasWork, routesHaveChanged) = (false, false)
        guard !open.messages.isEmpty else { return }
        var batch = exchange(&open, with: Batch())
        batchCount += 1
        let (number, messages) = (batchCount, Array(batch.messages.dropFirst(batch.firstSent ?? .max)))
        let cores = directory.listeningCores(among: messages.reduce(0) { $0 | directory.candidates(for: $1) })
        if cores.contains(id.index) { ownBatchCount += 1 }
        batch.coresAwaited = max(1, cores.count + (batch.awaitsBus ? 1 : 0))
        sent[number] = batch
        sentBytes += batch.bytes
        if batch.awaitsBus {
            actions.request(.awaitBus(number: number))
        } else if cores.isEmpty {
            actions.append(.send(.delivered(number: number, receivers: []), to: id))
        }
        guard !cores.isEmpty else { return }
        actions.request(.sendInOrder(.batch(BatchID(origin: id, number: number), messages), to: cores))
    }

    package mutating func receive(_ message: Message) {
        switch message {
        case .batch(let batch, let messages):
            if batch.origin == id { ownBatchCount -= 1 }
            actions.request(.deliver(batch, messages))
        case .delivered(let number, let receivers): delivered(number, to: receivers)
        case .disconnectSubscribers: actions.request(.disconnect(subscriptions.allClients))
        }
    }

    /// The messages of a batch have reached so many subscribers each.
    package mutating func acknowledge(_ batch: BatchID, receivers: [Int]) {
        actions.append(.send(.delivered(number: batch.number, receivers: receivers), to: batch.origin))
    }

    private mutating func delivered(_ number: UInt64, to receivers: [Int]) {
        guard var batch = sent.removeValue(forKey: number) else {
            preconditionFailure("a batch of messages is answered once by each core")
        }
        for (place, count) in zip((batch.firstSent ?? 0)..., receivers) { batch.receivers[place] += count }
        batch.coresAwaited -= 1
        guard batch.coresAwaited == 0 else { return sent[number] = batch }
        sentBytes -= batch.bytes
        for case let publisher? in batch.publishers {
            let left = unanswered[publisher.client, default: 1] - 1
            unanswered[publisher.client] = left > 0 ? left : nil
        }
        actions.request(.answer(publishers: batch.publishers, receivers: batch.receivers))
    }
}
