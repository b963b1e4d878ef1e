import CoronetClient
import Synchronization

/// Decoded values in this process.
///
/// A read takes a ticket before it asks the server, and an invalidation voids it, so a reply that an invalidation has
/// overtaken is not kept. Entries live in two generations: when the young one has half of the bytes, the old one is dropped.
final class NearCache<Value: Sendable>: InvalidationObserver {
    struct Ticket {
        fileprivate let number: Int
        /// Age counts from the request, since the value may be that old.
        fileprivate let expiry: ContinuousClock.Instant
    }

    enum Finding {
        case found(Value)
        case missing(Ticket)
    }

    private struct Entry {
        let value: Value
        let size: Int
        let expiry: ContinuousClock.Instant
    }

    private struct State {
        var young: [ExactKey: Entry] = [:]
        var old: [ExactKey: Entry] = [:]
        var youngBytes = 0
        var tickets: [ExactKey: Int] = [:]
        var lastTicket = 0
    }

    private let policy: NearCachePolicy
    private let state = Mutex(State())

    init(_ policy: NearCachePolicy) { self.policy = policy }

    var isTracked: Bool { policy.isTracked }

    func find(_ key: String) -> Finding {
        let (key, now) = (ExactKey(key), ContinuousClock.now)
        return state.withLock { state in
            if let entry = state.young[key], now < entry.expiry { return .found(entry.value) }
            if let entry = state.old.removeValue(forKey: key), now < entry.expiry {
                add(key, entry, &state)
                return .found(entry.value)
            }
            state.lastTicket += 1
            let number = state.tickets[key] ?? state.lastTicket
            state.tickets[key] = number
            return .missing(Ticket(number: number, expiry: now + policy.maxAge))
        }
    }

    func insert(_ key: String, _ value: Value, size: Int, _ ticket: Ticket) {
        let entry = Entry(value: value, size: size + key.utf8.count + 128, expiry: ticket.expiry)
        guard entry.size <= policy.maxBytes / 2 else { return }
        state.withLock { state in
            if state.tickets[ExactKey(key)] == ticket.number { add(ExactKey(key), entry, &state) }
        }
    }

    /// Ends a read, whether or not it inserted.
    func release(_ key: String, _ ticket: Ticket) {
        state.withLock { state in
            if state.tickets[ExactKey(key)] == ticket.number { state.tickets[ExactKey(key)] = nil }
        }
    }

    func invalidate(_ keys: [String]?) {
        state.withLock { state in
            guard let keys else { return state = State(lastTicket: state.lastTicket) }
            for key in keys.map(ExactKey.init) {
                remove(key, &state)
                state.tickets[key] = nil
            }
        }
    }

    private func add(_ key: ExactKey, _ entry: Entry, _ state: inout State) {
        remove(key, &state)
        if state.youngBytes + entry.size > policy.maxBytes / 2 {
            (state.old, state.young, state.youngBytes) = (state.young, [:], 0)
        }
        state.young[key] = entry
        state.youngBytes += entry.size
    }

    private func remove(_ key: ExactKey, _ state: inout State) {
        state.youngBytes -= state.young.removeValue(forKey: key)?.size ?? 0
        state.old[key] = nil
    }
}
