import CacheTables
import ClusterProtocol
import Hooks
import Links
import Wire

/// Sends tag invalidations to the primaries, this node among them, over ordinary client connections. So each is admitted, logged and
/// replicated there like any write. Lives on core 0.
///
/// Bound: one invalidation for each blocked client, and one connection for each primary.
final class TagCourier {
    private final class Job {
        var spread: TagSpread
        let reply: PendingClusterReply
        let ownHost: String

        init(_ spread: TagSpread, reply: PendingClusterReply, ownHost: String) {
            (self.spread, self.reply, self.ownHost) = (spread, reply, ownHost)
        }
    }

    private final class Connection {
        let link: Link
        /// What the replies to come answer; nil stands for AUTH.
        var unanswered: ArraySlice<(job: Job, part: Int)?> = []
        var loginError: String?
        /// When it last replied, or was given a command while it owed none.
        var activeAt: Int64 = 0

        init(_ link: Link) { self.link = link }

        var closesAt: Int64 { activeAt + (unanswered.isEmpty ? TagCourier.idleMillis : TagSpread.millisMax) }
    }

    private static let idleMillis: Int64 = 60_000
    private static let replyBytesMax = 64 << 10

    private var jobs: [Job] = []
    private var connections: [String: Connection] = [:]
    private var eventsSeen: UInt64 = 0
    /// When `run` has work without an event on a link.
    private(set) var deadline: Int64?

    /// - Parameter ownHost: this node's address, if the cluster does not know it yet.
    func submit(
        _ invalidation: TagInvalidation, for reply: PendingClusterReply, ownHost: String, at now: Int64
    ) {
        jobs.append(Job(TagSpread(invalidation, at: now), reply: reply, ownHost: ownHost))
        deadline = now
    }

    func run(
        _ machine: ClusterMachine, login: PeerLogin, at now: Int64, _ links: inout Links,
        _ actions: inout ClusterActions
    ) {
        guard let due = deadline, now >= due || links.eventCount != eventsSeen else { return }
        for (address, connection) in connections {
            takeReplies(of: connection, at: now, &links)
            guard case .closed(let reason) = connection.link.state else { continue }
            for case let (job, part)? in connection.unanswered {
                job.spread.note(.disconnected(reason), of: part, at: now)
            }
            connections[address] = nil
        }
        eventsSeen = links.eventCount
        var known: [PrimaryContact]?
        for job in jobs where !job.spread.isDone && now >= job.spread.deadline {
            let primaries = known ?? machine.primaryContacts
            known = primaries
            for part in job.spread.advance(among: primaries, needsAllSlots: machine.needsAllSlots, at: now) {
                send(part, of: job, login: login, at: now, &links)
            }
        }
        for job in jobs where job.spread.isDone {
            actions.answer(job.reply) { if let error = job.spread.error { $0.error(error) } else { $0.ok() } }
        }
        jobs.removeAll { $0.spread.isDone }
        deadline =
            (jobs.map(\.spread.deadline) + connections.values.map { $0.link.isClosed ? now : $0.closesAt })
            .min()
    }

    private func send(
        _ part: TagSpread.Part, of job: Job, login: PeerLogin, at now: Int64, _ links: inout Links
    ) {
        let host = part.primary.isMyself && part.primary.host.isEmpty ? job.ownHost : part.primary.host
        guard !host.isEmpty else {
            return job.spread.note(.refused("its address is unknown"), of: part.number, at: now)
        }
        let address = "\(host):\(part.primary.port)"
        let isNew = connections[address] == nil
        let connection =
            connections[address]
            ?? Connection(links.open(host: host, port: part.primary.port, usesTLS: login.usesTLS))
        connections[address] = connection
        if connection.unanswered.isEmpty { connection.activeAt = now }
        var writer = ReplyWriter()
        if isNew, !login.password.isEmpty {
            writer.array(3)
            for word in ["AUTH", login.user.isEmpty ? "default" : login.user, login.password] {
                writer.bulk(word)
            }
            connection.unanswered.append(nil)
        }
        job.spread.invalidation.writeCommand(slots: part.claim, to: &writer)
        connection.unanswered.append((job, part.number))
        links.send(writer.buffer.bytes, on: connection.link)
    }

    private func takeReplies(of connection: Connection, at now: Int64, _ links: inout Links) {
        let link = connection.link
        while !link.input.isEmpty {
            let reading = Self.firstReply(in: link.input)
            if reading == nil, link.input.count < Self.replyBytesMax { break }
            guard let (length, error) = reading, length > 0, let question = connection.unanswered.popFirst()
            else {
                link.input.removeAll()
                return links.close(link, reason: "unexpected reply")
            }
            link.input.removePrefix(length)
            connection.activeAt = now
            guard let (job, part) = question else {
                connection.loginError = error
                continue
            }
            // The login may change at any time, and takes a new connection then.
            let needsLogin = error.map { $0.hasPrefix("NOAUTH") || $0.hasPrefix("NOPERM") } ?? false
            let reason = needsLogin ? connection.loginError ?? error : error
            job.spread.note(reason.map { .refused($0) } ?? .applied, of: part, at: now)
            if needsLogin { links.close(link, reason: reason ?? "") }
        }
        if connection.unanswered.isEmpty { connection.unanswered = [] }
        if now >= connection.closesAt {
            links.close(link, reason: "no reply within \(TagSpread.millisMax) ms")
        }
    }

    /// Nil while it is incomplete. The length is 0 unless it is a status or an error.
    private static func firstReply(in input: borrowing ByteBuffer) -> (length: Int, error: String?)? {
        let reading = ReplyElement.read(input.bytes, at: 0)
        if reading == .incomplete { return nil }
        guard case .element(let reply) = reading, reply.kind == .status || reply.kind == .error else {
            return (0, nil)
        }
        return (reply.end, reply.kind == .error ? input.bytes.extracting(reply.payload).text : nil)
    }
}

/// How a node connects to the client ports of the others.
package struct PeerLogin {
    let user: String
    let password: String
    let usesTLS: Bool

    package init(user: String, password: String, usesTLS: Bool) {
        (self.user, self.password, self.usesTLS) = (user, password, usesTLS)
    }
}
