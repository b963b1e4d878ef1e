import CacheTables

/// The tags of the keys in the curve's sample. The real cache forgets a key's tags when it evicts the key, while a larger one still has
/// it, and loses it to the next invalidation.
///
/// Bound: the sampled keys, each with the tags that one key may have.
struct SampledTags {
    private struct Tag: Hashable {
        let heap: Int
        let name: [UInt8]
    }

    private var keysByTag: [Tag: Set<Int>] = [:]
    private var tagsByKey: [Int: [Tag]] = [:]

    var isEmpty: Bool { tagsByKey.isEmpty }

    func has(_ key: Int) -> Bool { tagsByKey[key] != nil }

    mutating func set(_ names: TagList, of key: Int, heap: Int) {
        remove(key)
        var tags: [Tag] = []
        _ = names.contains { name in
            // Unsafe: copied at once.
            tags.append(Tag(heap: heap, name: unsafe name.withUnsafeBytes { unsafe Array($0) }))
            return false
        }
        for tag in tags { keysByTag[tag, default: []].insert(key) }
        tagsByKey[key] = tags
    }

    mutating func remove(_ key: Int) {
        for tag in tagsByKey.removeValue(forKey: key) ?? [] {
            keysByTag[tag]?.remove(key)
            if keysByTag[tag]?.isEmpty == true { keysByTag[tag] = nil }
        }
    }

    /// In ascending order, each once.
    func keys(coveredBy invalidation: TagInvalidation, heap: Int) -> [Int] {
        let tags =
            invalidation.isByPrefix
            ? keysByTag.keys.filter { tag in
                tag.heap == heap && invalidation.names.contains { tag.name.starts(with: $0) }
            }
            : invalidation.names.map { Tag(heap: heap, name: $0) }
        return Set(tags.flatMap { keysByTag[$0] ?? [] }).sorted()
    }
}
