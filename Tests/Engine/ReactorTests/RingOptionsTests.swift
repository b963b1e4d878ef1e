import CShims
import Glibc
import Testing

@testable import Reactor

extension RingOptions {
    static var all: RingOptions {
        var options = RingOptions()
        options.registeredFiles = true
        options.receiveBundles = true
        options.zeroCopyBytesMin = 1
        options.busyPollMicros = 20
        return options
    }
}

extension TestLoop {
    func isActive(_ feature: String) -> Bool {
        ring.features.vector.contains { $0.name == feature && $0.present }
    }

    /// Sends `bytes` and returns what the client gets, once `.sent` has come.
    func transfer(
        _ bytes: UnsafeRawBufferPointer, on socket: SocketID, to client: TestClient, isAwaited: Bool = true
    ) -> [UInt8] {
        log = []
        unsafe ring.send(socket, bytes, isAwaited: isAwaited)
        var got: [UInt8] = []
        let limit = ring.now().advanced(byMillis: 60_000)
        while got.count < bytes.count || !saw(.sent, socket), ring.now() < limit {
            turn(millis: 0)
            got += client.receive(bytes.count - got.count, waits: false)
        }
        return got
    }
}

/// Where the kernel or the backend lacks an option, these tests cover its fallback.
@Suite(EachBackend()) struct RingOptionsTests {
    private func makeLoop(_ configuration: RingConfiguration = .small, batch: Int = 64) throws -> TestLoop {
        let loop = try TestLoop(configuration, batch: batch)
        loop.ring.enable(.all)
        return loop
    }

    @Test func onlyRequestedOptionsAreDescribed() throws {
        let (plain, tuned) = (try TestLoop(), try makeLoop())
        for name in ["registered files", "receive bundles", "zero-copy sends", "busy polling"] {
            #expect(!"\(plain.ring.features)".contains(name))
            #expect("\(tuned.ring.features)".contains(name))
            if IOBackend.underTest == .epoll { #expect(!tuned.isActive(name)) }
        }
    }

    @Test(arguments: [true, false])
    func aRegisteredSocketEndsAndItsSuccessorGetsItsOwnBytes(isAwaited: Bool) throws {
        let loop = try makeLoop()
        let bytes = unsafe borrowedBytes(10)
        defer { unsafe bytes.deallocate() }
        for _ in 0..<3 {
            let (client, socket) = try loop.connect()
            #expect(socket.slot == 0)
            for _ in 0..<Int(IORing.sendsBeforeRegistering) + 3 {
                let got = unsafe loop.transfer(.init(bytes), on: socket, to: client, isAwaited: isAwaited)
                try #require(got == (unsafe Array(bytes)))
            }
            #expect(loop.ring.counters.registeredSockets == (loop.isActive("registered files") ? 1 : 0))
            loop.ring.close(socket)
            #expect(loop.run { $0.saw(.closed, socket) })
            #expect(loop.ring.counters.registeredSockets == 0)
            var byte: UInt8 = 0
            #expect(unsafe recv(client.descriptor, &byte, 1, 0) == 0)
        }
    }

    @Test func socketsBeyondTheFileTableStillSend() throws {
        let loop = try makeLoop()
        loop.ring.fileTableSize = min(loop.ring.fileTableSize, 1)
        let bytes = unsafe borrowedBytes(10)
        defer { unsafe bytes.deallocate() }
        for (client, socket) in try (0..<3).map({ _ in try loop.connect() }) {
            for _ in 0..<Int(IORing.sendsBeforeRegistering) + 3 {
                let got = unsafe loop.transfer(.init(bytes), on: socket, to: client)
                try #require(got == (unsafe Array(bytes)))
            }
        }
        #expect(loop.ring.counters.registeredSockets == UInt64(loop.ring.fileTableSize))
    }

    /// Buffers come back in random order, so the buffers of a bundle are not neighbours in memory.
    @Test(arguments: [2, 16, 256], [1, 3, 64])
    func bundlesKeepEachStreamInOrder(bufferCount: Int, batch: Int) throws {
        var random = SimulatedRandom(seed: UInt64(bufferCount + batch))
        let loop = try makeLoop(.buffers(bufferCount, of: 64), batch: batch)
        loop.recyclesAtOnce = false
        let pairs = try (0..<3).map { _ in try loop.connect() }
        var sent = [[UInt8]](repeating: [], count: pairs.count)
        func drain(until isDone: () -> Bool) -> Bool {
            loop.run { loop in
                for buffer in loop.held.shuffled(using: &random) { loop.ring.recycle(buffer) }
                loop.held = []
                return isDone()
            }
        }
        for _ in 0..<12 {
            for index in pairs.indices {
                let count = Int.random(in: 1...1500, using: &random)
                let bytes = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
                pairs[index].0.send(bytes)
                sent[index] += bytes
            }
            try #require(drain { pairs.map { loop.received[$0.1]?.count } == sent.map(\.count) })
        }
        for (client, _) in pairs { client.finish() }
        #expect(drain { pairs.allSatisfy { loop.saw(.peerClosed, $0.1) } })
        #expect(pairs.map { loop.received[$0.1] } == sent)
        #expect(loop.ring.buffers.onLoan == 0)
        #expect((loop.ring.counters.bundledBuffers > 0) == loop.isActive("receive bundles"))
    }

    @Test func closingInTheMiddleOfABundleReturnsItsBuffers() throws {
        let loop = try makeLoop(.buffers(64, of: 64), batch: 2)
        let (client, socket) = try loop.connect()
        client.send([UInt8](repeating: 1, count: 3000))
        #expect(loop.run { ($0.received[socket]?.count ?? 0) > 200 })
        loop.ring.close(socket)
        #expect(loop.run { $0.saw(.closed, socket) })
        #expect(loop.ring.buffers.published == 64)
    }

    @Test func aSiblingIsAnotherThreadOfTheList() {
        #expect(CPU(number: 3).sibling(in: "3,35\n") == CPU(number: 35))
        #expect(CPU(number: 1).sibling(in: "0-1\n") == CPU(number: 0))
        #expect(CPU(number: 1).sibling(in: "1\n") == nil)
    }
}
