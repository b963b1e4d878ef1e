import Service
import Wire

/// What should be the same on all members of a cluster, though nothing keeps it so.
struct MemberProfile {
    /// A line of ACL LIST.
    struct User: Equatable {
        var isEnabled = false
        /// Their hashes, or `nopass`.
        var passwords: Set<String> = []
        var rules: Set<String> = []

        init(words: some Sequence<Substring>) {
            for word in words where word != "off" {
                if word == "on" {
                    isEnabled = true
                } else if word == "nopass" || word.first == "#" {
                    passwords.insert(String(word))
                } else {
                    rules.insert(String(word))
                }
            }
        }

        /// Whether each login that works for `other` works for this one.
        func admits(loginsOf other: User) -> Bool {
            !other.isEnabled
                || isEnabled && (passwords.contains("nopass") || passwords.isSuperset(of: other.passwords))
        }
    }

    /// Of each kind of difference.
    private static let linesMax = 10

    let address: NodeAddress
    let state: NodeState
    /// By name. Nil if the node does not let this user list them.
    var users: [String: User]?
    /// The same for the code of function libraries.
    var libraries: [String: [UInt8]]?

    var version: String {
        let redis = "Redis \(state.info["redis_version"] ?? "")"
        if let own = state.info["coronet_version"] { return "Coronet \(own) (\(redis))" }
        return state.info["valkey_version"].map { "Valkey \($0)" } ?? redis
    }

    /// One sentence for each difference.
    static func differences(among profiles: [MemberProfile]) -> [String] {
        var lines =
            difference("version", profiles) { $0.version }.map {
                profiles.allSatisfy { $0.state.info["coronet_version"] != nil }
                    ? [HealthCondition.versionsDiffer.message($0)]
                    : ["\($0); that is expected while you move from one kind of server to another"]
            } ?? []
        let settings = HealthCondition.sharedDirectives.map { name in
            difference(name, profiles) {
                let value =
                    name == "maxmemory-policy" ? $0.state.info["maxmemory_policy"] : $0.state.settings?[name]
                return value == "" ? "\"\"" : value
            }
        }
        lines += ([maxmemoryDifference(profiles)] + settings).compactMap {
            $0.map(HealthCondition.settingsDiffer.message)
        }
        lines += userDifferences(among: profiles).map(HealthCondition.usersDiffer.message)
        let known = profiles.filter { $0.libraries != nil }
        lines += limited(
            Set(known.flatMap { ($0.libraries ?? [:]).keys }).sorted().compactMap { name in
                let title = "function library \(TopTable.printable(name.utf8))"
                return absence(of: title, known) { $0.libraries?[name] != nil }
                    ?? variants("the code of \(title)", known) { $0.libraries?[name] }
            }, "function libraries"
        ).map(HealthCondition.functionsDiffer.message)
        for (what, command, unread) in [
            ("users", "ACL LIST", profiles.filter { $0.users == nil }),
            ("functions", "FUNCTION LIST", profiles.filter { $0.libraries == nil }),
        ] where !unread.isEmpty && profiles.count > 1 {
            lines.append("\(what) were not compared, because \(command) is refused on \(list(unread))")
        }
        return lines
    }

    static func userDifferences(among profiles: [MemberProfile]) -> [String] {
        let known = profiles.filter { $0.users != nil }
        let lines = Set(known.flatMap { ($0.users ?? [:]).keys }).sorted().compactMap { name -> String? in
            let title = "user \(TopTable.printable(name.utf8))"
            if let line = absence(of: title, known, { $0.users?[name] != nil })
                ?? difference(title, known, { $0.users?[name].map { $0.isEnabled ? "on" : "off" } })
                ?? variants("the passwords of \(title)", known, { $0.users?[name]?.passwords })
            {
                return line
            }
            return permissionDifference(of: name, known)
        }
        return limited(lines, "users")
    }

    static func permissionDifferences(among profiles: [MemberProfile]) -> [String] {
        let names = Set(profiles.flatMap { ($0.users ?? [:]).keys }).sorted()
        return limited(names.compactMap { permissionDifference(of: $0, profiles) }, "users")
    }

    private static func permissionDifference(of name: String, _ profiles: [MemberProfile]) -> String? {
        let what = "the permissions of user \(TopTable.printable(name.utf8))"
        // Other versions print the same rules in other words.
        return groups(profiles) { $0.version }.lazy.compactMap { group in
            variants(what, group.members) { $0.users?[name]?.rules }
        }.first
    }

