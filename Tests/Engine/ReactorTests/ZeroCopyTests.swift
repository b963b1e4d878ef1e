import CShims
import Glibc
import Testing

@testable import Reactor

/// Serialized and small, because all rings of an unprivileged user share one locked-memory limit.
@Suite(.serialized, EachBackend(), IOUringOnly()) struct ZeroCopyTests {
    private static let size = 64 << 10

    private func makeLoop(bytesMax: Int = 1 << 20) throws -> (TestLoop, ZeroCopyBuffers) {
        let loop = try TestLoop()
        var options = RingOptions()
        options.zeroCopyBytesMax = bytesMax
        loop.ring.enable(options)
        let buffers = loop.ring.zeroCopy
        return (loop, try #require(buffers))
    }

    /// New pages full of `byte`, in place of those at `address` if that is given.
    private func mapPages(of byte: UInt8, at address: UnsafeRawPointer? = nil) -> UnsafeRawBufferPointer {
        let flags = unsafe MAP_PRIVATE | MAP_ANONYMOUS | (address == nil ? 0 : MAP_FIXED)
        let start = unsafe mmap(.init(mutating: address), Self.size, PROT_READ | PROT_WRITE, flags, -1, 0)
        let pages = unsafe UnsafeMutableRawBufferPointer(start: start, count: Self.size)
        unsafe pages.initializeMemory(as: UInt8.self, repeating: byte)
        return UnsafeRawBufferPointer(pages)
    }

    @Test(arguments: [10_000, 1 << 20]) func sendsEveryByteAndReleasesTheBuffer(piece: Int) throws {
        let (loop, buffers) = try makeLoop()
        loop.ring.sendPieceBytes = piece
        let (client, socket) = try loop.connect()
        let bytes = unsafe UnsafeRawBufferPointer(borrowedBytes(Self.size))
        for round in 0..<3 {
            let isAccepted = unsafe buffers.offer(bytes, isUnchanged: round > 0)
            let got = unsafe loop.transfer(bytes, on: socket, to: client)
            #expect(isAccepted && got == (unsafe Array(bytes)))
            try #require(loop.run { _ in unsafe !buffers.isInUse(bytes.baseAddress) })
        }
        #expect(loop.ring.counters.zeroCopySends >= 3 && buffers.registeredBytes == Self.size)
        for _ in 0..<2 { loop.ring.trim() }
        #expect(buffers.registeredBytes == 0)
        unsafe bytes.deallocate()
    }

    @Test func newMemoryAtAnOldAddressIsRegisteredAgain() throws {
        let (loop, buffers) = try makeLoop()
        let (client, socket) = try loop.connect()
        var address: UnsafeRawPointer?
        for byte: UInt8 in 1...3 {
            let pages = unsafe mapPages(of: byte, at: address)
            unsafe address = pages.baseAddress
            let isAccepted = unsafe buffers.offer(pages, isUnchanged: false)
            let got = unsafe loop.transfer(pages, on: socket, to: client)
            #expect(isAccepted && got == [UInt8](repeating: byte, count: Self.size))
            try #require(loop.run { _ in unsafe !buffers.isInUse(pages.baseAddress) })
        }
    }

    @Test func aBufferOutlivesItsSocketAndKeepsItsPartOfTheBudget() throws {
        let (loop, buffers) = try makeLoop(bytesMax: Self.size)
        let (client, socket) = try loop.connect(receiveBuffer: 4096)
        _ = coronet_set_socket_option(loop.ring.descriptor(of: socket), SOL_SOCKET, SO_SNDBUF, 8192)
        let (first, second) = unsafe (mapPages(of: 1), mapPages(of: 2))
        try #require(unsafe buffers.offer(first, isUnchanged: false))
        unsafe loop.ring.send(socket, first, isAwaited: true)
        loop.turn(millis: 0)
        loop.ring.close(socket)
        #expect(loop.run { $0.saw(.closed, socket) })
        for _ in 0..<2 { loop.ring.trim() }
        #expect(unsafe buffers.isInUse(first.baseAddress))
        #expect(unsafe !buffers.offer(second, isUnchanged: false))

        client.reset()
        #expect(loop.run { _ in unsafe !buffers.isInUse(first.baseAddress) })
        #expect(unsafe buffers.offer(second, isUnchanged: false))
        #expect(buffers.registeredBytes == Self.size)
    }

    @Test func aUnixSocketFallsBackToCopying() throws {
        let (loop, buffers) = try makeLoop()
        var pair: [Int32] = [-1, -1]
        try #require(unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &pair) == 0)
        defer { _ = close(pair[1]) }
        let socket = loop.ring.adopt(pair[0])
        let pages = unsafe mapPages(of: 7)
        try #require(unsafe buffers.offer(pages, isUnchanged: false))
        unsafe loop.ring.send(socket, UnsafeRawBufferPointer(rebasing: pages[..<1000]), isAwaited: true)
        #expect(loop.run { unsafe $0.saw(.sent, socket) && !buffers.isInUse(pages.baseAddress) })
        var got = [UInt8](repeating: 0, count: 1000)
        let count = unsafe recv(pair[1], &got, 1000, Int32(MSG_DONTWAIT))
        #expect(count == 1000 && got.allSatisfy { $0 == 7 })
    }
}
