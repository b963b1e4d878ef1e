/// All users of a node. A value: a change is made to one copy, which is then handed to the cores.
package struct UserTable: Sendable, Equatable {
    package static let usersMax = 65536

    /// Grows with every change, so that a core can tell which of two tables is newer.
    package private(set) var version: UInt64 = 0
    package private(set) var defaultUser: User
    private var others = PartitionedDictionary<[UInt8], User>()
    private var lastID: UInt64 = 0

    /// Only the default user, who needs no password and may do everything.
    package init() { defaultUser = Self.initialDefaultUser }

    private static let initialDefaultUser: User = {
        var definition = UserDefinition(hasAllChannels: true)
        do throws(RuleError) {
            try definition.apply(
                ["on", "nopass", "~*", "+@all"].map { Array($0.utf8) }, hasAllChannels: true)
        } catch {
            preconditionFailure("the default user's rules are valid")
        }
        return User(id: 0, name: User.defaultName, definition)
    }()

    package static func == (left: UserTable, right: UserTable) -> Bool {
        left.all.map(\.words) == right.all.map(\.words)
    }

    package subscript(name: [UInt8]) -> User? { name == User.defaultName ? defaultUser : others[name] }

    /// Sorted by name.
    package var all: [User] {
        (others.values + [defaultUser]).sorted { $0.nameBytes.lexicographicallyPrecedes($1.nameBytes) }
    }

    /// Who a client is before it logs in; nil if it must log in.
    package var anonymousUser: User? {
        defaultUser.isEnabled && defaultUser.needsNoPassword ? defaultUser : nil
    }

    /// What has become of `user`; nil if it was deleted.
    package func current(_ user: User) -> User? {
        self[user.nameBytes].flatMap { $0.id == user.id ? $0 : nil }
    }

    /// Nil for an unknown or disabled user, and for a wrong password.
    package func authenticate(name: [UInt8], password: [UInt8]) -> User? {
        // Hashed first, so that the time taken does not tell whether the user exists.
        let hash = PasswordHash(of: password)
        guard let user = self[name], user.isEnabled else { return nil }
        return user.needsNoPassword || user.definition.passwords.contains(hash) ? user : nil
    }

    /// Who a Memcached client is that logs in with an unknown name although no login is needed: memcached lets it go on. Nil if
    /// the answer would tell a client which users exist, and `ACL USERS` would not.
    package func guest(named name: [UInt8]) -> User? {
        guard self[name] == nil, let user = anonymousUser else { return nil }
        return user.mayRun(.aclUsers) || all.count == 1 ? user : nil
    }

    /// Creates or changes a user. After an error nothing has changed.
    ///
    /// - Parameters:
    ///   - hasAllChannels: whether `acl-pubsub-default` is `allchannels`.
    ///   - isReplacing: the rules apply to a user without permissions, as those in files do.
    package mutating func set(
        _ name: [UInt8], rules: [[UInt8]], hasAllChannels: Bool = false, isReplacing: Bool = false
    ) throws(RuleError) {
        guard name.isOneWord else { throw RuleError("Usernames can't contain spaces or null characters") }
        guard (1...Denial.objectBytesMax).contains(name.count) else {
            throw RuleError("Usernames must have 1 to \(Denial.objectBytesMax) bytes")
        }
        let old = self[name]
        guard old != nil || others.count + 1 < Self.usersMax else {
            throw RuleError("There can be at most \(Self.usersMax) users")
        }
        var definition =
            (isReplacing ? nil : old?.definition) ?? UserDefinition(hasAllChannels: hasAllChannels)
        try definition.apply(rules, hasAllChannels: hasAllChannels)
        store(definition, as: name)
    }

    /// Returns whether the user existed. The default user stays.
    package mutating func remove(_ name: [UInt8]) -> Bool {
        version += 1
        return others.removeValue(forKey: name) != nil
    }

    /// The effect of `requirepass`. An empty password means that none is needed.
    package mutating func setDefaultPassword(_ password: String) {
        var definition = defaultUser.definition
        definition.setOnlyPassword(Array(password.utf8))
        store(definition, as: User.defaultName)
    }

    /// Undoes `setDefaultPassword`.
    package mutating func restoreDefaultPasswords(from earlier: UserTable) {
        var definition = defaultUser.definition
        definition.copyPasswords(of: earlier.defaultUser.definition)
        store(definition, as: User.defaultName)
    }

    /// Takes the users of `loaded`. Those that were here before keep their IDs, and so their connections.
    package mutating func replaceAll(with loaded: UserTable) {
        for user in others.values where loaded[user.nameBytes] == nil {
            others.removeValue(forKey: user.nameBytes)
        }
        for user in loaded.all { store(user.definition, as: user.nameBytes) }
    }

    private mutating func store(_ definition: UserDefinition, as name: [UInt8]) {
        version += 1
        if self[name] == nil { lastID += 1 }
        let user = User(id: self[name]?.id ?? lastID, name: name, definition)
        if user.isDefault { defaultUser = user } else { others.updateValue(user, forKey: user.nameBytes) }
    }
}