    /// It may differ in proportion to `cluster-weight`, but a replica needs as much as its primary.
    private static func maxmemoryDifference(_ profiles: [MemberProfile]) -> String? {
        let shards = groups(profiles) { $0.state.view.myself.primaryID ?? $0.state.view.myself.id }
        let primaries = profiles.filter { $0.state.view.myself.primaryID == nil }
        let shares = groups(primaries) { profile in
            profile.state.number("maxmemory").map {
                $0 / max(1, NodeState.count(profile.state.settings?["cluster-weight"]) ?? 1)
            }
        }
        if shares.count <= 1,
            shards.allSatisfy({ groups($0.members) { $0.state.number("maxmemory") }.count <= 1 })
        {
            return nil
        }
        return difference("maxmemory", profiles) { profile in
            profile.state.number("maxmemory").map { $0 == 0 ? "no limit" : FixedText.size($0) }
        }
    }

    // MARK: Sentences

    /// The members with each value, the largest group first.
    private static func groups<Value: Equatable>(
        _ profiles: [MemberProfile], _ value: (MemberProfile) -> Value?
    )
        -> [(value: Value, members: [MemberProfile])]
    {
        var groups: [(value: Value, members: [MemberProfile])] = []
        for profile in profiles {
            guard let own = value(profile) else { continue }
            if let index = groups.firstIndex(where: { $0.value == own }) {
                groups[index].members.append(profile)
            } else {
                groups.append((own, [profile]))
            }
        }
        return groups.sorted { $0.members.count > $1.members.count }
    }

    private static func difference(
        _ what: String, _ profiles: [MemberProfile], _ value: (MemberProfile) -> String?
    ) -> String? {
        let groups = groups(profiles, value)
        let parts = groups.map { "\(TopTable.printable($0.value.utf8)) on \(list($0.members))" }
        return groups.count > 1 ? "members differ in \(what): \(parts.joined(separator: "; "))" : nil
    }

    /// For values that are not shown.
    private static func variants<Value: Equatable>(
        _ what: String, _ profiles: [MemberProfile], _ value: (MemberProfile) -> Value?
    ) -> String? {
        let parts = groups(profiles, value).map { list($0.members) }
        return parts.count > 1 ? "members differ in \(what): \(parts.joined(separator: " against "))" : nil
    }

    private static func absence(of what: String, _ profiles: [MemberProfile], _ has: (MemberProfile) -> Bool)
        -> String?
    {
        let lacking = profiles.filter { !has($0) }
        return lacking.isEmpty ? nil : "\(what) is missing on \(list(lacking))"
    }

    private static func list(_ profiles: [MemberProfile]) -> String {
        let names = profiles.prefix(3).map { "\($0.address)" }.joined(separator: ", ")
        return profiles.count > 3 ? "\(names) and \(profiles.count - 3) more" : names
    }

    private static func limited(_ lines: [String], _ what: String) -> [String] {
        let rest = lines.count - linesMax
        return lines.prefix(linesMax) + (rest > 0 ? ["members differ in \(rest) more \(what)"] : [])
    }
}

extension AdminClient {
    func profile(of node: NodeAddress, in state: NodeState) throws -> MemberProfile {
        MemberProfile(
            address: node, state: state, users: try users(of: node), libraries: try libraries(of: node))
    }

    /// Nil if the node refuses.
    func users(of node: NodeAddress) throws -> [String: MemberProfile.User]? {
        guard case .array(let lines) = try request(["ACL", "LIST"], on: node) else { return nil }
        var users: [String: MemberProfile.User] = [:]
        for words in lines.map({ $0.text.split(separator: " ") }) where words.count >= 2 {
            users[String(words[1])] = MemberProfile.User(words: words.dropFirst(2))
        }
        return users
    }

    /// The code of each function library. Nil if the node refuses.
    package func libraries(of node: NodeAddress) throws -> [String: [UInt8]]? {
        guard case .array(let entries) = try request(["FUNCTION", "LIST", "WITHCODE"], on: node) else {
            return nil
        }
        var libraries: [String: [UInt8]] = [:]
        for case .array(let items) in entries {
            func field(_ name: String) -> Reply? {
                stride(from: 1, to: items.count, by: 2).first { items[$0 - 1].text == name }.map { items[$0] }
            }
            if let name = field("library_name"), case .bulk(let code)? = field("library_code") {
                libraries[name.text] = code
            }
        }
        return libraries
    }
}
