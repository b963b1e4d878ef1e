/// Decides in which order the multi-shard calls and the ordinary requests of one core may touch the keys of its
/// shard. A pure machine: it is told what arrives and what has finished, and answers what may run now.
///
/// **Why this gives one order.** Every multi-shard call is announced to its shards by one core, the sequencer, in
/// one order, and mailboxes keep it. So if two calls meet at two shards, they stand in both queues in the same
/// order: whoever is first at one shard is first at the other, and nobody can wait in a circle.
///
/// **Why nobody sees half a call.** A call holds a key from its arrival at the shard until its writes are done
/// there; it writes only when it has arrived everywhere. A reader that finds a key locked waits behind the call.
/// So a reader that saw one new value can only find the other keys new, or locked and then new.
///
/// A key's queue, oldest first; the head holds the key if it is a call:
///
///     a ─▶ [call 7, GET, call 9]        b ─▶ [call 7]        c ─▶ [call 9, SET]
///
/// A request with several keys (`DEL a b`, both of this shard) that finds one of them held stands in all their queues
/// until it leads them, and then passes at once.
///
/// A call that takes the whole shard (FLUSHALL, SWAPDB) closes the gate: it starts when all queues have run dry,
/// and everything that came after it waits behind the gate, in order of arrival. A request that looks at the whole shard (a step
/// of SCAN) does the same, and passes at once.
///
/// Bound: each waiting request blocks its connection or belongs to a batch of another core's turn, so the queues
/// hold at most what the connections of the node may have outstanding.
struct LockTable<Call, Request> {
    /// A key of this shard: its hash stands for it, whatever its database (COPY touches two). Keys with one hash
    /// share a lock, which is safe.
    struct Key: Hashable {
        var hash: UInt64

        /// The hash is a keyed one already.
        func _rawHashValue(seed: Int) -> Int { Int(truncatingIfNeeded: hash) ^ seed }
    }

    /// What may run now, in this order.
    enum Grant {
        /// The call has arrived: it holds all its keys here.
        case call(Call)
        /// An ordinary request that waited.
        case request(Request)
    }

    /// Where a call stands, until it has finished; or a request that waits for several keys.
    final class Place {
        fileprivate let who: Grant
        /// Its keys on this shard, each once; nil for the whole shard.
        let keys: [Key]?
        /// Keys whose queue it does not lead yet.
        fileprivate var keysAwaited = 0

        fileprivate init(_ who: Grant, _ keys: [Key]?) {
            self.who = who
            self.keys = keys
        }

        fileprivate var isCall: Bool { if case .call = who { true } else { false } }
    }

    private enum Waiter {
        case place(Place)
        case request(Request)
    }

    private struct Queue {
        /// Holds the key if it is a call.
        var head: Place
        var others: [Waiter] = []
        /// The first so many of the others have left.
        var passed = 0

        /// The next one behind the head; it leaves.
        mutating func next() -> Waiter? {
            guard passed < others.count else { return nil }
            defer { passed += 1 }
            if passed > 64, passed > others.count / 2 {
                others.removeFirst(passed)
                passed = 0
            }
            return others[passed]
        }
    }

    private enum Gated {
        case place(Place)
        case request(Request, Key)
    }

    /// After a call with more keys than this the table does not keep its size.
    private static var capacityKept: Int { 4096 }
    private var queues: [Key: Queue] = [:]
    private var gate: [Gated] = []
    private var wholeShardHolder: Place?

    /// No call is here: requests need not ask.
    var isIdle: Bool { queues.isEmpty && gate.isEmpty && wholeShardHolder == nil }

    private var isGateClosed: Bool { wholeShardHolder != nil || !gate.isEmpty }

    /// A call has been announced. Returns its place, and whether it holds its keys at once.
    /// - Parameter keys: its keys on this shard; nil for the whole shard.
    mutating func announce(_ call: Call, keys: [Key]?) -> (place: Place, holds: Bool) {
        let place = Place(.call(call), keys.map(Self.unique))
        guard place.keys != nil else {
            if !isGateClosed && queues.isEmpty {
                wholeShardHolder = place
                return (place, true)
            }
            gate.append(.place(place))
            return (place, false)
        }
        if isGateClosed {
            gate.append(.place(place))
            return (place, false)
        }
        return (place, enqueue(place))
    }

    /// Whether one call holds all keys.
    var isWholeShardHeld: Bool { wholeShardHolder != nil }

