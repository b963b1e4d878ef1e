import Glibc
import Reactor
import TLS
import Wire

/// A blocking RESP connection with a time limit on every request. It uses no ring, so a cluster can be managed
/// from a machine without io_uring. After an error it must not be used again.
package final class NodeConnection {
    /// CLUSTER NODES of 1,000 nodes with scattered slots is below 1 MB.
    private static let replyBytesMax = 16 << 20

    /// The numeric address that the host name resolved to.
    let ip: String
    private let descriptor: Int32
    private var session: BlockingSession?
    private var limitMillis: Int

    /// Tries each address of the host in turn, IPv4 first.
    init(to address: NodeAddress, tls: TLSContext? = nil, timeoutMillis: Int) throws {
        guard address.port != 0 else {
            throw AdminError("this member has no address, because another node has answered at its last one")
        }
        let connected = try Self.connect(to: address, millis: timeoutMillis)
        limitMillis = timeoutMillis
        descriptor = connected.descriptor
        ip = connected.ip
        guard let tls else { return }
        do {
            session = try BlockingSession(tls, host: address.host, descriptor: descriptor)
        } catch {
            throw Self.failure(error, timeoutMillis)
        }
    }

    deinit {
        session?.shutDown()
        close(descriptor)
    }

    /// Every request has been answered, so the connection need not end with a reset.
    func allowOrderlyClose() { SocketOptions.setResetOnClose(descriptor, false) }

    /// Replaces the time limit.
    /// - Parameter pollsPerSecond: at least 2. The caller reads by `poll` alone, and limits its own wait.
    package func allowSilence(seconds: Int, pollsPerSecond: Int? = nil) {
        limitMillis = seconds * 1000
        Self.setTimeouts(of: descriptor, micros: limitMillis * 1000)
        guard let pollsPerSecond else { return }
        Self.setTimeouts(
            of: descriptor, micros: 1_000_000 / pollsPerSecond, options: [SO_RCVTIMEO])
    }

    /// Sends one command. An error reply is returned, not thrown.
    func request(_ words: [String]) throws -> Reply {
        try pipeline([words.map { Array($0.utf8) }])[0]
    }

    /// Sends all commands, then reads their replies.
    func pipeline(_ commands: [[[UInt8]]]) throws -> [Reply] {
        var rest: [UInt8] = []
        for words in commands {
            rest += "*\(words.count)\r\n".utf8
            for word in words { rest += Array("$\(word.count)\r\n".utf8) + word + [13, 10] }
        }
        try send(rest)
        return try receiveReplies(commands.count)
    }

    package func send(_ bytes: [UInt8]) throws {
        if let session {
            do { return try session.send(bytes) } catch { throw Self.failure(error, limitMillis) }
        }
        var rest = bytes[...]
        while !rest.isEmpty {
            // Safe: send reads the slice during the call only.
            let count = unsafe rest.withUnsafeBytes { unsafe TimedSocket.send($0, to: descriptor) }
            guard count >= 0 else { throw Self.failure(errno, limitMillis) }
            rest = rest.dropFirst(count)
        }
    }

    private func receiveReplies(_ wanted: Int) throws -> [Reply] {
        var replies: [Reply] = []
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(limitMillis))
        let notRESP = AdminError("the reply is not in the Redis protocol; is this the node's client port?")
        var received = ByteBuffer()
        var parser = ReplyParser()
        var chunk = [UInt8](repeating: 0, count: 16384)
        while SystemClock.monotonic < deadline {
            let count = try receive(into: &chunk)
            if count == 0 { throw AdminError("the server closed the connection") }
            received.append(chunk[..<count])
            guard received.count <= Self.replyBytesMax else {
                throw AdminError("the reply is larger than \(Self.replyBytesMax >> 20) MB")
            }
            while true {
                let outcome = parser.next(received.bytes)
                if case .failure = outcome { throw notRESP }
                guard case .reply(_, let length) = outcome else { break }
                do { replies.append(try Reply(received.bytes.extracting(0..<length))) } catch {
                    throw notRESP
                }
                if replies.count == wanted { return replies }
                received.removePrefix(length)
            }
        }
        throw Self.failure(EAGAIN, limitMillis)
    }

    /// Returns how many bytes have come; 0 once the server has closed the connection.
    func receive(into chunk: inout [UInt8]) throws -> Int {
        guard let count = try poll(into: &chunk) else {
            throw session == nil
                ? Self.failure(EAGAIN, limitMillis) : Self.failure(.socket(errno: EAGAIN), limitMillis)
        }
        return count
    }

    /// As `receive`, but nil if nothing has come within the time limit.
    package func poll(into chunk: inout [UInt8]) throws -> Int? {
        if let session {
            do { return try session.receive(into: &chunk) } catch {
                if case .socket(errno: EAGAIN) = error { return nil }
                throw Self.failure(error, limitMillis)
            }
        }
        let count = TimedSocket.receive(into: &chunk, from: descriptor)
        if count >= 0 { return count }
        if errno == EAGAIN { return nil }
        throw Self.failure(errno, limitMillis)
    }

    // Safe: the resolver's list is read only until it is freed, and each call gets a buffer with its true size.
    private static func connect(to address: NodeAddress, millis: Int) throws -> (
        descriptor: Int32, ip: String
    ) {
        var hints = unsafe addrinfo()
        unsafe hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var list: UnsafeMutablePointer<addrinfo>?
        let status = unsafe getaddrinfo(address.host, String(address.port), &hints, &list)
        guard status == 0 else {
            let reason = unsafe String(cString: gai_strerror(status))
            throw AdminError("cannot resolve the host name: \(reason)")
        }
        defer { unsafe freeaddrinfo(list) }
        var firstError: Int32?
        for family in [AF_INET, AF_INET6] {
            var next = unsafe list
            while let entry = unsafe next?.pointee {
                unsafe next = entry.ai_next
                guard unsafe entry.ai_family == family else { continue }
                var name = [CChar](repeating: 0, count: 64)
                let descriptor = timedSocket(family: family, millis: millis)
                if descriptor >= 0, unsafe TimedSocket.connect(descriptor, to: entry) == 0,
                    unsafe getnameinfo(entry.ai_addr, entry.ai_addrlen, &name, 64, nil, 0, NI_NUMERICHOST)
                        == 0
                {
                    let bytes = name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
                    return (descriptor, String(decoding: bytes, as: UTF8.self))
                }
                firstError = firstError ?? errno
                if descriptor >= 0 { close(descriptor) }
            }
        }
        throw AdminError("cannot connect: \(failure(firstError ?? EAFNOSUPPORT, millis))")
    }

    /// A socket, or -1 and errno.
    private static func timedSocket(family: Int32, millis: Int) -> Int32 {
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return descriptor }
        setTimeouts(of: descriptor, micros: millis * 1000)
        SocketOptions.prepareOutgoing(descriptor)
        return descriptor
    }

    private static func setTimeouts(
        of descriptor: Int32, micros: Int, options: [Int32] = [SO_SNDTIMEO, SO_RCVTIMEO]
    ) {
        var limit = timeval(tv_sec: micros / 1_000_000, tv_usec: micros % 1_000_000)
        for option in options {
            // Safe: the structure is read during the call.
            unsafe setsockopt(descriptor, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
        }
    }

    private static func failure(_ failure: BlockingSession.Failure, _ millis: Int)
        -> AdminError
    {
        switch failure {
        case .socket(let code): AdminError("TLS: \(Self.failure(code, millis))")
        case .tls(let cause): AdminError("TLS: \(cause)")
        }
    }

    private static func failure(_ code: Int32, _ millis: Int) -> AdminError {
        AdminError(
            code == EAGAIN
                ? "no answer within \(millis < 1000 ? "\(millis) ms" : "\(millis / 1000) s")"
                : errorName(code))
    }
}
