import Commands
import Hooks
import Keyspace
import Reactor
import Testing
import Wire

@testable import PubSub

/// Drives two cores by hand, as Node does.
struct CorePubSubTests {
    private let directory = SubscriptionDirectory()
    private let publisher = PendingReply(client: ClientID(slot: 3, generation: 1), ticket: 9, version: .v2)
    private let news = Publication(channel: Array("news".utf8), payload: Array("hello".utf8))

    private func request(_ words: String...) -> RequestCopy {
        var (bytes, ranges) = ([UInt8](), [ArgumentRange]())
        for word in words {
            ranges.append(ArgumentRange(offset: UInt32(bytes.count), length: UInt32(word.utf8.count)))
            bytes += word.utf8
        }
        return RequestCopy(bytes: bytes, ranges: ranges)
    }

    private func text(_ reply: borrowing ReplyWriter) -> String {
        String(decoding: reply.buffer.bytes.copied(), as: UTF8.self)
    }

    @discardableResult
    private func subscribe(_ core: inout CorePubSub, to name: String, bytesMax: Int = .max) -> String {
        var reply = ReplyWriter(version: .v2)
        let command = request("subscribe", name)
        core.subscribe(ConnectionIndex(0), command.arguments, .channel, bytesMax: bytesMax, reply: &reply)
        return text(reply)
    }

    @Test func subscriptionsAreConfirmedBoundedAndListed() {
        var core = CorePubSub(id: CoreID(70), directory: directory)
        let (first, second) = (subscribe(&core, to: "a"), subscribe(&core, to: "b", bytesMax: 1))
        #expect(first == "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n" && second.hasPrefix("-ERR"))
        #expect(directory.listeningCores == [70] && directory.listeningCoreCount == 1)
        core.endSubscriptions(of: ConnectionIndex(0))
        #expect(directory.listeningCores.isEmpty && directory.nameCount(.channel) == 0)
    }

    @Test func aPublisherIsAnsweredWithTheReceiversOfAllCores() throws {
        var origin = CorePubSub(id: CoreID(0), directory: directory)
        var other = CorePubSub(id: CoreID(1), directory: directory)
        let isLocal = origin.deliversAtOnce(news)
        subscribe(&other, to: "news")
        let isStillLocal = origin.deliversAtOnce(news)
        #expect(isLocal && !isStillLocal)

        origin.enqueue(news, receivers: 2, publisher: publisher, awaitsBus: false)
        origin.enqueue(news, receivers: nil, publisher: publisher, awaitsBus: false)
        origin.sendBatch()
        guard case .request(.sendInOrder(let mail, to: [1])) = origin.actions.next() else {
            throw Unexpected()
        }
        other.receive(mail)
        guard case .request(.deliver(let batch, let messages)) = other.actions.next() else {
            throw Unexpected()
        }
        #expect(messages.count == 1 && messages[0] === news, "all cores share one copy")
        other.acknowledge(batch, receivers: [1])
        guard case .send(let answer, CoreID(0)) = other.actions.next() else { throw Unexpected() }
        origin.receive(answer)
        guard case .request(.answer(let publishers, let receivers)) = origin.actions.next() else {
            throw Unexpected()
        }
        let isAnswered = origin.canAnswerAtOnce(publisher.client, awaitsBus: false)
        #expect(publishers == [publisher, publisher] && receivers == [2, 1] && isAnswered)
    }

    @Test func aPublisherWaitsForTheClusterBus() throws {
        var core = CorePubSub(id: CoreID(0), directory: directory)
        core.enqueue(news, receivers: 0, publisher: publisher, awaitsBus: true)
        core.sendBatch()
        guard case .request(.awaitBus(let number)) = core.actions.next(), core.actions.isEmpty else {
            throw Unexpected()
        }
        core.receive(.delivered(number: number, receivers: []))
        guard case .request(.answer(_, [0])) = core.actions.next() else { throw Unexpected() }
    }

    @Test func subscribersAreDisconnectedOnceWhenMessagesAreDropped() throws {
        var origin = CorePubSub(id: CoreID(0), directory: directory, sentBytesMax: 1)
        var other = CorePubSub(id: CoreID(1), directory: directory)
        subscribe(&other, to: "news")
        _ = origin.forward(news)
        origin.sendBatch()
        _ = origin.actions.takeAll()
        let quiet = [origin.forward(news), origin.forward(news)]
        let actions = origin.actions.takeAll()
        #expect(quiet == [false, true] && actions.count == 2)
        guard case .broadcast(let message) = actions.last else { throw Unexpected() }
        other.receive(message)
        guard case .request(.disconnect(let clients)) = other.actions.next() else { throw Unexpected() }
        #expect(clients == [ConnectionIndex(0)])
    }

    private struct Unexpected: Error {}
}
