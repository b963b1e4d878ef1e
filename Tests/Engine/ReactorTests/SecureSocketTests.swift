import Glibc
import Synchronization
import Testing

@testable import Reactor

/// Inverts every byte. Like TLS, it gives out nothing of a record until all of it is there. Its handshake is one "H" each way.
@safe private final class ToyChannel: SecureChannel {
    static let recordBytes = 10_000

    private let isClient: Bool
    private var hasGreeted = false
    private var input: [UInt8] = []
    private var plaintext: ArraySlice<UInt8> = []
    private var output: [UInt8] = []
    private var taken = unsafe UnsafeMutableRawBufferPointer(start: nil, count: 0)

    init(isClient: Bool) { self.isClient = isClient }

    deinit { unsafe taken.deallocate() }

    func feed(_ ciphertext: RawSpan) { input += copy(ciphertext) }

    func handshake() -> HandshakeStep {
        if !hasGreeted, isClient || input.first == UInt8(ascii: "H") {
            output += "H".utf8
            hasGreeted = true
        }
        guard !input.isEmpty else { return .needsInput }
        return input.removeFirst() == UInt8(ascii: "H") ? .done : .failed("no greeting")
    }

    func read(into buffer: UnsafeMutableRawBufferPointer) -> (count: Int, rest: ChannelInput) {
        let whole = input.count - input.count % Self.recordBytes
        plaintext += input.prefix(whole).map { ~$0 }
        input.removeFirst(whole)
        let count = min(buffer.count, plaintext.count)
        unsafe buffer.copyBytes(from: plaintext.prefix(count))
        plaintext.removeFirst(count)
        return (count, plaintext.isEmpty ? .drained : .more)
    }

    func write(_ plaintext: UnsafeRawBufferPointer) -> String? {
        output += unsafe plaintext.map { ~$0 }
        return nil
    }

    func takeOutput() -> UnsafeRawBufferPointer {
        unsafe taken.deallocate()
        unsafe taken = .allocate(byteCount: output.count, alignment: 1)
        unsafe taken.copyBytes(from: output)
        output = []
        return unsafe UnsafeRawBufferPointer(taken)
    }

    func trim() {}

    func shutDown() {}
}

private final class ToySource: ChannelSource {
    private static let sharedWorkers = HandshakeWorkers()
    private let reported = Mutex<[String]>([])

    var workers: HandshakeWorkers { Self.sharedWorkers }
    var causes: [String] { reported.withLock { $0 } }

    func makeChannel(host: String?) -> any SecureChannel { ToyChannel(isClient: host != nil) }

    func report(_ cause: String, peer: String) { reported.withLock { $0.append(cause) } }
}

@Suite(EachBackend()) struct SecureSocketTests {
    private let source = ToySource()

    private func makeLoop(batch: Int = 64, handshakesMax: Int = 100) throws -> TestLoop {
        let loop = try TestLoop(batch: batch)
        let failure = loop.ring.secure(listener: 0, with: source, handshakesMax: handshakesMax)
        #expect(failure == 0)
        return loop
    }

    private func dial(_ loop: TestLoop) throws -> SocketID {
        var address = try RemoteAddress(host: "127.0.0.1", port: loop.port)
        address.security = source
        return try loop.ring.connect(to: address)
    }

    /// Records are longer than the buffers here, and the batch may have room for one event only.
    @Test(arguments: [1, 64]) func aLongSendArrivesWholeAndBeforeTheClose(batch: Int) throws {
        let loop = try makeLoop(batch: batch)
        let ours = try dial(loop)
        try #require(loop.run { $0.saw(.connected, ours) && $0.accepted.count == 1 })
        let theirs = loop.accepted[0]
        let bytes = unsafe borrowedBytes(30 * ToyChannel.recordBytes)
        defer { unsafe bytes.deallocate() }
        unsafe loop.ring.send(ours, UnsafeRawBufferPointer(bytes), isAwaited: false)
        #expect(loop.run { $0.saw(.sent, ours) })
        #expect(loop.log.filter { $0.kind == .sentPart }.map(\.count) == [256 << 10])
        loop.ring.close(ours)
        #expect(loop.run { $0.saw(.peerClosed, theirs) })
        let isWhole = unsafe loop.received[theirs] == Array(bytes)
        #expect(isWhole)
        #expect(loop.log.last { $0.socket == theirs }?.kind == .peerClosed)
    }

    @Test func whatComesWithTheHandshakeWaitsForStartReceiving() throws {
        let loop = try makeLoop()
        loop.startsReceiving = false
        let client = try TestClient(port: loop.port)
        _ = client.send("H".utf8 + [UInt8](repeating: 0, count: ToyChannel.recordBytes))
        client.finish()
        try #require(loop.run { $0.accepted.count == 1 })
        loop.turn()
        #expect(loop.log.count == 1)
        loop.ring.startReceiving(loop.accepted[0])
        #expect(loop.run { $0.saw(.peerClosed, $0.accepted[0]) })
        #expect(loop.received[loop.accepted[0]] == [UInt8](repeating: 255, count: ToyChannel.recordBytes))
    }

    @Test func theOwnerNeverHearsOfRefusedConnections() throws {
        let loop = try makeLoop(handshakesMax: 1)
        let before = loop.ring.openSockets
        let wrong = try TestClient(port: loop.port)
        wrong.send("x")
        #expect(loop.run { _ in source.causes == ["no greeting"] })

        let silent = [try TestClient(port: loop.port), try TestClient(port: loop.port)]
        #expect(loop.run { _ in source.causes.last == "too many handshakes in progress" })
        for case let socket? in loop.ring.secure?.sockets ?? [] { socket.deadline = .past }
        #expect(loop.run { source.causes.last == "the handshake timed out" && $0.ring.openSockets == before })
        #expect(loop.log.isEmpty && source.causes.count == silent.count + 1)

        // The places are free again.
        let right = try TestClient(port: loop.port)
        right.send("H")
        #expect(loop.run { $0.accepted.count == 1 })
        withExtendedLifetime((wrong, right, silent)) {}
    }

    @Test func aFailedHandshakeIsAFailedConnectThatNamesItsCause() throws {
        let loop = try TestLoop()
        let ours = try dial(loop)
        try #require(loop.run { $0.accepted.count == 1 })
        let answer = unsafe borrowedBytes(1)
        defer { unsafe answer.deallocate() }
        unsafe loop.ring.send(loop.accepted[0], UnsafeRawBufferPointer(answer), isAwaited: true)
        #expect(loop.run { $0.saw(.connectFailed, ours) })
        #expect(loop.log.filter { $0.socket == ours }.map { errorName($0.count) } == ["TLS: no greeting"])
        loop.ring.close(ours)
        #expect(loop.run { $0.saw(.closed, ours) })
    }
}
