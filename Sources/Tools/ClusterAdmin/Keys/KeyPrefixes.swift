/// Sorts a sample of keys by their prefixes. Pure.
///
/// A name is read as parts that end with a separator. Starting from nothing, a prefix is made longer by one part while that divides
/// its keys into a few large classes. A part that looks like an ID ends it, unless it has hardly any other values: that is a version,
/// as in Django's `:1:`.
enum KeyPrefixes {
    enum Kind: Hashable {
        case prefix([UInt8])
        /// Names that begin with an ID, which `*` stands for. No prefix selects them.
        case pattern([UInt8])
        case unsorted
        case hidden
    }

    private static let separators = Set(":/|#_-.".utf8)
    /// A prefix is not divided into more classes than this, nor into such as leave more than a fifth of its memory over.
    private static let classesMax = 8
    /// An ID with at most so many values is a version.
    private static let versionsMax = 3
    private static let partsMax = 8

    static func sort(_ keys: [SampledKey]) -> [Kind: [SampledKey]] {
        var sorted: [Kind: [SampledKey]] = [.hidden: keys.filter { $0.name == nil }]
        let least = memory(of: keys) / 500
        let named = keys.filter { $0.name != nil }
        var rest = divide(named, after: 0, least: least, isRoot: true, into: &sorted)
        for (pattern, members) in Dictionary(grouping: rest, by: { pattern(of: $0.name ?? []) })
        where pattern != [UInt8(ascii: "*")] && isClass(members, least: least) {
            sorted[.pattern(pattern)] = members
        }
        rest.removeAll { sorted[.pattern(pattern(of: $0.name ?? []))] != nil }
        sorted[.unsorted] = rest
        return sorted.filter { !$0.value.isEmpty }
    }

    static func memory(of keys: [SampledKey]) -> Double {
        keys.reduce(0) { $0 + $1.weight * Double($1.bytes) }
    }

    /// Puts those keys into `sorted` that get a longer prefix than the `length` bytes which they share, and returns the others.
    private static func divide(
        _ keys: [SampledKey], after length: Int, least: Double, isRoot: Bool, depth: Int = 0,
        into sorted: inout [Kind: [SampledKey]]
    ) -> [SampledKey] {
        guard depth < partsMax else { return keys }
        let parts = Set(keys.map { Array(part(of: $0.name ?? [], from: length)) })
        let hasVersions = parts.count { isID($0[...]) } <= versionsMax
        // Short numbers are IDs too where many follow one word: `user1:`, `user2:`, ...
        let numbered = Dictionary(grouping: parts) { word(of: $0, from: 0) }.filter {
            $0.value.count > classesMax
        }
        func step(_ key: SampledKey) -> [UInt8] {
            let name = key.name ?? []
            let part = part(of: name, from: length)
            let word = word(of: name, from: length)
            let isNumbered = !word.isEmpty && numbered[word] != nil
            return Array(part.isEmpty || isNumbered || isID(part) && !hasVersions ? word : part)
        }
        let classes = Dictionary(grouping: keys, by: step).filter {
            !$0.key.isEmpty && isClass($0.value, least: least)
        }
        let covered = classes.values.reduce(0) { $0 + memory(of: $1) }
        // Behind nothing but separators and versions, every class is of interest.
        guard isRoot || classes.count <= classesMax && covered >= 0.8 * memory(of: keys) else { return keys }
        for (step, members) in classes {
            let prefix = Array((members[0].name ?? []).prefix(length + step.count))
            let left = divide(
                members, after: prefix.count, least: least, isRoot: isRoot && !step.contains(where: isLetter),
                depth: depth + 1, into: &sorted)
            sorted[.prefix(prefix), default: []] += left
        }
        return keys.filter { classes[step($0)] == nil }
    }

    private static func isClass(_ keys: [SampledKey], least: Double) -> Bool {
        memory(of: keys) >= least && keys.contains { $0.name != keys[0].name }
    }

    /// Up to and including the next separator; empty if there is none.
    private static func part(of name: [UInt8], from start: Int) -> ArraySlice<UInt8> {
        name[start...].firstIndex(where: separators.contains).map { name[start...$0] } ?? []
    }

    /// The `user` of `user123` and the `{user` of `{user123}`; empty if no word stands before a digit.
    private static func word(of name: [UInt8], from start: Int) -> ArraySlice<UInt8> {
        let word = name[start...].prefix { isLetter($0) || $0 == UInt8(ascii: "{") }
        guard word.endIndex < name.count, isDigit(name[word.endIndex]),
            word.contains(where: { isLetter($0) && !isHexDigit($0) })
        else { return [] }
        return word
    }

    /// A number, a hash, a part of a UUID, or a token.
    private static func isID(_ part: ArraySlice<UInt8>) -> Bool {
        let text = part.filter { isLetter($0) || isDigit($0) }
        let digits = text.count(where: isDigit)
        return digits >= 3 || digits > 0 && (digits == text.count || text.count >= 12)
            || text.count >= 8 && text.allSatisfy(isHexDigit)
    }

    /// The name with `*` for each ID, and for each run of IDs.
    private static func pattern(of name: [UInt8]) -> [UInt8] {
        var (pattern, rest) = ([UInt8](), name[...])
        while let first = rest.first {
            let text = rest.prefix { isLetter($0) || isDigit($0) || $0 == UInt8(ascii: "-") }
            pattern += text.isEmpty ? [first] : isID(text) ? [UInt8(ascii: "*")] : text
            rest = rest.dropFirst(max(1, text.count))
        }
        return pattern
    }

    private static func isDigit(_ byte: UInt8) -> Bool { byte &- 48 < 10 }
    private static func isLetter(_ byte: UInt8) -> Bool { (byte | 32) &- 97 < 26 || byte >= 128 }
    private static func isHexDigit(_ byte: UInt8) -> Bool { isDigit(byte) || (byte | 32) &- 97 < 6 }
}
