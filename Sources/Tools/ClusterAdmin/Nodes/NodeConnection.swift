import Glibc
import Reactor
import TLS
import Wire

/// A blocking RESP connection with a time limit on every request. It uses no ring, so a cluster can be managed
/// from a machine without io_uring. After an error it must not be used again.
final class NodeConnection {
    static let timeoutSeconds = 5
    /// CLUSTER NODES of 1,000 nodes with scattered slots is below 1 MB.
    private static let replyBytesMax = 16 << 20

    /// The numeric address that the host name resolved to.
    let ip: String
    private let descriptor: Int32
    private var session: BlockingSession?

    /// Tries each address of the host in turn, IPv4 first.
    init(to address: NodeAddress, tls: TLSContext? = nil) throws {
        let connected = try Self.connect(to: address)
        descriptor = connected.descriptor
        ip = connected.ip
        guard let tls else { return }
        do {
            session = try BlockingSession(tls, host: address.host, descriptor: descriptor)
        } catch {
            throw Self.failure(error)
        }
    }

    deinit {
        session?.shutDown()
        close(descriptor)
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
        if let session {
            do { try session.send(rest) } catch { throw Self.failure(error) }
            rest = []
        }
        while !rest.isEmpty {
            // Safe: send reads the array during the call only.
            let count = unsafe send(descriptor, rest, rest.count, Int32(MSG_NOSIGNAL))
            if count >= 0 { rest.removeFirst(count) } else if errno != EINTR { throw Self.failure(errno) }
        }
        return try receiveReplies(commands.count)
    }

    private func receiveReplies(_ wanted: Int) throws -> [Reply] {
        var replies: [Reply] = []
        let deadline = SystemClock.monotonic.advanced(byMillis: UInt64(Self.timeoutSeconds) * 1000)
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
        throw Self.failure(EAGAIN)
    }

    private func receive(into chunk: inout [UInt8]) throws -> Int {
        if let session {
            do { return try session.receive(into: &chunk) } catch { throw Self.failure(error) }
        }
        while true {
            // Safe: recv fills at most the array.
            let count = unsafe recv(descriptor, &chunk, chunk.count, 0)
            if count >= 0 { return count }
            if errno != EINTR { throw Self.failure(errno) }
        }
    }

    // Safe: the resolver's list is read only until it is freed, and each call gets a buffer with its true size.
    private static func connect(to address: NodeAddress) throws -> (descriptor: Int32, ip: String) {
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
                let descriptor = timedSocket(family: family)
                if descriptor >= 0, unsafe Glibc.connect(descriptor, entry.ai_addr, entry.ai_addrlen) == 0,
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
        throw AdminError("cannot connect: \(failure(firstError ?? EAFNOSUPPORT))")
    }

    /// A socket, or -1 and errno. On Linux the send time-out also limits connect(2).
    private static func timedSocket(family: Int32) -> Int32 {
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        var limit = timeval(tv_sec: timeoutSeconds, tv_usec: 0)
        for option in [SO_SNDTIMEO, SO_RCVTIMEO] where descriptor >= 0 {
            // Safe: the structure is read during the call.
            unsafe setsockopt(descriptor, SOL_SOCKET, option, &limit, socklen_t(MemoryLayout<timeval>.size))
        }
        return descriptor
    }

    private static func failure(_ failure: BlockingSession.Failure) -> AdminError {
        switch failure {
        case .socket(let code): AdminError("TLS: \(Self.failure(code))")
        case .tls(let cause): AdminError("TLS: \(cause)")
        }
    }

    private static func failure(_ code: Int32) -> AdminError {
        AdminError(
            code == EAGAIN || code == EINPROGRESS ? "no answer within \(timeoutSeconds) s" : errorName(code))
    }
}
