/// What a key was when somebody began to watch it.
package struct WatchedState: Equatable, Sendable {
    /// Its version; of a key that was not there, what `Absences` calls its state.
    let version: UInt64
    /// `Database.exchange` of its database then.
    var exchange: UInt64 = 0
    /// When it expires, unless something else changes it first.
    var expiry: UnixMillis?

    /// Whether it will be gone by itself.
    package func hasExpired(at time: UnixMillis) -> Bool { expiry.map { $0 < time } ?? false }

    /// Whether it has an expiry time, and `other` has no earlier one.
    package func expires(before other: WatchedState?) -> Bool {
        expiry.map { own in other?.expiry.map { own < $0 } ?? true } ?? false
    }
}

extension Shard {
    /// The state of a key, for `hasChanged`: another one after each write to it, and when it has come or gone.
    package mutating func watch(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, at now: UnixMillis
    ) -> WatchedState {
        guard let found = find(key, hash, in: index, at: now, .peek) else {
            let state = absences.watch(hash, index.number, version: takeVersion())
            if let expired = locate(key, hash, in: index) { watchExpired(expired) }
            return WatchedState(version: state)
        }
        // Giving it a version may move the entry.
        let expiry = expiry(of: found)
        // Where there is no room for a version any change will do, even none: 0 is nobody's.
        let versioned = version(of: found)?.0
        return WatchedState(
            version: versioned.flatMap { watchedVersion(of: $0) } ?? 0, exchange: databases[index].exchange,
            expiry: expiry)
    }

    /// A key that is watched as missing still has its expired entry. A write with an earlier time can reach that: one of the primary, or
    /// one after the clock was set back. Only the writes to an entry with a version are noticed.
    mutating func watchExpired(_ id: EntryID) {
        #if DEBUG
            witness?.willWatchExpired()
        #endif
        if entry(id).header.isExpiring, version(of: id) == nil { endAbsence(of: id) }
    }

    /// Those who watch the entry's key as missing are told of a change.
    @inline(never)
    mutating func endAbsence(of id: EntryID) {
        absences.noteCreation(hash(of: entry(id)), owner(of: id), version: takeVersion())
    }

    /// Whether a key's state is not what it was. That ends the watch.
    package mutating func hasChanged(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, since state: WatchedState,
        at now: UnixMillis
    ) -> Bool {
        defer { endWatch(hash, in: index, since: state) }
        return differs(key, hash, in: index, from: state, at: now)
    }

    /// The same, and the watch goes on.
    package mutating func differs(
        _ key: RawSpan, _ hash: KeyHash, in index: DatabaseIndex, from state: WatchedState, at now: UnixMillis
    ) -> Bool {
        if let found = find(key, hash, in: index, at: now, .peek) {
            guard let version = watchedVersion(of: found),
                withoutGrowth(version) == withoutGrowth(state.version), expiry(of: found) == state.expiry
            else { return true }
            // The very same value may be back: its database has been elsewhere.
            return Self.keepsWatch(since: state)
                ? absences.stateBeforeCreation(hash, index.number) != state.version
                : databases[index].exchange != state.exchange
        }
        return !Self.keepsWatch(since: state) || absences.state(hash, index.number) != state.version
    }

    /// A string has got zeros at its end and nothing else, because what was to be written there did not fit. That is a change, and gives
    /// it another version; but those who watch the key need not hear of it.
    package mutating func noteGrowth(of id: EntryID) {
        changes &+= 1
        guard let old = watchedVersion(of: id) else { return }
        let new = takeVersion()
        entry(id).version = new
        equate(new, with: withoutGrowth(old))
    }

    /// An entry has just been made of nothing but zeros: to those who watch the key it is not there yet, until `mutableValue` or somebody
    /// else changes it. The entry may move.
    package mutating func noteZeros(
        of id: EntryID, _ hash: KeyHash, in index: DatabaseIndex
    ) -> EntryID {
        guard !absences.isEmpty,
            let state = absences.stateBeforeCreation(hash, index.number),
            let (moved, version) = version(of: id)
        else { return id }
        equate(version, with: state)
        return moved
    }

    private mutating func equate(_ version: UInt64, with old: UInt64) {
        // Who is forgotten is told of a change.
        if growths.count >= Self.growthsMax { growths = [:] }
        growths[version] = old
    }

    private static var growthsMax: Int { 64 }

    private func withoutGrowth(_ version: UInt64) -> UInt64 { growths[version] ?? version }

    /// Nobody will ask `hasChanged`.
    package mutating func endWatch(_ hash: KeyHash, in index: DatabaseIndex, since state: WatchedState) {
        guard Self.keepsWatch(since: state) else { return }
        absences.endWatch(hash, index.number, since: state.version)
    }

    /// Whether the shard remembers the watch until it ends: that of a key that was not there.
    package static func keepsWatch(since state: WatchedState) -> Bool { state.version & Absences.mark != 0 }
}