    /// The call that holds a key, or the whole shard.
    func holder(of key: Key?) -> Call? {
        guard case .call(let call)? = (wholeShardHolder ?? key.flatMap { queues[$0]?.head })?.who else {
            return nil
        }
        return call
    }

    /// Whether a request for `key` must wait.
    func isLocked(_ key: Key) -> Bool { isGateClosed || queues[key] != nil }

    /// Whether a request for these keys must wait; nil for one that looks at the whole shard.
    func areLocked(_ keys: [Key]?) -> Bool { keys?.contains(where: isLocked) ?? !isIdle }

    /// Puts a request behind the calls that hold one of its keys; a later `finish` returns it.
    mutating func wait(_ request: Request, for keys: [Key]?) {
        precondition(areLocked(keys), "a request waits for keys that nobody holds")
        guard let keys else { return gate.append(.place(Place(.request(request), nil))) }
        if keys.count > 1 {
            let place = Place(.request(request), Self.unique(keys))
            if isGateClosed { gate.append(.place(place)) } else { _ = enqueue(place) }
        } else if isGateClosed {
            gate.append(.request(request, keys[0]))
        } else {
            queues[keys[0]]?.others.append(.request(request))
        }
    }

    /// The call's work on this shard is done. Returns what may run now, in order.
    mutating func finish(_ place: Place) -> [Grant] {
        var grants: [Grant] = []
        if let keys = place.keys {
            precondition(place.keysAwaited == 0, "a call finished before it held all its keys")
            free(keys, &grants)
        } else {
            precondition(wholeShardHolder === place, "a call finished that does not hold the shard")
            wholeShardHolder = nil
        }
        if !gate.isEmpty { openGate(&grants) }
        if queues.isEmpty, queues.capacity > Self.capacityKept { queues = [:] }
        return grants
    }

    private static func unique(_ keys: [Key]) -> [Key] {
        guard keys.count > 1 else { return keys }
        var sorted = keys.sorted { $0.hash < $1.hash }
        var count = 1
        for index in 1..<sorted.count where sorted[index] != sorted[count - 1] {
            sorted[count] = sorted[index]
            count += 1
        }
        sorted.removeSubrange(count...)
        return sorted
    }

    /// Stands in the queues of all its keys. Returns whether it leads them.
    private mutating func enqueue(_ place: Place) -> Bool {
        for key in place.keys ?? [] {
            if queues[key]?.others.append(.place(place)) == nil {
                queues[key] = Queue(head: place)
            } else {
                place.keysAwaited += 1
            }
        }
        return place.keysAwaited == 0
    }

    /// The heads of these queues leave them, and so do requests that have only waited for that.
    private mutating func free(_ keys: [Key], _ grants: inout [Grant]) {
        var more: [Key] = []
        for key in keys { leave(key, &grants, &more) }
        while let key = more.popLast() { leave(key, &grants, &more) }
    }

    /// The head of the key's queue leaves it; the requests behind it run, up to the next place, which leads the queue now.
    /// - Parameter freed: takes the keys of a request that had to wait for several and has run.
    private mutating func leave(_ key: Key, _ grants: inout [Grant], _ freed: inout [Key]) {
        precondition(queues[key] != nil, "a held key has a queue")
        while let waiter = queues[key]?.next() {
            switch waiter {
            case .request(let request): grants.append(.request(request))
            case .place(let next):
                queues[key]?.head = next
                next.keysAwaited -= 1
                guard next.keysAwaited == 0 else { return }
                grants.append(next.who)
                if !next.isCall { freed += next.keys ?? [] }
                return
            }
        }
        queues[key] = nil
    }

    /// Lets in what waits at the gate, in order of arrival, up to the next call that wants the whole shard.
    private mutating func openGate(_ grants: inout [Grant]) {
        guard wholeShardHolder == nil else { return }
        var passed = 0
        while passed < gate.count, wholeShardHolder == nil {
            switch gate[passed] {
            case .request(let request, let key):
                if queues[key]?.others.append(.request(request)) == nil { grants.append(.request(request)) }
            case .place(let place) where place.keys == nil:
                guard queues.isEmpty else {
                    gate.removeFirst(passed)
                    return
                }
                if place.isCall { wholeShardHolder = place }
                grants.append(place.who)
            case .place(let place):
                guard enqueue(place) else { break }
                grants.append(place.who)
                if !place.isCall { free(place.keys ?? [], &grants) }
            }
            passed += 1
        }
        gate.removeFirst(passed)
    }
}
