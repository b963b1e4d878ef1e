import Commands
import Reactor
import Wire

// Blocking commands travel alone, over a connection that their client has to itself.
extension Router {
    /// A request that is unanswered after this long is waiting for a key.
    private static let answerNanosMax: UInt64 = 20_000_000

    func forwardBlocking(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard client.admits(.everything) else { return false }
        let slots = slots(arguments, spec)
        guard slots.allSatisfy({ $0 == slots[0] }) else {
            return [.blpop, .brpop].contains(spec.id)
                ? pollLists(arguments, spec, of: client) : refuse(client, Self.crossSlot)
        }
        let request = makeRequest(for: client)
        request.command.append(command: arguments)
        request.aim(at: slots.first)
        request.state.mayBlock = true
        client.enqueue(request, .everything, bytes: request.command.count)
        dispatch(request)
        return true
    }

    /// Whether a connection carries a blocking command. Its wait does not count toward the proxy's time-out, and ends when
    /// its client has left.
    func keepWaiting(on backend: Backend) -> Bool {
        guard let request = backend.requests.first, request.state.mayBlock else { return false }
        guard now.nanoseconds(since: backend.lastProgress) > Self.answerNanosMax else { return true }
        (request.state.isBlocked, request.state.started) = (true, now)
        // The requests in front of it still run.
        if let client = request.client, client.pending.first === (request.detailsIfAny?.parent ?? request) {
            // A client that is still there gets what the node pops before it ends the wait.
            let isOver = client.leftAt != nil || client.hasEndedInput && backend.sendingSide == .open
            if isOver { close(client) } else { updateFlow(of: client) }
        }
        return true
    }
}
