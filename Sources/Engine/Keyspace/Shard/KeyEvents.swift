/// The classes of `notify-keyspace-events` that a shard can produce.
package struct KeyEventClasses: OptionSet, Sendable {
    package let rawValue: UInt16

    package init(rawValue: UInt16) { self.rawValue = rawValue }

    package static var generic: Self { Self(rawValue: 1) }
    package static var string: Self { Self(rawValue: 2) }
    package static var expired: Self { Self(rawValue: 4) }
    package static var evicted: Self { Self(rawValue: 8) }
    package static var miss: Self { Self(rawValue: 16) }
    package static var new: Self { Self(rawValue: 32) }
    /// The channels to publish on: `__keyspace@0__:key` and `__keyevent@0__:event`.
    package static var byKey: Self { Self(rawValue: 64) }
    package static var byEvent: Self { Self(rawValue: 128) }
    package static var list: Self { Self(rawValue: 1 << 8) }
    package static var set: Self { Self(rawValue: 1 << 9) }
    package static var hash: Self { Self(rawValue: 1 << 10) }
    package static var sortedSet: Self { Self(rawValue: 1 << 11) }
    package static var stream: Self { Self(rawValue: 1 << 12) }

    /// From the directive's letters. Empty unless they name a kind of channel.
    package init(letters: String) {
        let meanings: [Character: Self] = [
            "g": .generic, "$": .string, "x": .expired, "e": .evicted, "m": .miss, "n": .new, "K": .byKey,
            "E": .byEvent, "l": .list, "s": .set, "h": .hash, "z": .sortedSet, "t": .stream,
            "A": [.generic, .string, .expired, .evicted, .list, .set, .hash, .sortedSet, .stream],
        ]
        let all = letters.reduce(into: Self()) { $0.formUnion(meanings[$1] ?? []) }
        self = all.isDisjoint(with: [.byKey, .byEvent]) ? [] : all
    }
}

/// Something that happened to a key, for keyspace notifications.
package struct KeyEvent {
    package let name: StaticString
    package let key: [UInt8]
    package let database: Int
}

extension Shard {
    /// Records an event if its class is wanted.
    @inline(__always)
    package mutating func notify(
        _ name: StaticString, _ kind: KeyEventClasses, key: RawSpan, in database: Int
    ) {
        if eventClasses.contains(kind) { record(name, kind, key, database) }
    }

    /// The same for an entry that is still there.
    @inline(__always)
    package mutating func notify(
        _ name: StaticString, _ kind: KeyEventClasses, of id: EntryID, in database: Int
    ) {
        guard eventClasses.contains(kind), !isHidden(self.key(of: id)) else { return }
        // Unsafe: the key is copied at once, and the copy is viewed as bytes.
        let key = unsafe Array(Entry(id.handle, arena.addresses).keyBytes)
        unsafe record(name, kind, key.span.bytes, database)
    }

    @inline(never)
    private mutating func record(
        _ name: StaticString, _ kind: KeyEventClasses, _ key: RawSpan, _ database: Int
    ) {
        guard !isHidden(key), observe(kind, key: key, in: database) else { return }
        // Unsafe: the key is copied within the closure.
        let copy = unsafe key.withUnsafeBytes { unsafe Array($0) }
        events.append(KeyEvent(name: name, key: copy, database: database))
    }
}
