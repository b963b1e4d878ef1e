import Memory

// Versions for compare-and-set. An entry has none until somebody asks; then every write changes it. The counter starts
// at the milliseconds since 2020 times 4096, so a restarted process is ahead of its former self as long as that
// wrote fewer than 4096 versions a millisecond, and it only counts up, so a key that is removed and stored again
// never sees an old version. Until 2089 that is below 2^53: clients whose numbers are all floating-point (JavaScript) hold it
// exactly.

extension Shard {
    /// Where the counter of a process starts.
    static func firstVersion(startMicros: UInt64) -> UInt64 {
        let millis = startMicros / 1000
        return max(1, (millis - min(millis, millisOf2020)) << 12)
    }

    /// 2020-01-01 00:00:00 UTC since 1970.
    private static var millisOf2020: UInt64 { 1_577_836_800_000 }

    /// The entry's version; gives it one if it has none, for which the entry may move. Nil where the arena has no room.
    package mutating func version(of id: EntryID) -> (EntryID, UInt64)? {
        let old = entry(id)
        if old.header.isVersioned { return (id, old.version & ~Self.chosenMark) }
        guard
            let moved = rebuild(
                id, flags: old.header.flags | EntryHeader.versioned, valueLength: old.valueLength)
        else { return nil }
        let version = takeVersion()
        Entry(moved.handle, arena.addresses).version = version
        return (moved, version)
    }

    /// The entry's version, if it was ever asked for.
    package func currentVersion(of id: EntryID) -> UInt64? {
        let entry = entry(id)
        return entry.header.isVersioned ? entry.version & ~Self.chosenMark : nil
    }

    /// Set in a stored version that a client has chosen. Such a number may repeat, so it identifies no value.
    private static var chosenMark: UInt64 { 1 << 63 }

    /// Gives an entry that has just been written this version, until its next write. The entry may move; nil if there is no room.
    package mutating func chooseVersion(_ chosen: Int64, of id: EntryID) -> EntryID? {
        guard let (moved, _) = version(of: id) else { return nil }
        entry(moved).version = UInt64(bitPattern: chosen) | Self.chosenMark
        lastChoice = takeVersion()
        return moved
    }

    func hasChosenVersion(_ id: EntryID) -> Bool {
        let entry = entry(id)
        return entry.header.isVersioned && entry.version & Self.chosenMark != 0
    }

    /// A number that every write of the entry changes. Entries with chosen versions share one.
    func watchedVersion(of id: EntryID) -> UInt64? {
        hasChosenVersion(id) ? lastChoice : currentVersion(of: id)
    }

    mutating func takeVersion() -> UInt64 {
        defer { nextVersion &+= 1 }
        return nextVersion
    }

    /// A write has happened to the entry.
    mutating func noteWrite(_ id: EntryID) {
        let entry = entry(id)
        guard entry.header.isVersioned else { return }
        entry.version = takeVersion()
        if !absences.isEmpty { endAbsence(of: id) }
    }
}
