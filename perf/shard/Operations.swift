// Writes with a TTL, and operations on collections. Each is a word of its own on the command line, so that callgrind can
// count it alone: `valgrind --tool=callgrind shard-bench hset`.
import Glibc
import Keyspace
import PerfSupport

private let rounds = 1_000_000

/// Prints the CPU time of one call of `body`, which gets a random number below `range`.
@inline(__always)
private func time(_ name: String, range: Int, _ body: (Int) -> Void) {
    var dice = Dice(seed: 5)
    let from = nanos(CLOCK_THREAD_CPUTIME_ID)
    for _ in 0..<rounds { body(dice.below(range)) }
    print("  \(name): \(fixed(Double(nanos(CLOCK_THREAD_CPUTIME_ID) - from) / Double(rounds))) ns")
}

func measureDeadlines() {
    print("writes with a TTL, 1M keys:")
    var shard = makeShard()
    let value = [UInt8](repeating: 0x79, count: 64)
    var (next, deadline) = (0, epoch.rawValue + 3_600_000)
    func set(_ number: Int, _ shard: inout Shard) {
        let key = Key(number)
        deadline += 1
        let expiry = ExpiryChange.at(UnixMillis(rawValue: deadline))
        let id = shard.store(
            key.raw, shard.hash(key.raw), in: db, value: value.raw, encoding: .raw, expiry: expiry, at: epoch)
        precondition(id != nil, "the arena is full")
    }
    time("SET EX, new key", range: 1) { _ in
        set(next, &shard)
        next += 1
    }
    time("SET EX, existing key", range: rounds) { set($0, &shard) }
    time("EXPIRE", range: rounds) { number in
        let key = Key(number)
        guard let id = shard.find(key.raw, shard.hash(key.raw), in: db, at: epoch, .write),
            shard.setExpiry(of: id, to: UnixMillis(rawValue: deadline + Int64(number))) != nil
        else { preconditionFailure("a key is missing") }
    }
    time("GET", range: rounds) { number in
        let key = Key(number)
        precondition(shard.find(key.raw, shard.hash(key.raw), in: db, at: epoch, .read) != nil)
    }
    shard.setEvictionRules(EvictionRules(policy: .volatileTTL))
    time("volatile-ttl eviction and SET EX", range: 1) { _ in
        guard let victim = shard.chooseVictim(at: epoch) else { preconditionFailure("there are keys") }
        shard.evict(victim)
        set(next, &shard)
        next += 1
    }
}

/// Runs those of `hset`, `hget`, `sadd`, `zadd` and `lpush` that are wanted, on one collection of so many elements.
func measureCollections(_ wanted: Set<String>, elements: Int) {
    var shard = makeShard()
    let value = [UInt8](repeating: 0x79, count: 16)
    func open(_ kind: ValueKind, _ shard: inout Shard) -> CollectionRef {
        let key = Key(Int(kind.rawValue))
        guard let found = shard.collection(kind, key.raw, shard.hash(key.raw), in: db, at: epoch, .write)
        else { preconditionFailure("each kind has its own key") }
        return found
    }
    func hset(_ number: Int, _ shard: inout Shard) {
        var hash = open(.hash, &shard)
        let field = Key(number)
        precondition(shard.put(field.raw, value: value.raw, in: &hash) != .noRoom)
    }
    if wanted.contains("hset") { time("HSET among \(elements)", range: elements) { hset($0, &shard) } }
    if wanted.contains("hget") {
        for number in 0..<elements { hset(number, &shard) }
        time("HGET among \(elements)", range: elements) { number in
            let (hash, field) = (open(.hash, &shard), Key(number))
            precondition(shard.view(of: hash).contains(field.raw))
        }
    }
    if wanted.contains("sadd") {
        time("SADD among \(elements)", range: elements) { number in
            var set = open(.set, &shard)
            let member = Key(number)
            precondition(shard.add(member.raw, to: &set) != .noRoom)
        }
    }
    if wanted.contains("zadd") {
        time("ZADD among \(elements)", range: 4 * elements) { number in
            var set = open(.sortedSet, &shard)
            let member = Key(number >> 2)
            precondition(shard.put(member.raw, score: Double(number & 3), in: &set) != .noRoom)
        }
    }
    if wanted.contains("lpush") {
        time("LPUSH up to \(elements)", range: 1) { _ in
            var list = open(.list, &shard)
            if list.count == elements { shard.remove(ranks: 0..<elements, from: &list) }
            precondition(shard.insert(value.raw, at: 0, in: &list) == .added)
        }
    }
}
