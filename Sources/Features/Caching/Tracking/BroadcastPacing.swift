import CacheTables
import Hooks
import Reactor

/// Limits how often a core sends to the listeners of broadcasts. A send costs as much as several writes, and without a limit each
/// turn with a write makes one for every listener.
///
/// Only the send waits. The invalidations are in the clients' output, so they keep their place and leave with any reply.
package struct BroadcastPacing {
    /// On a node with fewer, no send waits.
    static var listenersMin: Int { 8 }
    static var nanosPerSend: UInt64 { 200_000 }
    /// So many sends after a quiet time do not wait.
    static var burst: UInt64 { 32 }
    static var waitNanosMax: UInt64 { 1_000_000 }
    /// More output is worth a send of its own.
    static var outputBytesMax: Int { 16 << 10 }

    /// Of the whole node.
    var listenerCount = 0
    private var waiting = FlatMap<ClientID, Bool>()
    /// When the sends so far would have ended at the allowed rate.
    private var paidAt = Instant.past
    private var nextSend = Instant.past

    var deadline: Instant? { waiting.isEmpty ? nil : nextSend }

    package func isWaiting(_ client: ClientID) -> Bool { waiting.contains(client) }

    mutating func add(_ client: ClientID) { waiting[client] = true }

    /// The clients whose output is to be sent now. Some may have gone.
    package mutating func takeDue(at now: Instant) -> [ClientID] {
        guard !waiting.isEmpty, now >= nextSend else { return [] }
        let clients = waiting.keys
        for client in clients { waiting[client] = nil }
        let free = now.advanced(byNanoseconds: Self.burst * Self.nanosPerSend)
        paidAt = min(
            max(paidAt, now).advanced(byNanoseconds: UInt64(clients.count) * Self.nanosPerSend),
            free.advanced(byNanoseconds: Self.waitNanosMax))
        nextSend = paidAt > free ? now.advanced(byNanoseconds: paidAt.nanoseconds(since: free)) : .past
        return clients
    }
}
