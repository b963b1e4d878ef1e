import Wire

@testable import Reactor
@testable import SimulatedIO

/// A connection to a simulated node.
final class Client {
    let number: Int
    let peer: SimulatedPeer
    var database = 0
    var version = RESPVersion.v2
    var isSubscriber = false
    /// A WATCH that no transaction has followed yet.
    var openWatch: (request: Request, key: Int)?
    /// Its judged requests, in order.
    private(set) var requests: [Request] = []
    /// It sends its next pipeline then, and reads nothing before the other time.
    var (sendsAt, readsAt) = (Instant.past, Instant.past)
    /// By key: when invalidations of it have arrived. The empty name stands for all keys.
    var invalidatedAt: [[UInt8]: [Int]] = [:]

    private var awaited: [Request] = []
    /// Bytes that it has sent, those that the node had at the last look, and where each awaited request ends among them.
    private var (sentBytes, deliveredBytes, ends) = (0, 0, [Int]())
    private var unparsed = ByteBuffer()

    init(_ number: Int, _ peer: SimulatedPeer) { (self.number, self.peer) = (number, peer) }

    var isIdle: Bool { awaited.isEmpty || peer.isReset }
    var awaitedCount: Int { awaited.count }
    var oldestAwaited: Request? { awaited.first }

    func invalidations(of key: [UInt8]) -> [Int] {
        invalidatedAt[key, default: []] + invalidatedAt[[], default: []]
    }

    func send(_ request: Request) {
        requests.append(request)
        awaited.append(request)
        for words in request.wire {
            var bytes = Array("*\(words.count)\r\n".utf8)
            for word in words {
                bytes += "$\(word.count)\r\n".utf8
                bytes += word
                bytes += [13, 10]
            }
            peer.send(bytes)
            sentBytes += bytes.count
        }
        ends.append(sentBytes)
    }

    /// The oldest awaited request, if the node has received a piece of it since the last call.
    func takeArriving() -> Request? {
        let before = exchange(&deliveredBytes, with: sentBytes - peer.outgoing.count)
        return before < min(deliveredBytes, ends.first ?? 0) ? awaited.first : nil
    }

    /// Reads what has arrived.
    func receive(answered: (Request) -> Void, pushed: ([Reply]) -> Void) throws(Finding) {
        guard !peer.arrived.isEmpty else { return }
        var bytes = exchange(&unparsed, with: ByteBuffer())
        bytes.append(peer.read())
        var parser = ReplyParser()
        var start = 0
        while case .reply(_, let length) = parser.next(bytes.bytes.from(start)) {
            guard let reply = try? Reply(bytes.bytes.extracting(start..<start + length)) else {
                throw Finding(.reply, "client \(number) has received bytes that are no reply")
            }
            start += length
            if case .push(let parts) = reply {
                pushed(parts)
            } else if isSubscriber, awaited.isEmpty, case .array(let parts) = reply {
                pushed(parts)
            } else if let request = awaited.first {
                request.replies.append(reply)
                if let only = request.onlyReply, reply != only {
                    throw Finding(.reply, "\(request) has asked for no reply")
                }
                if request.replies.count == request.wire.count || request.onlyReply != nil {
                    ends.removeFirst()
                    answered(awaited.removeFirst())
                }
            } else {
                throw Finding(.reply, "client \(number) has received \(reply.summary) without asking")
            }
        }
        bytes.removePrefix(start)
        unparsed = bytes
    }
}

extension Reply {
    var text: String? {
        switch self {
        case .status(let bytes), .error(let bytes), .bulk(let bytes), .verbatim(_, let bytes):
            String(decoding: bytes, as: UTF8.self)
        default: nil
        }
    }

    /// The first word of an error.
    var errorCode: String? {
        guard case .error(let bytes) = self else { return nil }
        return String(decoding: bytes.prefix { $0 != 32 }, as: UTF8.self)
    }

    var elements: [Reply]? {
        switch self {
        case .array(let all), .set(let all), .push(let all): all
        case .map(let pairs): pairs.flatMap { [$0.key, $0.value] }
        default: nil
        }
    }

    /// For a person.
    var summary: String {
        switch self {
        case .status(let bytes), .bulk(let bytes): bytes.summary
        case .error: "-\(text ?? "")"
        case .integer(let number): "\(number)"
        case .null: "nil"
        default: elements.map { "[\($0.map(\.summary).joined(separator: ", "))]" } ?? "\(self)"
        }
    }
}

extension [UInt8] {
    var summary: String {
        let start = String(decoding: prefix(24).map { (32..<127).contains($0) ? $0 : 46 }, as: UTF8.self)
        return count > 24 ? "\(start)…(\(count))" : start
    }
}
