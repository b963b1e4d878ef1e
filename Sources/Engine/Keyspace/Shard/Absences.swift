import CacheTables

/// Keys that are watched though they are not there: whoever does so wants to hear that one has come and gone again. Lives in a
/// shard.
struct Absences {
    private struct Watched {
        var watchers: UInt32
        var state: UInt64
        /// The state before the last creation.
        var stateBefore: UInt64
        /// Its first state. Whoever has an older one watched before it was forgotten, and is not among its watchers.
        let firstState: UInt64
        let database: Int
    }

    /// By hash and database. Bound: the keys that open connections watch.
    private var watched = FlatMap<UInt64, Watched>()
    /// A state with this bit is that of a key that is not there.
    static let mark: UInt64 = 1 << 63

    /// Looked at for each key that is created.
    private(set) var isEmpty = true

    /// One more watches the key.
    /// - Parameter version: a new one.
    /// - Returns: its state: another one once it has been there.
    mutating func watch(_ hash: KeyHash, _ database: Int, version: UInt64) -> UInt64 {
        isEmpty = false
        let state = Self.mark | version
        let name = Self.name(hash, database)
        var key =
            watched[name]
            ?? Watched(watchers: 0, state: state, stateBefore: state, firstState: state, database: database)
        key.watchers += 1
        watched[name] = key
        return key.state
    }

    /// One who watched it does no more.
    /// - Parameter state: what `watch` has told him.
    mutating func endWatch(_ hash: KeyHash, _ database: Int, since state: UInt64) {
        let name = Self.name(hash, database)
        guard var key = watched[name], state >= key.firstState else { return }
        key.watchers -= 1
        watched[name] = key.watchers == 0 ? nil : key
        isEmpty = watched.isEmpty
    }

    /// The state of a key that is watched; nil if that is not known any more.
    func state(_ hash: KeyHash, _ database: Int) -> UInt64? { watched[Self.name(hash, database)]?.state }

    /// A key is there that was not.
    /// - Parameter version: a new one.
    mutating func noteCreation(_ hash: KeyHash, _ database: Int, version: UInt64) {
        let name = Self.name(hash, database)
        guard let state = watched[name]?.state else { return }
        watched[name]?.stateBefore = state
        watched[name]?.state = Self.mark | version
    }

    /// The state that a watched key had until it was created.
    func stateBeforeCreation(_ hash: KeyHash, _ database: Int) -> UInt64? {
        watched[Self.name(hash, database)]?.stateBefore
    }

    func hashes(in database: Int) -> [KeyHash] {
        watched.keys.filter { watched[$0]?.database == database }.map {
            KeyHash(rawValue: $0 ^ Self.salt(database))
        }
    }

    /// Two databases have changed places: what one of them has is forgotten.
    mutating func forget(in first: Int, _ second: Int, where isThere: (KeyHash) -> Bool) {
        for name in watched.keys {
            guard let key = watched[name], key.database == first || key.database == second else { continue }
            if isThere(KeyHash(rawValue: name ^ Self.salt(key.database))) { watched[name] = nil }
        }
        isEmpty = watched.isEmpty
    }

    private static func name(_ hash: KeyHash, _ database: Int) -> UInt64 {
        hash.rawValue ^ salt(database)
    }

    private static func salt(_ database: Int) -> UInt64 {
        UInt64(truncatingIfNeeded: database) &* 0x9E37_79B9_7F4A_7C15
    }
}
