import Glibc
import Reactor
import TLS
import Wire

/// A blocking RESP connection with a time limit on every request. It uses no ring, so a cluster can be managed
/// from a machine without io_uring. After an error it must not be used again.
package final class NodeConnection {
    package struct NotRESP: Error, CustomStringConvertible {
        package let description = "the reply is not in the Redis protocol; is this the node's client port?"
    }

    /// CLUSTER NODES of 1,000 nodes with scattered slots is below 1 MB.
    private static let replyBytesMax = 16 << 20

    /// The numeric address that the host name resolved to.
    let ip: String
    private let descriptor: Int32
    private var session: BlockingSession?
    private var limitMillis: Int
    /// What has come and has not been read.
    package var input = ByteBuffer()
    private var chunk = [UInt8](repeating: 0, count: 16 << 10)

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

    /// Sets how much one `poll` adds to `input` at most.
    package func setReceiveSize(bytes: Int) { chunk = [UInt8](repeating: 0, count: bytes) }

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
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(limitMillis))
        var replies: [Reply] = []
        try read(commands.count) {
            guard SystemClock.monotonic < deadline else { throw Self.failure(EAGAIN, limitMillis) }
            try fill()
            guard input.count <= Self.replyBytesMax else {
                throw AdminError("the reply is larger than \(Self.replyBytesMax >> 20) MB")
            }
        } body: {
            guard let reply = try? Reply($0) else { throw NotRESP() }
            replies.append(reply)
        }
        return replies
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

    /// Shows so many replies to `body`, which must not use this connection.
    /// - Parameter waitForMore: adds to `input`, or throws.
    package func read(
        _ count: Int, limits: ReplyParser.Limits = .default, waitForMore: () throws -> Void,
        body: (RawSpan) throws -> Void
    ) throws {
        var parser = ReplyParser(limits: limits)
        var left = count
        while left > 0 {
            var used = 0
            while left > 0, used < input.count {
                let outcome = parser.next(input.bytes.from(used))
                if case .failure = outcome { throw NotRESP() }
                guard case .reply(_, let length) = outcome else { break }
                try input.withBytes { try body($0.extracting(used..<used + length)) }
                (used, left) = (used + length, left - 1)
            }
            input.removePrefix(used)
            if left > 0 { try waitForMore() }
        }
    }

    /// Adds at least one byte to `input`.
    func fill() throws {
        guard try poll() == 0 else { return }
        throw session == nil
            ? Self.failure(EAGAIN, limitMillis) : Self.failure(.socket(errno: EAGAIN), limitMillis)
    }

    /// Adds to `input` what comes within the time limit, and returns how much that is.
    package func poll() throws -> Int {
        let count: Int
        if let session {
            do { count = try session.receive(into: &chunk) } catch {
                if case .socket(errno: EAGAIN) = error { return 0 }
                throw Self.failure(error, limitMillis)
            }
        } else {
            count = TimedSocket.receive(into: &chunk, from: descriptor)
            if count < 0, errno == EAGAIN { return 0 }
            if count < 0 { throw Self.failure(errno, limitMillis) }
        }
        guard count > 0 else { throw AdminError("the server closed the connection") }
        input.append(chunk[..<count])
        return count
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

extension ByteBuffer {
    /// A span cannot borrow a property of a class, so this borrows the buffer for one call.
    package func withBytes<Value>(_ body: (RawSpan) throws -> Value) rethrows -> Value { try body(bytes) }
}
