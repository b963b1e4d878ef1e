/// The line `user default ...` that redis-server adds to a file it has rewritten. There are no other users here, so it is taken
/// only where it says what is so anyway: this one may do everything, and `requirepass` is its password.
struct DefaultUser {
    /// It has a password, of which the line holds a hash.
    let hasPassword: Bool
    let place: String

    private static let rights: Set<String> = [
        "on", "nopass", "sanitize-payload", "skip-sanitize-payload", "~*", "allkeys", "&*", "allchannels",
        "+@all", "allcommands", "alldbs",
    ]

    /// Nil if the words behind `user` mean anything else.
    init?(_ words: [String], place: String) {
        let rules = Set(words.dropFirst().map { $0.lowercased() })
        let hashes = rules.filter(Self.isHash)
        guard words.first == "default", rules.subtracting(hashes).isSubset(of: Self.rights),
            rules.contains("on"), hashes.isEmpty == rules.contains("nopass"), hashes.count <= 1,
            !rules.isDisjoint(with: ["~*", "allkeys"]), !rules.isDisjoint(with: ["+@all", "allcommands"])
        else { return nil }
        hasPassword = !hashes.isEmpty
        self.place = place
    }

    private static func isHash(_ rule: String) -> Bool {
        rule.first == "#" && rule.utf8.count == 65 && rule.dropFirst().allSatisfy(\.isHexDigit)
    }

    /// Against what the whole configuration says.
    func check(password: String) throws(ConfigError) {
        guard hasPassword == password.isEmpty else { return }
        throw ConfigError(
            place: place,
            text: hasPassword
                ? "user: the password of 'default' is given only as a hash; set it with requirepass"
                : "user: 'default' has no password here, but requirepass gives it one; leave out one of them")
    }
}
