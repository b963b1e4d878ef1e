import Keyspace

/// `key-group` and `hit-ratio-curve`.
package struct KeyGroupSettings: Sendable, Equatable {
    /// In the order of their lines, without `other`.
    package var groups: [KeyGroupRule] = []
    package var hasCurve = false

    package init(groups: [KeyGroupRule] = [], hasCurve: Bool = false) {
        (self.groups, self.hasCurve) = (groups, hasCurve)
    }

    package init(_ store: SettingsStore) {
        groups = store.keyGroups.rules
        hasCurve = store.flag("hit-ratio-curve")
    }
}

/// The value of `key-group`: `NAME PREFIX [max SIZE] [reserved SIZE]`, once for each group, and quoted as in a file.
package enum KeyGroupText {
    private static let options = ["max", "reserved"]
    private static var nameBytesMax: Int { 64 }
    private static var prefixBytesMax: Int { 256 }
    /// Beyond what any machine has, and with room for sums.
    private static var sizeMax: UInt64 { 1 << 50 }

    /// The groups of the lines so far. A line costs time by its own length.
    struct List {
        private(set) var rules: [KeyGroupRule] = []
        private(set) var text = ""
        private var names = Set<String>()
        private var namesByPrefix: [[UInt8]: String] = [:]

        /// Takes the words of a line or of `CONFIG SET`. As `save ""` does, an empty line takes back the earlier ones.
        mutating func add(_ words: [String]) throws(Complaint) {
            let added =
                try words.count == 1 ? KeyGroupText.rules(of: words[0]) : KeyGroupText.rules(of: words)
            guard !added.isEmpty else { return self = List() }
            // A mistyped option would otherwise begin another group, and leave the one before it without its limit.
            for rule in added.dropFirst()
            where looksLikeSize(rule.prefix) && rule.prefix.last.map({ $0 | 32 }) == UInt8(ascii: "b") {
                throw Complaint("'\(rule.name)' is no option of a key group: use 'max' or 'reserved'")
            }
            guard rules.count + added.count <= KeyGroupRule.countMax else {
                throw Complaint("there can be at most \(KeyGroupRule.countMax) key groups")
            }
            for rule in added {
                guard names.insert(rule.name).inserted else {
                    throw Complaint("key group '\(rule.name)' is defined twice")
                }
                if let other = namesByPrefix.updateValue(rule.name, forKey: rule.prefix) {
                    throw Complaint("key groups '\(other)' and '\(rule.name)' have the same prefix")
                }
                text += (rules.isEmpty ? "" : " ") + KeyGroupText.text(of: rule, size: String.init)
                rules.append(rule)
            }
        }
    }

    /// The text to keep for some words.
    static func read(_ words: [String], after earlier: String) throws(Complaint) -> String {
        var list = List()
        try list.add([earlier])
        try list.add(words)
        return list.text
    }

    private static func looksLikeSize(_ prefix: [UInt8]) -> Bool {
        let text = String(decoding: prefix, as: UTF8.self)
        return text.first?.isNumber == true && MemoryText.parse(text) != nil
    }

    /// What is probably a slip in a group that is valid as it stands.
    static func warning(about rule: KeyGroupRule) -> String? {
        let prefix = ConfigLine.quoted(String(decoding: rule.prefix, as: UTF8.self))
        if rule.prefix.contains(UInt8(ascii: "*")) {
            return
                "key group '\(rule.name)' has only keys that begin with \(prefix), including the '*': a prefix is not a pattern"
        }
        guard looksLikeSize(rule.prefix), !rule.isLimited else { return nil }
        return
            "'\(rule.name) \(prefix)' is read as a key group with that prefix: the options of a key group are 'max' and 'reserved'"
    }

    static func rules(of text: String) throws(Complaint) -> [KeyGroupRule] {
        guard !text.isEmpty else { return [] }
        guard let words = ConfigLine.words(of: Array(text.utf8)) else {
            throw Complaint("unbalanced quotes, or a prefix that is not UTF-8")
        }
        return try rules(of: words)
    }

    /// A group as it stands behind `key-group` in a file.
    static func line(of rule: KeyGroupRule) -> String { text(of: rule, size: MemoryText.shortest) }

    /// Whether a group may be called so.
    package static func isName(_ name: String) -> Bool {
        (1...nameBytesMax).contains(name.utf8.count) && !(options + ["other"]).contains(name.lowercased())
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-.".contains($0)) }
    }

    private static func text(of rule: KeyGroupRule, size: (UInt64) -> String) -> String {
        "\(rule.name) \(ConfigLine.quoted(String(decoding: rule.prefix, as: UTF8.self)))"
            + (rule.maxBytes > 0 ? " max \(size(UInt64(rule.maxBytes)))" : "")
            + (rule.reservedBytes > 0 ? " reserved \(size(UInt64(rule.reservedBytes)))" : "")
    }

    private static func rules(of words: [String]) throws(Complaint) -> [KeyGroupRule] {
        var (rules, rest) = ([KeyGroupRule](), words[...])
        while let name = rest.popFirst() {
            guard isName(name) else {
                throw Complaint(
                    "\(ConfigLine.quoted(String(name.prefix(80)))) cannot name a key group: use up to \(nameBytesMax) letters, digits, "
                        + "'_', '-' or '.', but not 'other', 'max' or 'reserved'")
            }
            guard let prefix = rest.popFirst(), (1...prefixBytesMax).contains(prefix.utf8.count) else {
                throw Complaint(
                    "key group '\(name)' needs a prefix of 1 to \(prefixBytesMax) bytes: NAME PREFIX [max SIZE] [reserved SIZE]"
                )
            }
            let sizes = try sizes(of: name, from: &rest)
            let rule = KeyGroupRule(
                name: name, prefix: Array(prefix.utf8), maxBytes: sizes["max"] ?? 0,
                reservedBytes: sizes["reserved"] ?? 0)
            guard rule.maxBytes == 0 || rule.reservedBytes <= rule.maxBytes else {
                throw Complaint("key group '\(name)' reserves more than its max")
            }
            rules.append(rule)
        }
        return rules
    }

    private static func sizes(of name: String, from rest: inout ArraySlice<String>) throws(Complaint)
        -> [String: Int]
    {
        var sizes: [String: Int] = [:]
        while let option = rest.first?.lowercased(), options.contains(option) {
            rest.removeFirst()
            guard let word = rest.popFirst(), word.first?.isNumber == true,
                let bytes = MemoryText.parse(word),
                bytes <= sizeMax
            else {
                throw Complaint("'\(option)' of key group '\(name)' must be a memory value, such as 100mb")
            }
            guard sizes.updateValue(Int(bytes), forKey: option) == nil else {
                throw Complaint("key group '\(name)' has '\(option)' twice")
            }
        }
        return sizes
    }
}

extension SettingsStore {
    /// Sentences about values that are accepted, and are probably not what was meant.
    package func warnings() -> [String] { keyGroups.rules.compactMap(KeyGroupText.warning) }

    /// Why the reserves of the key groups cannot be kept; nil if they can.
    var reserveProblem: String? {
        let limit: UInt64 = integer("maxmemory")
        let reserved = keyGroups.rules.reduce(0) { $0 + $1.reservedBytes }
        guard limit > 0, reserved > limit else { return nil }
        return "the key groups reserve \(reserved) bytes, which is more than maxmemory (\(limit))"
    }
}
