import CacheTables
import Commands
import Keyspace
import Reactor
import Synchronization
import Wire

/// `--miss-after-ms`. A read runs on an empty shard, so its reply is exactly a node's for a missing key.
final class Misses {
    let afterNanos: UInt64
    private var shard: Shard

    /// Nil if the kernel refuses the shard's address space.
    init?(afterMillis: Int) {
        var configuration = ShardConfiguration(hashSeed: (1, 2), startMicros: 0)
        (configuration.databaseCount, configuration.arenaBytes, configuration.hugePages) = (
            1, 256 << 20, false
        )
        guard let shard = Shard(configuration) else { return nil }
        self.shard = shard
        afterNanos = UInt64(afterMillis) * 1_000_000
    }

    /// Nil if a missing key is an error for the command.
    func reply(to request: Request) -> [UInt8]? {
        var out = ReplyWriter(version: request.state.version)
        request.command.forEachCommand { arguments, spec in
            guard spec.id != .leaseGet else {
                // Only a node can grant a lease. After `busy`, a client loads the value and does not store it.
                out.array(3)
                out.bulk("busy" as StaticString)
                out.null()
                return out.null()
            }
            guard let key = spec.keys(in: arguments).first else { return }
            let call = Call(
                spec.id, arguments, hash: shard.hash(arguments[key.index]),
                database: DatabaseIndex(rawValue: 0),
                now: UnixMillis(rawValue: SystemClock.wallNanos / 1_000_000), databaseCount: 1)
            Executor.execute(call, on: &shard, reply: &out)
        }
        let reply = out.buffer.array
        return reply.isEmpty || reply[0] == ReplyKind.error.rawValue ? nil : reply
    }
}

// Answers requests that have a `Request.Fallback` without their node.
extension Router {
    /// How long a request that can do without a primary waits for it.
    static let omitAfterNanos: UInt64 = 2_000_000_000

    /// A node that has been silent for this long may have been replaced.
    private static let suspectAfterNanos: UInt64 = 500_000_000

    /// The parts whose nodes have not been silent for so long already, or all if each has.
    func withoutSilentNodes(_ parts: [Request], after nanos: UInt64? = nil) -> [Request] {
        let heard = parts.filter {
            silenceNanos[$0.details.node?.id ?? ""] ?? 0 < nanos ?? Self.omitAfterNanos
        }
        return heard.isEmpty ? parts : heard
    }

    /// For a read. After WATCH, a false miss could decide what the transaction writes.
    func fallback(for id: CommandID, of client: Client) -> Request.Fallback {
        let runsOnShard = commands.profile(of: id).route != .connection && !id.runsScript && !id.isContainer
        return runsOnShard && client.watch == nil ? .miss : .wait
    }

    /// The reply for a request that has waited long enough; otherwise nil.
    func fallbackReply(for request: Request) -> [UInt8]? {
        let waited = now.nanoseconds(since: request.state.started)
        switch request.state.fallback {
        case .wait: return nil
        case .omit: return waited >= Self.omitAfterNanos ? [] : nil
        case .omitBesideOthers:
            guard request.state.retries > 0 || waited >= Self.omitAfterNanos else { return nil }
            return request.details.parent?.details.parts.contains { $0.state.isDone } == true ? [] : nil
        case .miss:
            guard let misses, waited >= misses.afterNanos else { return nil }
            let reply = misses.reply(to: request)
            if reply == nil { request.state.fallback = .wait }
            return reply
        }
    }

    func complete(_ request: Request, withFallback reply: [UInt8]) {
        if request.state.fallback == .miss {
            context.forcedMisses.add(1, ordering: .relaxed)
            // No node tracks this read, so the client must not keep the miss.
            if request.state.isTracked {
                (request.details.parent ?? request).details.lateInvalidation = .everything
            }
        }
        // It has read nothing, so later reads cannot have overtaken it.
        (request.state.retries, request.state.isStale) = (0, false)
        complete(request, bytes: reply.span.raw)
    }

    /// Every tick, for a connection with requests. While the node is silent, those that have waited long enough are
    /// answered or sent to another node, and placeholders take their replies.
    func abandonOverdueRequests(on backend: Backend) {
        let silence = now.nanoseconds(since: backend.lastProgress)
        if backend.key.purpose == .reads, let id = backend.nodeID {
            silenceNanos[id] = max(silence, silenceNanos[id] ?? 0)
        }
        if silence > Self.suspectAfterNanos { context.wantsRefresh.store(true, ordering: .relaxed) }
        guard !backend.isReady || silence >= min(misses?.afterNanos ?? .max, Self.omitAfterNanos) else {
            return
        }
        var overdue: [(request: Request, reply: [UInt8]?)] = []
        backend.requests.replaceEach { request in
            let reply = fallbackReply(for: request)
            guard reply != nil || silence >= Self.omitAfterNanos && mayLeaveSilentNode(request) else {
                return request
            }
            overdue.append((request, reply))
            let placeholder = Request()
            placeholder.state = request.state
            placeholder.state.fallback = .wait
            placeholder.command.append(contentsOf: request.command)
            return placeholder
        }
        if !overdue.isEmpty { context.wantsRefresh.store(true, ordering: .relaxed) }
        for (request, reply) in overdue {
            if let reply {
                complete(request, withFallback: reply)
            } else {
                leaveSilentNode(request, at: backend)
            }
        }
    }
}
