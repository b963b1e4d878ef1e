import Keyspace
import Wire

/// The stamps and tombstones of one slot's merged keys: an ordinary hash under a reserved name in that slot, with a field for each
/// key. It is saved, replicated and migrated like any key, but is not listed or evicted. The field named like the table itself holds
/// its `Floors`.
package struct StampTable {
    /// The latest stamps that were purged from a table.
    struct Floors {
        /// Of all: older states of unknown keys are refused, so that a stale value cannot return.
        var all: UInt64 = 0
        /// Of those that a peer may have missed: a full sync deletes the peer's older keys that this region does not know.
        var unsent: UInt64 = 0
    }

    /// By slot: the reserved prefix and a hash tag of that slot.
    package static let names: [[UInt8]] = {
        var names = [[UInt8]](repeating: [], count: Slot.count)
        var (missing, number) = (Slot.count, 0)
        while missing > 0 {
            let tag = Array(String(number, radix: 36).utf8)
            let slot = Int(Slot.of(key: tag.span.raw).rawValue)
            if names[slot].isEmpty {
                names[slot] = Shard.reservedPrefix + [UInt8(ascii: "{")] + tag + [UInt8(ascii: "}")]
                missing -= 1
            }
            number += 1
        }
        return names
    }()

    let name: [UInt8]
    let database: DatabaseIndex
    let now: UnixMillis

    init(slot: Int, in database: DatabaseIndex, at now: UnixMillis) {
        (name, self.database, self.now) = (Self.names[slot], database, now)
    }

    init(of key: RawSpan, in database: DatabaseIndex, at now: UnixMillis) {
        self.init(slot: Int(Slot.of(key: key).rawValue), in: database, at: now)
    }

    /// How many tables a shard has in a database.
    static func count(in database: DatabaseIndex, on shard: borrowing Shard) -> Int {
        var count = 0
        for name in names
        where shard.locate(name.span.raw, shard.hash(name.span.raw), in: database) != nil
            && !shard.isHidden(name.span.raw)
        { count += 1 }
        return count
    }

    /// Nil if a loaded file had another type under this name.
    func open(_ mode: LookupMode, on shard: inout Shard) -> CollectionRef? {
        let name = name
        return shard.collection(.hash, name.span.raw, shard.hash(name.span.raw), in: database, at: now, mode)
    }

    /// The stored state of a key, with an empty value in place of the real one.
    func stamps(of key: RawSpan, on shard: inout Shard) -> MergeState? {
        guard let table = open(.peek, on: &shard) else { return nil }
        let view = shard.view(of: table)
        guard let bytes = view.value(of: key) else { return nil }
        return MergeState(bytes)
    }

    /// The state that a write to an unknown key builds on. A peer may have missed the key's deletion, whose tombstone is gone: an
    /// increment must not be added to the deleted value there.
    func stateOfUnknownKey(on shard: inout Shard) -> MergeState {
        var state = MergeState()
        let floor = floors(on: &shard).unsent
        if floor > 0 { state.set(nil, at: Stamp(time: floor + 1, writer: 0)) }
        return state
    }

    /// The whole state of a key; nil if nothing is known of it.
    func state(of key: RawSpan, on shard: inout Shard) -> MergeState? {
        let stored = stamps(of: key, on: &shard)
        var state = stored ?? MergeState()
        guard let id = shard.find(key, shard.hash(key), in: database, at: now, .peek),
            shard.kind(of: id) == .string
        else {
            guard stored != nil else { return nil }
            // Deleted, expired or evicted. An evicted counter must not return as the sum of its increments.
            (state.value, state.tag) = (nil, 0)
            if !state.isExpired(at: now.rawValue) { state.contributions = [] }
            return state
        }
        if stored == nil {
            // Written before its prefix was merged.
            state.set(
                shard.value(of: id).copied(), tag: shard.tag(of: id).rawValue,
                deadline: shard.expiry(of: id)?.rawValue, at: .zero)
        } else if !state.contributions.isEmpty, let sum = Decimal.parse(shard.value(of: id)) {
            if state.value != nil { state.value = Array(String(sum &- state.increments).utf8) }
        } else {
            state.value = shard.value(of: id).copied()
        }
        return state
    }

    func floors(on shard: inout Shard) -> Floors {
        guard let table = open(.peek, on: &shard) else { return Floors() }
        let (view, name) = (shard.view(of: table), name)
        guard let bytes = view.value(of: name.span.raw), bytes.byteCount == 16 else { return Floors() }
        return Floors(all: bytes.word(at: 0), unsent: bytes.word(at: 8))
    }

    /// Whether one more state of a key of this length will find room.
    func hasRoom(forBytes count: Int, on shard: inout Shard) -> Bool {
        guard var table = open(.alter, on: &shard) else { return false }
        return shard.admit(bytes: count + 16 << 10, elements: 1, to: &table)
    }

    /// Stores a field and journals it. False if there is no room.
    func put(_ field: RawSpan, _ value: RawSpan, on shard: inout Shard, effects: inout EffectLog) -> Bool {
        guard var table = open(.write, on: &shard), shard.put(field, value: value, in: &table) != .noRoom
        else {
            return false
        }
        let name = name
        effects.begin(4, in: database, at: now)
        effects.word("HSET")
        effects.word(name.span.raw)
        effects.word(field)
        effects.word(value)
        return true
    }

    /// The stamp of a key that is gone.
    package struct Tombstone {
        package let key: [UInt8]
        let latest: UInt64
    }

    /// Finds the tombstones that were last written before `horizon`, among about `count` fields from a cursor on. Younger ones
    /// are added to `ages`.
    /// - Returns: also the next cursor, 0 at the end.
    package static func tombstones(
        slot: Int, in database: DatabaseIndex, from cursor: UInt64, count: Int, before horizon: Int64,
        ages: inout TombstoneAges, at now: UnixMillis, on shard: inout Shard
    ) -> (old: [Tombstone], cursor: UInt64, seen: Int) {
        // Touched, so that eviction does not keep considering it.
        guard let found = StampTable(slot: slot, in: database, at: now).open(.write, on: &shard), found.exists
        else { return ([], 0, 0) }
        var (old, seen) = ([Tombstone](), 0)
        let next = shard.view(of: found).scan(from: cursor, count: count) { element in
            seen += 1
            guard element.value.byteCount >= 13, !Shard.isReserved(element.key),
                shard.locate(element.key, shard.hash(element.key), in: database) == nil,
                let state = MergeState(element.value)
            else { return }
            // Until its deadline another region could renew the key.
            let expiredAt = state.isExpired(at: now.rawValue) ? state.deadline ?? 0 : 0
            let writtenAt = max(Int64(state.latest >> 16), expiredAt)
            if writtenAt < horizon {
                old.append(Tombstone(key: element.key.copied(), latest: state.latest))
            } else {
                ages.add(element.key.byteCount + element.value.byteCount + 16, writtenAt: writtenAt)
            }
        }
        return (old, next, seen)
    }

    /// Removes tombstones of one slot, and raises its floors so that their keys' older values stay refused.
    package static func purge(
        _ old: [Tombstone], slot: Int, in database: DatabaseIndex, peersAreCurrent: Bool,
        at now: UnixMillis, on shard: inout Shard, effects: inout EffectLog
    ) {
        guard let latest = old.map(\.latest).max() else { return }
        let stamps = StampTable(slot: slot, in: database, at: now)
        let (floors, name) = (stamps.floors(on: &shard), stamps.name)
        var bytes = ByteBuffer()
        bytes.append(word: max(floors.all, latest), length: 8)
        bytes.append(word: peersAreCurrent ? floors.unsent : max(floors.unsent, latest), length: 8)
        guard stamps.put(name.span.raw, bytes.bytes, on: &shard, effects: &effects),
            var table = stamps.open(.alter, on: &shard)
        else { return }
        effects.begin(2 + old.count, in: database, at: now)
        effects.word("HDEL")
        effects.word(name.span.raw)
        for key in old.map(\.key) {
            _ = shard.remove(key.span.raw, from: &table)
            effects.word(key.span.raw)
        }
    }

    /// The keys among about `count` fields from a cursor on, and the next cursor.
    package static func keys(
        slot: Int, in database: DatabaseIndex, from cursor: UInt64, count: Int, at now: UnixMillis,
        on shard: inout Shard
    ) -> (keys: [[UInt8]], cursor: UInt64) {
        guard let table = StampTable(slot: slot, in: database, at: now).open(.peek, on: &shard), table.exists
        else {
            return ([], 0)
        }
        var keys: [[UInt8]] = []
        let next = shard.view(of: table).scan(from: cursor, count: count) { element in
            if !Shard.isReserved(element.key) { keys.append(element.key.copied()) }
        }
        return (keys, next)
    }

    /// What a peer is sent for a key; nil if there is nothing to tell.
    /// - Parameter unknownOnly: the peer has the key, and a full sync has already sent it if this region knows it.
    package static func export(
        _ key: RawSpan, in database: DatabaseIndex, unknownOnly: Bool, at now: UnixMillis,
        on shard: inout Shard
    ) -> MergeState? {
        let table = StampTable(of: key, in: database, at: now)
        if let state = table.state(of: key, on: &shard) { return unknownOnly ? nil : state }
        let floor = table.floors(on: &shard).unsent
        guard floor > 0 else { return nil }
        var state = MergeState()
        state.set(nil, at: Stamp(time: floor + 1, writer: 0))
        return state
    }
}
