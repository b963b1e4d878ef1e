/// A dictionary in 256 parts. Cores keep the table as it was while another changes it, so a change copies one part instead of all.
@usableFromInline
package struct PartitionedDictionary<Key: Hashable & Sendable, Value: Sendable>: Sendable {
    /// Empty until there is an entry.
    @usableFromInline var parts: [[Key: Value]] = []
    package private(set) var count = 0

    package init() {}

    package var values: [Value] { parts.flatMap(\.values) }

    @inlinable
    package subscript(key: Key) -> Value? { parts.isEmpty ? nil : parts[Self.part(of: key)][key] }

    /// Returns the value that it replaces.
    @discardableResult
    package mutating func updateValue(_ value: Value, forKey key: Key) -> Value? {
        if parts.isEmpty { parts = Array(repeating: [:], count: 256) }
        let old = parts[Self.part(of: key)].updateValue(value, forKey: key)
        if old == nil { count += 1 }
        return old
    }

    @discardableResult
    package mutating func removeValue(forKey key: Key) -> Value? {
        guard self[key] != nil else { return nil }
        count -= 1
        return parts[Self.part(of: key)].removeValue(forKey: key)
    }

    @inlinable
    static func part(of key: Key) -> Int { key.hashValue & 255 }
}
