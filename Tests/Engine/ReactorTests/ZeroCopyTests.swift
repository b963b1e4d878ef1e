import CShims
import Glibc
import Testing

@testable import Reactor

/// Serialized and small, because all rings of an unprivileged user share one locked-memory limit.
@Suite(.serialized, EachBackend(), IOUringOnly()) struct ZeroCopyTests {
    private func makeLoop() throws -> TestLoop {
        let loop = try TestLoop()
        loop.ring.zeroCopyBytesMin = 1
        return loop
    }

    private func send(_ bytes: UnsafeMutableRawBufferPointer, on socket: SocketID, of loop: TestLoop) {
        let all = UnsafeRawBufferPointer(bytes)
        unsafe loop.ring.send(socket, parts: [.init(rebasing: all[..<10]), .init(rebasing: all[10...])])
    }

    /// The socket's buffer takes the whole send, but the peer's does not, so the kernel goes on referring to the memory.
    private func unreadSend(
        of bytes: UnsafeMutableRawBufferPointer, on loop: TestLoop
    ) throws -> (TestClient, SocketID) {
        let (client, socket) = try loop.connect(receiveBuffer: 4096)
        _ = coronet_set_socket_option(loop.ring.descriptor(of: socket), SOL_SOCKET, SO_SNDBUF, 200_000)
        unsafe send(bytes, on: socket, of: loop)
        try #require(loop.run { $0.ring.gatheredSends[socket.slot]?.lastResult != nil })
        return (client, socket)
    }

    @Test(arguments: [10_000, 1 << 20], [100, 20 << 10, 20 << 10 + 1, 100_000, 700_000])
    func theOwnerMayOverwriteItsMemoryOnceTheSendHasEnded(piece: Int, count: Int) throws {
        let loop = try makeLoop()
        loop.ring.sendPieceBytes = piece
        let (client, socket) = try loop.connect(receiveBuffer: 16384)
        let bytes = unsafe borrowedBytes(count)
        defer { unsafe bytes.deallocate() }
        let expected = unsafe Array(bytes)
        unsafe send(bytes, on: socket, of: loop)
        var got: [UInt8] = []
        while got.count < count {
            loop.turn(millis: 0)
            if loop.saw(.sent, socket) { unsafe bytes.initializeMemory(as: UInt8.self, repeating: 0) }
            got += client.receive(min(5000, count - got.count), waits: false)
        }
        #expect(got == expected)
        #expect(loop.run { $0.saw(.sent, socket) })
        let (sends, isForgotten) = (loop.ring.counters.zeroCopySends, loop.ring.gatheredSends.isEmpty)
        #expect((sends > 0) == (count > IORing.copiedEndBytes) && isForgotten)
    }

    @Test func aPeerThatReadsShowsProgressWhileTheSendWaitsForAcknowledgements() throws {
        let (loop, bytes) = (try makeLoop(), unsafe borrowedBytes(100_000))
        defer { unsafe bytes.deallocate() }
        loop.ring.sendPieceBytes = 8192
        let (client, socket) = try unsafe unreadSend(of: bytes, on: loop)
        loop.log = []
        var count = 0
        while count < bytes.count {
            loop.turn(millis: 0)
            count += client.receive(min(1000, bytes.count - count), waits: false).count
        }
        #expect(loop.run { $0.saw(.sent, socket) } && loop.saw(.sentPart, socket))
    }

    @Test func aCloseFreesTheMemoryThatAPeerNeverAcknowledges() throws {
        let (loop, bytes) = (try makeLoop(), unsafe borrowedBytes(100_000))
        defer { unsafe bytes.deallocate() }
        let (client, socket) = try unsafe unreadSend(of: bytes, on: loop)
        loop.ring.close(socket)
        #expect(loop.run { $0.saw(.closed, socket) })
        let isForgotten = loop.ring.gatheredSends.isEmpty
        #expect(isForgotten && !loop.saw(.sent, socket))
        client.reset()
    }

    @Test func aPeerThatResetsEndsTheWait() throws {
        let (loop, bytes) = (try makeLoop(), unsafe borrowedBytes(100_000))
        defer { unsafe bytes.deallocate() }
        let (client, socket) = try unsafe unreadSend(of: bytes, on: loop)
        client.reset()
        #expect(loop.run { $0.saw(.sent, socket) })
    }

    @Test func aCloseEndsASendThatWaitsForRoom() throws {
        let (loop, bytes) = (try makeLoop(), unsafe borrowedBytes(700_000))
        defer { unsafe bytes.deallocate() }
        let (client, socket) = try loop.connect(receiveBuffer: 4096)
        _ = coronet_set_socket_option(loop.ring.descriptor(of: socket), SOL_SOCKET, SO_SNDBUF, 8192)
        unsafe send(bytes, on: socket, of: loop)
        loop.turn(millis: 0)
        loop.ring.close(socket)
        #expect(loop.run { $0.saw(.closed, socket) })
        client.reset()
    }

    @Test func aUnixSocketFallsBackToCopying() throws {
        let (loop, bytes) = (try makeLoop(), unsafe borrowedBytes(30_000))
        defer { unsafe bytes.deallocate() }
        var pair: [Int32] = [-1, -1]
        try #require(unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair) == 0)
        defer { _ = close(pair[1]) }
        let socket = loop.ring.adopt(pair[0])
        unsafe send(bytes, on: socket, of: loop)
        #expect(loop.run { $0.saw(.sent, socket) })
        var got = [UInt8](repeating: 0, count: 30_000)
        let count = unsafe recv(pair[1], &got, 30_000, Int32(MSG_DONTWAIT))
        #expect(unsafe count == 30_000 && got.elementsEqual(bytes))
    }
}
