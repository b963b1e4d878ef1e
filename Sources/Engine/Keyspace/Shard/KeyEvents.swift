/// The classes of `notify-keyspace-events` that a shard can produce.
package struct KeyEventClasses: OptionSet, Sendable {
    package let rawValue: UInt32

    package init(rawValue: UInt32) { self.rawValue = rawValue }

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
    /// A value has been replaced as a whole, and by one of another type.
    package static var overwritten: Self { Self(rawValue: 1 << 13) }
    package static var typeChanged: Self { Self(rawValue: 1 << 14) }
    /// The channels that name hash fields: `__subkeyspace@0__:key`, `__subkeyevent@0__:event`, `__subkeyspaceitem@0__:key\nfield`
    /// and `__subkeyspaceevent@0__:event|key`.
    package static var fieldsByKey: Self { Self(rawValue: 1 << 15) }
    package static var fieldsByEvent: Self { Self(rawValue: 1 << 16) }
    package static var byField: Self { Self(rawValue: 1 << 17) }
    package static var fieldsByEventAndKey: Self { Self(rawValue: 1 << 18) }

    package static var replacements: Self { Self(rawValue: 0b11 << 13) }
    package static var fieldChannels: Self { Self(rawValue: 0b1111 << 15) }
    package static var channels: Self { fieldChannels.union([.byKey, .byEvent]) }

    /// The classes of the events that commands cause by writing.
    package static var ofWrites: Self {
        Self(rawValue: ~(channels.rawValue | expired.rawValue | evicted.rawValue | miss.rawValue))
    }

    /// From the directive's letters. Empty unless they name a kind of channel.
    package init(letters: String) {
        let meanings: [Character: Self] = [
            "g": .generic, "$": .string, "x": .expired, "e": .evicted, "m": .miss, "n": .new, "K": .byKey,
            "E": .byEvent, "l": .list, "s": .set, "h": .hash, "z": .sortedSet, "t": .stream,
            "o": .overwritten, "c": .typeChanged, "S": .fieldsByKey, "T": .fieldsByEvent, "I": .byField,
            "V": .fieldsByEventAndKey,
            "A": [.generic, .string, .expired, .evicted, .list, .set, .hash, .sortedSet, .stream],
        ]
        let all = letters.reduce(into: Self()) { $0.formUnion(meanings[$1] ?? []) }
        self = all.isDisjoint(with: .channels) ? [] : all
    }
}

/// Something that happened to a key, for keyspace notifications.
package struct KeyEvent {
    package let name: StaticString
    package let key: [UInt8]
    package let database: Int
    package let kind: KeyEventClasses
    /// The hash fields that it concerns, if a channel names them.
    package var fields: [[UInt8]] = []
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

    /// Whether events of hashes are published with their fields.
    @inline(__always)
    package var notifiesFields: Bool { eventClasses.rawValue & KeyEventClasses.fieldChannels.rawValue != 0 }

    /// Records an event of a hash with the fields that it concerns.
    package mutating func notify(_ name: StaticString, fields: [[UInt8]], key: RawSpan, in database: Int) {
        let count = events.count
        notify(name, .hash, key: key, in: database)
        if events.count > count { events[count].fields = fields }
    }

    /// Before a write that may replace a key's value: remembers the type that it has, for `overwritten` and `type_changed`.
    package mutating func noteType(of key: RawSpan, in index: DatabaseIndex, at now: UnixMillis) {
        let hash = hash(key)
        let found = find(key, hash, in: index, at: now, .peek)
        observation.formerKinds[KeyObservation.Name(hash: hash, database: index.number)] = found.map {
            kind(of: $0)
        }
    }

    @inline(never)
    private mutating func record(
        _ name: StaticString, _ kind: KeyEventClasses, _ key: RawSpan, _ database: Int
    ) {
        guard !isHidden(key) else { return }
        let replacement = observation.formerKinds.isEmpty ? [] : takeReplacement(by: "\(name)", key, database)
        // As in Redis, a command that brings a value from elsewhere names itself first.
        let isFirst = kind != .generic
        if isFirst { record(replacement, key, database) }
        if observe(kind, key: key, in: database) { append(name, kind, key, database) }
        if !isFirst { record(replacement, key, database) }
    }

    /// Which of `overwritten` and `type_changed` an event implies.
    private mutating func takeReplacement(by event: String, _ key: RawSpan, _ database: Int)
        -> KeyEventClasses
    {
        let hash = hash(key)
        guard event.hasSuffix("store") || ["set", "rename_to", "copy_to"].contains(event),
            let former = observation.formerKinds.removeValue(
                forKey: KeyObservation.Name(hash: hash, database: database)),
            let id = locate(key, hash, in: DatabaseIndex(number: database))
        else { return [] }
        return kind(of: id) == former ? .overwritten : .replacements
    }

    /// Records those of `overwritten` and `type_changed` that are wanted.
    mutating func record(_ replacement: KeyEventClasses, _ key: RawSpan, _ database: Int) {
        let wanted = replacement.intersection(observation.published)
        if wanted.contains(.overwritten) { append("overwritten", .overwritten, key, database) }
        if wanted.contains(.typeChanged) { append("type_changed", .typeChanged, key, database) }
    }

    private mutating func append(
        _ name: StaticString, _ kind: KeyEventClasses, _ key: RawSpan, _ database: Int
    ) {
        // Unsafe: the key is copied within the closure.
        let copy = unsafe key.withUnsafeBytes { unsafe Array($0) }
        events.append(KeyEvent(name: name, key: copy, database: database, kind: kind))
    }
}

/// The kinds of channel on which a node reports changes of its own keys. The raw value is the name in `__name@database__:`.
package enum NotificationChannel: String, CaseIterable, Sendable {
    case keyspace, keyevent, subkeyspace, subkeyevent, subkeyspaceitem, subkeyspaceevent

    /// What comes before the key or the event.
    package func prefix(database: Int) -> [UInt8] { Array("__\(rawValue)@\(database)__:".utf8) }

    /// Each name up to its `key`, which is as far as a pattern for several kinds goes.
    private static let stems = Set(
        allCases.map { kind in Array("__\(kind.rawValue.prefix { $0 != "y" })y".utf8) })

    /// Whether a channel or a pattern is meant for notifications.
    package static func begins(_ name: [UInt8]) -> Bool { stems.contains { name.starts(with: $0) } }

    /// Whether a subscription may receive events of the classes `KeyEventClasses.ofWrites`.
    /// - Parameter literal: the bytes that all channels of a pattern begin with; nil if the name is a channel's.
    package static func mayReportWrites(to name: [UInt8], beginningWith literal: ArraySlice<UInt8>?) -> Bool {
        guard begins(name) || literal.map({ start in stems.contains { $0.starts(with: start) } }) == true
        else {
            return false
        }
        // No event has a colon in its name.
        return !name.starts(with: "__keyevent@".utf8) || name.contains(UInt8(ascii: "["))
            || ![":expired", ":evicted", ":keymiss"].contains {
                name.suffix($0.utf8.count).elementsEqual($0.utf8)
            }
    }
}
