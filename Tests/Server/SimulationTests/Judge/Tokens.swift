import Reactor
import Wire

/// Requests that use the version or lease of an earlier reply. Each shard counts those for itself, so the reference cannot replay them.
/// They have keys of their own, and are judged by what the clients have seen.
struct Tokens {
    private var reads: [Int: Request] = [:]
    private var writes: [Request] = []
    private var uses: [(read: Request, use: Request)] = []

    mutating func request(for client: Client, _ random: inout SimulatedRandom) -> Request {
        if let read = reads[client.number], let reply = read.replies.last {
            reads[client.number] = nil
            if let token = Self.token(in: reply) {
                let name = read.wire[0].count == 2 ? "CAS" : "LEASE.SET"
                let use = Request(name, String(decoding: read.key, as: UTF8.self), token, "new")
                uses.append((read, use))
                return use
            }
        }
        let isLease = random.once(in: 2)
        let key = "\(isLease ? "leased" : "versioned")\(random.below(2))"
        guard reads[client.number] == nil, random.once(in: 2) else {
            writes.append(Request(isLease ? ["DEL", key] : ["SET", key, "same"]))
            return writes[writes.count - 1]
        }
        let read = Request(isLease ? ["LEASE.GET", key, "60000"] : ["GETS", key])
        reads[client.number] = read
        return read
    }

    private static func token(in reply: Reply) -> String? {
        guard let last = reply.elements?.last else { return nil }
        if case .integer(let number) = last { return "\(number)" }
        return last.text
    }

    /// - Parameter mayLoseKeys: something else than these requests can remove a key or end a lease.
    func judge(mayLoseKeys: Bool) throws(Finding) {
        for (read, use) in uses where use.hasRun {
            let others = (writes + uses.map(\.use).filter { $0.hasStored || $0.replies.isEmpty }).filter {
                $0 !== use && $0.key == use.key
            }
            if use.hasStored {
                let twin = others.first { $0.wire == use.wire && $0.hasStored }
                let between = others.first {
                    $0.hasRun && $0.sentAt > read.answeredAt && $0.answeredAt < use.sentAt
                }
                if let other = twin ?? between {
                    throw Finding(.token, "\(use) has stored after \(read) and \(other)")
                }
            } else if !mayLoseKeys,
                !others.contains(where: { $0.answeredAt > read.sentAt && $0.sentAt < use.answeredAt })
            {
                throw Finding(.token, "\(use) has failed, although nothing was written since \(read)")
            }
        }
    }
}

extension Request {
    fileprivate var key: [UInt8] { wire[0][1] }
    fileprivate var hasRun: Bool { replies.last.map { $0.errorCode == nil } ?? false }
    fileprivate var hasStored: Bool { replies.last == .integer(1) || replies.last?.text == "OK" }
}
