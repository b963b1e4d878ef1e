import Reactor
import Wire

/// The slots whose owner has run a write within the last second, and has refused nothing since.
struct SteadySlots {
    private var words = InlineArray<256, UInt64>(repeating: 0)
    private var nextClearing = Instant.past

    func contains(_ slot: Slot) -> Bool { words[Int(slot.rawValue >> 6)] & Self.bit(slot) != 0 }
    mutating func insert(_ slot: Slot) { words[Int(slot.rawValue >> 6)] |= Self.bit(slot) }
    mutating func remove(_ slot: Slot) { words[Int(slot.rawValue >> 6)] &= ~Self.bit(slot) }

    mutating func age(at now: Instant) {
        guard now >= nextClearing else { return }
        (words, nextClearing) = (InlineArray(repeating: 0), now.advanced(byMillis: 1000))
    }

    private static func bit(_ slot: Slot) -> UInt64 { 1 &<< UInt64(slot.rawValue & 63) }
}

// A client's writes to one key form a run: in a steady slot they follow each other over one connection without waiting. A node that
// begins to refuse them refuses the rest too, and they are then sent again one by one, in their order.
//
// Only if the node stops and resumes serving the key within one run can a write be overtaken. It then fails, and has not run.
extension Router {
    private static let overtaken =
        "TRYAGAIN the command has not run: its node refused it, and may have run a later write to its key"

    /// Says where a write that may join a run would go now, and whether it may follow another.
    @inline(__always)
    func prepareRun(_ access: inout Access, _ version: RESPVersion) {
        guard let slot = access.slot else { return }
        access.endpoint = endpointID(of: slot, version)
        access.run = steadySlots.contains(slot) ? .follows : .leads
    }

    /// Before another attempt. Returns whether the write waits among its client's requests instead.
    func leavesRun(_ write: Request) -> Bool {
        guard let client = write.client, !client.isClosed, client.defers(refused: write) else { return false }
        resumeLater(client)
        return true
    }

    /// Sends the deferred requests that need not wait any longer.
    func releaseDeferred(of client: Client) {
        for request in client.takeReleasedRequests(refresh: prepareRun) {
            if exchange(&request.state.awaitsRun, with: false),
                client.run(behind: request).contains(where: { $0.state.isDone && $0.key == request.key })
            {
                fail(request, Self.overtaken)
                continue
            }
            request.state.started = now
            for part in request.detailsIfAny?.parts ?? [] { part.state.started = now }
            begin(request)
        }
    }
}

extension Request {
    /// Of a command with one key.
    fileprivate var key: [UInt8] {
        var key: [UInt8] = []
        command.forEachCommand { arguments, _ in key = arguments[1].copied() }
        return key
    }
}
