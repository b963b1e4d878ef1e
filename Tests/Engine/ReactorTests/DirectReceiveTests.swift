import Glibc
import Testing

@testable import Reactor

@Suite(EachBackend()) struct DirectReceiveTests {
    /// A connection whose last event came from a single-shot receive.
    private func singleShot(_ loop: TestLoop) throws -> (TestClient, SocketID) {
        let (client, socket) = try loop.connect()
        #expect(loop.receiveDirectly(socket, upTo: 10) == 0)
        try #require(loop.run { $0.ring.sockets[socket.slot].flags.contains(.singleShot) })
        client.send("a")
        try #require(loop.run { $0.received[socket]?.count == 1 })
        return (client, socket)
    }

    @Test(arguments: [(2, 256), (16, 256), (256, 8)], [1, 100, 5000])
    func everySocketGetsItsBytesInOrder(ring: (buffers: Int, completions: Int), roomBytes: Int) throws {
        var configuration = RingConfiguration.buffers(ring.buffers, of: 64)
        (configuration.submissionEntries, configuration.completionEntries) = (8, ring.completions)
        let loop = try TestLoop(configuration, batch: 5)
        loop.directBytes = roomBytes
        let pairs = try (0..<6).map { _ in try loop.connect() }
        let text = (0..<3000).map { UInt8($0 % 251) }
        for round in 1...3 {
            for (client, _) in pairs { client.send(text) }
            #expect(
                loop.run { loop in pairs.allSatisfy { loop.received[$0.1]?.count == round * text.count } })
        }
        for (client, socket) in pairs {
            client.finish()
            #expect(loop.run { $0.saw(.peerClosed, socket) })
            #expect(loop.received[socket] == text + text + text)
        }
        #expect(loop.ring.counters.directBytes > 0)
    }

    @Test func aSocketBecomesMultishotAgain() throws {
        let loop = try TestLoop()
        let (client, socket) = try singleShot(loop)
        for count in 2...Int(IORing.singleReceivesMax) + 1 {
            client.send("b")
            #expect(loop.run { $0.received[socket]?.count == count })
        }
        #expect(
            loop.ring.sockets[socket.slot].flags.intersection([.singleShot, .receiveArmed]) == .receiveArmed)
    }

    @Test func aRingThatReceivesSinglyTakesOneBufferInATurn() throws {
        let loop = try TestLoop(RingConfiguration.buffers(16, of: 64))
        let (client, socket) = try loop.connect()
        loop.ring.receiveSingly(true)
        try #require(loop.run { $0.ring.sockets[socket.slot].flags.contains(.singleShot) })
        let text = (0..<1000).map { UInt8($0 % 251) }
        client.send(text)
        try #require(loop.run { $0.received[socket] != nil })
        #expect(loop.received[socket]?.count == 64)
        loop.ring.receiveSingly(false)
        #expect(loop.run { $0.received[socket] == text })
    }

    @Test func aPausedSocketKeepsItsBytes() throws {
        let loop = try TestLoop()
        let (client, socket) = try singleShot(loop)
        loop.ring.pauseReceiving(socket)
        client.send("bc")
        #expect(loop.receiveDirectly(socket, upTo: 10) == 0)
        loop.turn(millis: 0)
        #expect(!loop.ring.sockets[socket.slot].flags.contains(.receiveArmed))
        loop.ring.startReceiving(socket)
        #expect(loop.run { $0.received[socket] == Array("abc".utf8) })
    }

    @Test func aResetIsReportedAndTheSocketCloses() throws {
        let loop = try TestLoop()
        let (client, socket) = try singleShot(loop)
        #expect(loop.receiveDirectly(socket, upTo: 10) == 0)
        client.reset()
        var awaited = pollfd(fd: loop.ring.descriptor(of: socket), events: Int16(POLLIN), revents: 0)
        let readyCount = unsafe poll(&awaited, 1, 5000)
        #expect(readyCount == 1 && loop.receiveDirectly(socket, upTo: 10) == -Int(ECONNRESET))
        loop.ring.close(socket)
        #expect(loop.receiveDirectly(socket, upTo: 10) == 0)
        #expect(loop.run { $0.saw(.closed, socket) })
    }
}
