import Bounds
import CacheTables
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// All that one client watches. Lives on the client's core; other cores read it once the client has said EXEC.
package struct WatchList: Sendable {
    /// One watched key.
    package struct Key: Equatable, Sendable {
        let watch: Watch
        let position: Int

        package static func == (one: Key, other: Key) -> Bool {
            one.watch === other.watch && one.position == other.position
        }
    }

    /// Up to so many keys are searched without `places`.
    private static var searchedMax: Int { Bound.varied(8, atLeast: 1) }

    private(set) var watches: [Watch] = []
    /// How many keys there are.
    package private(set) var count = 0
    /// Memory that they take on all cores, about.
    private(set) var bytes = 0
    /// Where a key is, by its hash and database. Of two keys that collide, only the later one is listed.
    private var places = FlatMap<UInt64, (watch: Int32, position: Int32)>()

    init() {}

    var isEmpty: Bool { count == 0 }

    package var keys: [Key] {
        watches.flatMap { watch in watch.keys.indices.map { Key(watch: watch, position: $0) } }
    }

    /// Adds the keys of a WATCH. Of a key that is named again, the first time counts.
    /// - Returns: the new `watches`, one for each core, which have to be begun.
    mutating func add(
        _ call: borrowing Call, of client: SocketID, on origin: CoreID, _ shard: borrowing Shard,
        owner: (RawSpan) -> CoreID
    ) -> Range<Int> {
        let (first, request) = (watches.count, call.arguments.bytes.copied())
        for index in 1..<call.arguments.count {
            let (key, range) = (call.arguments[index], call.arguments.ranges[index])
            let hash = shard.hash(key)
            guard !contains(key, hash, in: call.database) else { continue }
            let core = owner(key)
            var number = first
            while number < watches.count, watches[number].core != core { number += 1 }
            if number == watches.count {
                watches.append(
                    Watch(core: core, origin: origin, client: client, database: call.database, bytes: request)
                )
                if number == first {
                    watches[number].keys.reserveCapacity(min(call.arguments.count - 1, 256))
                }
            }
            let (watch, start) = (watches[number], Int(range.offset))
            watch.keys.append(Watch.Key(hash: hash, range: start..<start + Int(range.length)))
            count += 1
            // Its state, its place, and the shard's note of a missing key.
            bytes += 200
            if count > Self.searchedMax { list(number, watch.keys.count - 1) }
        }
        // EXEC may copy the keys once more.
        if first < watches.count { bytes += 2 * request.count + 160 * (watches.count - first) }
        return first..<watches.count
    }

    private mutating func list(_ number: Int, _ position: Int) {
        func name(_ watch: Watch, _ position: Int) -> UInt64 {
            Self.name(watch.keys[position].hash, watch.database)
        }
        guard places.isEmpty else {
            return places[name(watches[number], position)] = (Int32(number), Int32(position))
        }
        for (number, watch) in watches.enumerated() {
            for position in watch.keys.indices {
                places[name(watch, position)] = (Int32(number), Int32(position))
            }
        }
    }

    private func contains(_ key: RawSpan, _ hash: KeyHash, in database: DatabaseIndex) -> Bool {
        guard places.isEmpty else {
            guard let place = places[Self.name(hash, database)] else { return false }
            let watch = watches[Int(place.watch)]
            return watch.database == database && watch.names(key, at: Int(place.position))
        }
        for watch in watches where watch.database == database {
            guard let position = watch.keys.firstIndex(where: { $0.hash == hash }) else { continue }
            if watch.names(key, at: position) { return true }
        }
        return false
    }

    private static func name(_ hash: KeyHash, _ database: DatabaseIndex) -> UInt64 {
        hash.rawValue &+ UInt64(database.number)
    }

    /// Whether no core but `core` has yet to report that its watch has begun.
    func awaitsNoCore(but core: CoreID) -> Bool {
        watches.allSatisfy { $0.core == core || !$0.isAwaited }
    }

    /// Whether a key will be gone by itself.
    func hasExpired(at time: UnixMillis) -> Bool { watches.contains { $0.hasExpired(at: time) } }

    /// On a core that holds its keys: whether one of them is not what it was. That ends their watches.
    func hasChanged(on shard: inout Shard, of core: CoreID, at now: UnixMillis) -> Bool {
        var hasChanged = false
        for watch in watches where watch.core == core && watch.hasChanged(on: &shard, at: now) {
            hasChanged = true
        }
        return hasChanged
    }
}

extension Watch {
    fileprivate func names(_ key: RawSpan, at position: Int) -> Bool {
        let bytes = bytes
        return bytes.span.raw.extracting(keys[position].range).isEqual(to: key)
    }
}
