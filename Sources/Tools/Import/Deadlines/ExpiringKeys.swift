import Wire

/// The deadlines that a copier has given to keys and hash fields. Outside import mode the target expires those by its own clock. The
/// stream lags, so it may still have a write that builds on one of them. Near its deadline, such a write checks that its value is there.
///
/// A time is never later than the target's deadline, and goes with its key or field: the source deletes what has expired before it
/// creates it again. Bound: an entry of about 30 bytes for each key and field that has had a deadline since it was last deleted.
struct ExpiringKeys {
    private typealias Seconds = UInt32

    private struct Fields {
        var earliest = Seconds.max
        var each: [Int: Seconds] = [:]
    }

    /// By a hash of the name.
    private var keys: [Int: Seconds] = [:]
    private var hashes: [Int: Fields] = [:]

    mutating func note(_ millis: Int64, of key: RawSpan, field: RawSpan?) {
        let (time, name) = (Seconds(clamping: millis / 1000), Self.name(key))
        guard let field else { return Self.lower(&keys[name, default: .max], to: time) }
        Self.lower(&hashes[name, default: Fields()].earliest, to: time)
        Self.lower(&hashes[name, default: Fields()].each[Self.name(field), default: .max], to: time)
    }

    mutating func forget(_ key: RawSpan) {
        guard !keys.isEmpty || !hashes.isEmpty, case let name = Self.name(key) else { return }
        (keys[name], hashes[name]) = (nil, nil)
    }

    mutating func forget(_ field: RawSpan, of key: RawSpan) {
        guard !hashes.isEmpty, case let name = Self.name(key) else { return }
        hashes[name]?.each[Self.name(field)] = nil
        if hashes[name]?.each.isEmpty == true { hashes[name] = nil }
    }

    mutating func copy(_ key: RawSpan, to other: RawSpan) {
        let (old, new) = (Self.name(key), Self.name(other))
        (keys[new], hashes[new]) = (keys[old], hashes[old])
    }

    /// Whether the target may have removed a key by then. A hash goes with its last field.
    func mayLose(_ key: RawSpan, by millis: Int64) -> Bool {
        guard !keys.isEmpty || !hashes.isEmpty, case let name = Self.name(key) else { return false }
        return min(keys[name] ?? .max, hashes[name]?.earliest ?? .max) <= millis / 1000
    }

    func mayLose(_ field: RawSpan, of key: RawSpan, by millis: Int64) -> Bool {
        !hashes.isEmpty && hashes[Self.name(key)]?.each[Self.name(field)] ?? .max <= millis / 1000
    }

    private static func lower(_ time: inout Seconds, to other: Seconds) { time = min(time, other) }

    private static func name(_ bytes: RawSpan) -> Int { bytes.copied().hashValue }
}
