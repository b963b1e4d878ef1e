import CShims
import Glibc
import Testing

@testable import Reactor

@Suite(EachBackend()) struct BackendTests {
    @Test func theRequestedBackendIsUsed() throws {
        let features = try TestLoop().ring.features
        #expect(features.backend == IOBackend.underTest)
        #expect(features.description.hasPrefix("\(features.backend.rawValue) on Linux "))
    }

    /// Otherwise a fault in the setup would only make the io_uring tests skip.
    @Test func ioUringWorksWhereTheKernelAllowsIt() {
        let isAllowed = io_uring_setup(1, nil) == -EFAULT && RingError.kernelTooOld(.read()) == nil
        #expect(
            (IOBackend.ioUringFailure == nil) == isAllowed, "\(String(describing: IOBackend.ioUringFailure))")
    }

    @Test func aStaleWakeHandleWritesNothing() throws {
        let path = "/tmp/coronet-stale-wake-\(getpid())"
        let file = unsafe open(path, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
        defer { _ = (close(file), unsafe unlink(path)) }
        let loop = try TestLoop()
        loop.ring.wake(WakeHandle(rawValue: file))
        #expect(loop.run { $0.ring.counters.wakesFailed == 1 })
        #expect(try SystemDisk().size(path) == 0)
    }

    @Test func aShutListenerKeepsItsPort() throws {
        let probe = try Listener.tcp(host: "127.0.0.1", port: 0)
        let port = Listener.port(of: probe)
        let listener = try Listener.tcp(host: "127.0.0.1", port: port)
        defer { _ = close(listener) }
        _ = close(probe)
        Listener.shut(listener)
        Listener.reservePort(listener)
        #expect(throws: Listener.Failure.self) {
            try Listener.tcp(host: "127.0.0.1", port: port, reusePort: false)
        }
        try Listener.reopen(listener)
        try TestClient(port: port).finish()
    }
}

@Suite struct EpollTests {
    private func makeLoop(_ configuration: RingConfiguration = .small, batch: Int = 64) throws -> TestLoop {
        try IOBackend.$underTest.withValue(.epoll) { try TestLoop(configuration, batch: batch) }
    }

    /// Opening a FIFO blocks until its other end is opened.
    @Test func aBlockedFileOperationDelaysNeitherSocketsNorOtherFiles() throws {
        let path = "/tmp/coronet-fifo-\(getpid())"
        try #require(unsafe mkfifo(path, 0o600) == 0)
        defer { _ = unsafe unlink(path) }
        let loop = try makeLoop()
        let (client, socket) = try loop.connect()
        _ = loop.ring.openFile(path, .read)
        client.send("served")
        #expect(loop.run { $0.received[socket]?.count == 6 })
        #expect(!loop.log.contains { $0.kind == .fileOpened })
        _ = loop.ring.openFile(path, .write)
        #expect(loop.run { $0.log.filter { $0.kind == .fileOpened && $0.failure == 0 }.count == 2 })
    }

    @Test func aFullCompletionQueueLosesAndReordersNothing() throws {
        var configuration = RingConfiguration.buffers(256, of: 64)
        configuration.submissionEntries = 8
        configuration.completionEntries = 8
        let loop = try makeLoop(configuration, batch: 3)
        let pairs = try (0..<32).map { _ in try loop.connect() }
        let text = (0..<1000).map { UInt8($0 % 251) }
        for (client, _) in pairs { client.send(text) }
        #expect(loop.run(millis: 30_000) { loop in pairs.allSatisfy { loop.received[$0.1] == text } })
        #expect(loop.ring.counters.overflows > 0)
    }

    @Test func connectsWaitForRoomInAUnixBacklog() throws {
        let path = "/tmp/coronet-backlog-\(getpid()).sock"
        let listener = try Listener.unix(path: path, backlog: 1)
        defer { _ = (close(listener), unsafe unlink(path)) }
        let loop = try makeLoop()
        let sockets = try (0..<8).map { _ in try loop.ring.connect(to: RemoteAddress(path: path)) }
        loop.turn(millis: 0)
        loop.ring.close(sockets[7])
        #expect(loop.run { $0.saw(.closed, sockets[7]) })
        loop.ring.listen(on: listener, index: 1)
        #expect(loop.run { loop in sockets[..<7].allSatisfy { loop.saw(.connected, $0) } })
    }
}
