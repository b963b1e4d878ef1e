import Bounds
import Hooks
import Reactor

/// A key of a shard: its hash stands for it, whatever its database (COPY touches two). Keys with one hash share a lock, which is safe.
struct LockKey: Hashable, Sendable {
    var hash: UInt64
}

extension LockKey {
    /// Stands for the writes of one connection.
    init(writesOf client: SocketID, on core: CoreID) {
        let mixed = (UInt64(core.index) << 32 | UInt64(client.slot) &+ 1) &* 0x9E37_79B9_7F4A_7C15
        hash = mixed ^ mixed >> 32
    }
}

/// Decides in which order the steps and the ordinary requests of one core may touch the keys of its
/// shard. A pure machine: it is told what arrives and what has finished, and answers what may run now.
///
/// **Why this gives one order.** Multi-shard steps are announced behind fences, which all cores open in
/// one order (`PostOffice`). So if two steps meet at two shards, they stand in both queues in the same
/// order: whoever is first at one shard is first at the other, and nobody can wait in a circle.
///
/// **Why nobody sees half a step.** A step holds a key from its arrival at the shard until its writes are done
/// there; it writes only when it has arrived everywhere. A reader that finds a key locked waits behind the step.
/// So a reader that saw one new value can only find the other keys new, or locked and then new.
///
/// A key's queue, oldest first; the head holds the key if it is a step:
///
///     a ─▶ [step 7, GET, step 9]        b ─▶ [step 7]        c ─▶ [step 9, SET]
///
/// A request with several keys (`DEL a b`, both of this shard) that finds one of them held stands in all their queues
/// until it leads them, and then passes at once.
///
/// A step that takes the whole shard (FLUSHALL, SWAPDB) closes the gate: it starts when all queues have run dry,
/// and everything that came after it waits behind the gate, in order of arrival. A request that looks at the whole shard (a step
/// of SCAN) does the same, and passes at once.
///
/// Bound: each waiting request blocks its connection or belongs to a batch of another core's turn, so the queues
/// hold at most what the connections of the node may have outstanding.
package struct LockTable<Step, Request> {
    typealias Key = LockKey

    /// What may run now, in this order.
    enum Grant {
        /// The step has arrived: it holds all its keys here.
        case step(Step)
        /// An ordinary request that waited.
        case request(Request)
    }

    /// Where a step stands, until it has finished; or a request that waits for several keys.
    struct Place {
        let index: Int

        init(index: Int) { self.index = index }
    }

    /// What a place stands for. Reused, with the memory of its keys.
    struct Entry {
        var who: Grant?
        /// Its keys on this shard; each once, from when it stands in their queues.
        var keys: [Key] = []
        var isWholeShard = false
        /// Keys whose queue it does not lead yet.
        var keysAwaited = 0
        /// The step holds its keys only to keep a place, and has not looked at them.
        var isUnused = false

        init() {}

        var isStep: Bool { if case .step = who { true } else { false } }
    }

    enum Waiter {
        case place(Int)
        case request(Request)
    }

    /// Those behind the head of a key's queue.
    struct Line {
        var waiters: [Waiter] = []
        /// The first so many have left.
        var passed = 0

        init() {}

        /// The next one; it leaves.
        mutating func next() -> Waiter? {
            guard passed < waiters.count else { return nil }
            defer { passed += 1 }
            if passed > Bound.varied(64, atLeast: 0), passed > waiters.count / 2 {
                waiters.removeFirst(passed)
                passed = 0
            }
            return waiters[passed]
        }
    }

    enum Gated {
        case place(Int)
        case request(Request, Key)
    }

    /// An idle table keeps so many entries and lines, and an entry room for so many keys.
    static var entriesKept: Int { Bound.varied(1024, atLeast: 1) }
    static var keysKept: Int { Bound.varied(512, atLeast: 1) }

    var held = HeldKeys()
    var entries: [Entry] = []
    var freeEntries: [Int] = []
    var lines: [Line] = []
    var freeLines: [Int32] = []
    var gate: [Gated] = []
    var wholeShardHolder: Int?
    /// Only `mustQueue` tells them from locks, for those who can join a block.
    var marks = Marks()
    private(set) var hasSteps = false
    /// No step is here, and no key is marked: requests need not ask.
    package private(set) var isIdle = true

    init() {}

    var isGateClosed: Bool { wholeShardHolder != nil || !gate.isEmpty }

    private mutating func noteIdle() {
        hasSteps = held.count > 0 || isGateClosed
        isIdle = !hasSteps && marks.isEmpty
    }

    /// For a write of the selected block.
    @inline(__always)
    mutating func mark(_ key: Key) {
        marks.write(key)
        isIdle = false
    }

    mutating func removeMarks(of block: WaveBlock) {
        marks.remove(block)
        noteIdle()
    }

    /// A step has been announced. Returns its place, and whether it holds its keys at once.
    /// - Parameter keys: its keys on this shard; nil for the whole shard.
    mutating func announce(_ step: Step, keys: [Key]?) -> (place: Place, holds: Bool) {
        let index = makeEntry(.step(step), keys)
        var holds = false
        if isGateClosed || keys == nil && held.count > 0 {
            gate.append(.place(index))
        } else if keys == nil {
            wholeShardHolder = index
            holds = true
        } else {
            holds = enqueue(index)
        }
        noteIdle()
        return (Place(index: index), holds)
    }

    /// The keys of a step that has not finished; nil for the whole shard.
    func keys(of place: Place) -> [Key]? {
        entries[place.index].isWholeShard ? nil : entries[place.index].keys
    }

    /// While a step does not use its keys, they may be evicted.
    mutating func setUnused(_ isUnused: Bool, _ place: Place?) {
        if let place { entries[place.index].isUnused = isUnused }
    }

    /// Whether one step holds all keys.
    var isWholeShardHeld: Bool { wholeShardHolder != nil }

    /// Whether anybody waits for a step that holds or wants the whole shard.
    var hasWaitingAtGate: Bool { !gate.isEmpty }

    /// The step that holds a key, or the whole shard.
    func holder(of key: Key?) -> Step? {
        guard
            let index = wholeShardHolder
                ?? key.flatMap({ held.index(of: $0.hash) }).map({ Int(held[$0].head) }),
            case .step(let step) = entries[index].who
        else { return nil }
        return step
    }

    /// Whether a request for `key` must wait for a step.
    func mustQueue(_ key: Key) -> Bool { isGateClosed || held.index(of: key.hash) != nil }

    /// - Parameter keys: nil for a request that looks at the whole shard.
    func mustQueue(_ keys: [Key]?) -> Bool { keys?.contains(where: mustQueue) ?? hasSteps }

    /// Whether a step holds a key, or it is marked.
    func isLocked(_ key: Key) -> Bool { mustQueue(key) || marks.contains(key) }

    /// Whether a step holds the whole shard or waits for it.
    package var isWholeShardLocked: Bool { isGateClosed }

    /// - Parameter keys: nil for the whole shard.
    func areLocked(_ keys: [Key]?) -> Bool { keys?.contains(where: isLocked) ?? !isIdle }

    /// Puts a request behind the steps that hold one of its keys; a later `finish` returns it.
    mutating func wait(_ request: Request, for keys: [Key]?) {
        precondition(mustQueue(keys), "a request waits for keys that nobody holds")
        guard let keys else { return gate.append(.place(makeEntry(.request(request), nil))) }
        if keys.count > 1 {
            let index = makeEntry(.request(request), keys)
            if isGateClosed { gate.append(.place(index)) } else { _ = enqueue(index) }
        } else if isGateClosed {
            gate.append(.request(request, keys[0]))
        } else if let slot = held.index(of: keys[0].hash) {
            append(.request(request), behind: slot)
        }
    }

    /// All steps that have a place, whether they hold their keys or not, and all requests that wait.
    var visitors: [Grant] {
        var all: [Grant] = []
        _ = hasVisitor {
            all.append($0)
            return false
        }
        return all
    }

    func hasVisitor(where matches: (Grant) -> Bool) -> Bool {
        for index in entries.indices where entries[index].who.map(matches) == true { return true }
        for line in lines {
            for case .request(let request) in line.waiters[line.passed...] where matches(.request(request)) {
                return true
            }
        }
        for case .request(let request, _) in gate where matches(.request(request)) { return true }
        return false
    }

    /// The step that holds the whole shard keeps only these keys. Returns what may run now, in order.
    mutating func narrow(_ place: Place, to keys: [Key]) -> [Grant] {
        precondition(
            wholeShardHolder == place.index && !keys.isEmpty, "a step keeps keys of a shard that it holds")
        wholeShardHolder = nil
        entries[place.index].isWholeShard = false
        entries[place.index].keys.append(contentsOf: keys)
        _ = enqueue(place.index)
        var grants: [Grant] = []
        openGate(&grants)
        return grants
    }

    /// A step that waits for the whole shard no longer wants it. Returns what may run now, in order.
    mutating func withdraw(_ place: Place) -> [Grant] {
        guard
            let position = gate.firstIndex(where: { if case .place(place.index) = $0 { true } else { false } }
            )
        else {
            preconditionFailure("a step withdraws while it waits at the gate")
        }
        gate.remove(at: position)
        freeEntry(place.index)
        var grants: [Grant] = []
        openGate(&grants)
        noteIdle()
        return grants
    }

    /// The step's work on this shard is done. Returns what may run now, in order.
    mutating func finish(_ place: Place) -> [Grant] {
        var grants: [Grant] = []
        if entries[place.index].isWholeShard {
            precondition(wholeShardHolder == place.index, "a step finished that does not hold the shard")
            wholeShardHolder = nil
            freeEntry(place.index)
        } else {
            precondition(entries[place.index].keysAwaited == 0, "a step finished before it held all its keys")
            free(place.index, &grants)
        }
        if !gate.isEmpty { openGate(&grants) }
        noteIdle()
        // A step without keys has an entry too.
        if !hasSteps, entries.count > Self.entriesKept, freeEntries.count == entries.count {
            (entries, freeEntries) = ([], [])
        }
        if !hasSteps, lines.count > Self.entriesKept { (lines, freeLines) = ([], []) }
        return grants
    }

    mutating func makeEntry(_ who: Grant, _ keys: [Key]?) -> Int {
        let index = freeEntries.popLast() ?? entries.count
        if index == entries.count { entries.append(Entry()) }
        entries[index].who = who
        (entries[index].isWholeShard, entries[index].isUnused) = (keys == nil, false)
        if let keys { entries[index].keys.append(contentsOf: keys) }
        return index
    }

    mutating func freeEntry(_ index: Int) {
        entries[index].who = nil
        entries[index].keys.removeAll(keepingCapacity: entries[index].keys.capacity <= Self.keysKept)
        freeEntries.append(index)
    }

    mutating func append(_ waiter: Waiter, behind slot: Int) {
        if held[slot].line < 0 {
            held[slot].line = freeLines.popLast() ?? Int32(lines.count)
            if held[slot].line == lines.count { lines.append(Line()) }
        }
        lines[Int(held[slot].line)].waiters.append(waiter)
    }

    /// Stands in the queues of all its keys, and drops those that it has twice. Returns whether it leads them.
    mutating func enqueue(_ index: Int) -> Bool {
        var keys: [Key] = []
        swap(&keys, &entries[index].keys)
        var count = 0
        for position in keys.indices {
            let key = keys[position]
            if let slot = held.insert(key.hash, head: Int32(index)) {
                guard !isLast(index, behind: slot) else { continue }
                append(.place(index), behind: slot)
                entries[index].keysAwaited += 1
            }
            if count < position { keys[count] = key }
            count += 1
        }
        if count < keys.count { keys.removeLast(keys.count - count) }
        swap(&keys, &entries[index].keys)
        return entries[index].keysAwaited == 0
    }

    func isLast(_ index: Int, behind slot: Int) -> Bool {
        if held[slot].head == index { return true }
        guard held[slot].line >= 0 else { return false }
        let line = lines[Int(held[slot].line)]
        guard line.passed < line.waiters.count, case .place(index) = line.waiters.last else { return false }
        return true
    }

    /// A place leaves the queues that it leads, and so do requests that have only waited for that.
    mutating func free(_ first: Int, _ grants: inout [Grant]) {
        var more: [Int] = []
        var next = Optional(first)
        while let index = next.take() ?? more.popLast() {
            for position in entries[index].keys.indices {
                leave(entries[index].keys[position], &grants, &more)
            }
            freeEntry(index)
        }
    }

    /// The head of the key's queue leaves it; the requests behind it run, up to the next place, which leads the queue now.
    /// - Parameter freed: takes the place of a request that had to wait for several keys and has run.
    mutating func leave(_ key: Key, _ grants: inout [Grant], _ freed: inout [Int]) {
        guard let slot = held.index(of: key.hash) else { preconditionFailure("a held key has a queue") }
        let line = held[slot].line
        guard line >= 0 else { return held.remove(at: slot) }
        while let waiter = lines[Int(line)].next() {
            switch waiter {
            case .request(let request): grants.append(.request(request))
            case .place(let next):
                held[slot].head = Int32(next)
                entries[next].keysAwaited -= 1
                guard entries[next].keysAwaited == 0 else { return }
                grant(next, &grants)
                if !entries[next].isStep { freed.append(next) }
                return
            }
        }
        lines[Int(line)].waiters.removeAll(
            keepingCapacity: lines[Int(line)].waiters.capacity <= Self.keysKept)
        lines[Int(line)].passed = 0
        freeLines.append(line)
        held.remove(at: slot)
    }

    /// The grants before a step run first, and may have to evict its keys. So it does not use them until `setUnused` says so.
    mutating func grant(_ index: Int, _ grants: inout [Grant]) {
        guard let who = entries[index].who else {
            preconditionFailure("a place in a queue stands for somebody")
        }
        entries[index].isUnused = true
        grants.append(who)
    }

    /// Lets in what waits at the gate, in order of arrival, up to the next step that wants the whole shard.
    mutating func openGate(_ grants: inout [Grant]) {
        guard wholeShardHolder == nil else { return }
        var passed = 0
        while passed < gate.count, wholeShardHolder == nil {
            switch gate[passed] {
            case .request(let request, let key):
                if let slot = held.index(of: key.hash) {
                    append(.request(request), behind: slot)
                } else {
                    grants.append(.request(request))
                }
            case .place(let index) where entries[index].isWholeShard:
                guard held.count == 0 else {
                    gate.removeFirst(passed)
                    return
                }
                grant(index, &grants)
                if entries[index].isStep { wholeShardHolder = index } else { freeEntry(index) }
            case .place(let index):
                guard enqueue(index) else { break }
                grant(index, &grants)
                if !entries[index].isStep { free(index, &grants) }
            }
            passed += 1
        }
        gate.removeFirst(passed)
    }
}

extension LockTable: KeyLocks {
    package func isLocked(hash: UInt64) -> Bool { !isIdle && isLocked(Key(hash: hash)) }

    package func isInUse(hash: UInt64) -> Bool {
        guard let index = wholeShardHolder ?? held.index(of: hash).map({ Int(held[$0].head) }) else {
            return false
        }
        return entries[index].isStep && entries[index].keysAwaited == 0 && !entries[index].isUnused
    }
}
