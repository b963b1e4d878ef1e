import Admin
import Commands
import Configuration
import Reactor
import Synchronization
import Wire

// The time of a request is from its arrival to its reply: the waits in the proxy, on the network and on the node.
extension Router {
    /// For all threads together.
    static let slowLogEntriesMax = 128

    @inline(__always)
    func noteLatency(of request: Request, for client: Client) {
        if request.state.mayBlock || request.detailsIfAny?.mayWaitLong == true {
            client.unblockedAt = now
            return
        }
        // Those behind a blocking command begin when it has ended, as on a node.
        let nanos = now.nanoseconds(since: max(request.state.arrivedAt, client.unblockedAt))
        traffic.durations.add(nanos: nanos)
        if nanos >= slowNanos { logSlow(request, nanos: nanos, of: client) }
    }

    /// A request in parts is logged as its first part, and a transaction as its first command.
    @inline(never)
    private func logSlow(_ request: Request, nanos: UInt64, of client: Client) {
        // In an overload every request is slow, and more would only push each other out.
        guard slowSinceTick < Self.slowLogEntriesMax else { return }
        var slow: SlowRequest?
        (request.detailsIfAny?.parts.first ?? request).command.forEachCommand { arguments, spec in
            guard slow == nil, spec.id != .multi else { return }
            slow = SlowRequest(spec.id, arguments, within: TrafficSettings.EntryLimits())
        }
        guard let slow else { return }
        slowSinceTick += 1
        context.slowLog.withLock {
            $0.entries.add(
                slow, id: $0.nextID, micros: Int64(nanos / 1000), address: client.addresses.peer,
                name: client.name,
                atSeconds: SystemClock.wallNanos / 1_000_000_000, keeping: Self.slowLogEntriesMax)
            $0.nextID += 1
        }
    }

    func answerSlowLog(_ arguments: Arguments, _ spec: CommandSpec, _ out: inout ReplyWriter) {
        guard let subcommand = spec.subcommand, subcommand != .slowlogHelp else {
            return CommandReply.help(of: .slowlog, reply: &out)
        }
        guard
            let command = SlowLogCommand(
                subcommand, arguments, entriesMax: Self.slowLogEntriesMax, reply: &out)
        else { return }
        command.write([context.slowLog.withLock { $0.entries.answer(command) }], to: &out)
    }
}

extension Request.Details {
    /// Its client has asked to wait: for a list, a lease, or replicas.
    fileprivate var mayWaitLong: Bool { poll != nil || parts.first?.state.mayBlock == true }
}
