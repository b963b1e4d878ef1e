import Access
import Wire

/// The `user` lines of a configuration. They are applied last: `acl-pubsub-default` may follow them, and as in Redis, a line for
/// `default` overrides `requirepass`. Their words are bytes, since a key pattern need not be UTF-8.
struct UserLines {
    private var lines: [(name: [UInt8], rules: [[UInt8]], place: String)] = []
    private var names: Set<[UInt8]> = []

    /// Those that included files define.
    var includedNames: Set<[UInt8]> = []

    /// The words after `user`; nil for any other line.
    static func words(of line: [UInt8]) -> [[UInt8]]? {
        guard let words = InlineSplitter.split(line.span.raw), let first = words.first,
            String(decoding: first, as: UTF8.self).lowercased() == "user"
        else { return nil }
        return Array(words.dropFirst())
    }

    /// - Parameter words: those after `user`.
    mutating func add(_ words: [[UInt8]], place: String) throws(ConfigError) {
        guard let name = words.first else { throw ConfigError(place: place, text: "user: give a name") }
        guard names.insert(name).inserted || name == User.defaultName else {
            throw ConfigError(
                place: place, text: "user: Duplicate user '\(String(decoding: name, as: UTF8.self))' found")
        }
        lines.append((name, Array(words.dropFirst()), place))
    }

    /// Gives the store its users, from these lines or from the ACL file.
    func apply(to store: inout SettingsStore, files: ConfigFiles) throws(ConfigError) {
        if let path = store.aclPath {
            if let line = lines.first {
                throw ConfigError(place: line.place, text: "user: cannot be used together with aclfile")
            }
            store.users = try store.readACLFile(path, files: files)
            return
        }
        var users = store.impliedUsers
        for (name, rules, place) in lines {
            let hasAllChannels =
                store.grantsAllChannels || name == User.defaultName && Self.predatesChannels(rules)
            do throws(RuleError) {
                try users.set(name, rules: rules, hasAllChannels: hasAllChannels, isReplacing: true)
            } catch {
                throw ConfigError(place: place, text: "user: \(error.text)")
            }
        }
        if let line = lines.last(where: { $0.name == User.defaultName }) {
            try store.refuseOpenDefaultUser(in: users, place: line.place)
        }
        store.users = users
    }

    /// Redis 6.0 writes an unrestricted default user without a channel rule.
    private static func predatesChannels(_ rules: [[UInt8]]) -> Bool {
        let texts = Set(rules.map { String(decoding: $0, as: UTF8.self).lowercased() })
        return !texts.isDisjoint(with: ["~*", "allkeys"])
            && !texts.isDisjoint(with: ["+@all", "allcommands"])
            && !texts.contains { $0.first.map("&(-".contains) ?? false }
    }

    /// The lines that CONFIG REWRITE writes.
    static func texts(of store: SettingsStore, besides included: [[UInt8]: [[UInt8]]]) -> [String] {
        guard store.aclPath == nil else { return [] }
        let implied = store.isPasswordOverriddenAtStart ? nil : store.impliedUsers.defaultUser.words
        // Only the default user may have two lines.
        return store.users.all.map(\.words).filter {
            $0[1] == User.defaultName ? $0 != included[$0[1]] ?? implied : included[$0[1]] == nil
        }.map {
            $0.map(quoted).joined(separator: " ")
        }
    }

    private static func quoted(_ word: [UInt8]) -> String {
        let isPlain = { (byte: UInt8) in byte > 32 && byte < 127 && !"\"'\\".utf8.contains(byte) }
        if word.allSatisfy(isPlain) { return String(decoding: word, as: UTF8.self) }
        let parts = word.map {
            isPlain($0) ? String(Unicode.Scalar($0)) : ($0 < 16 ? "\\x0" : "\\x") + String($0, radix: 16)
        }
        return "\"" + parts.joined() + "\""
    }
}
