import Access

/// What the access directives and the ACL commands have said.
package struct AccessSettings: Sendable, Equatable {
    package var users: UserTable
    package var logEntriesMax: Int

    package init(_ store: SettingsStore = SettingsStore()) {
        users = store.users
        logEntriesMax = store.integer("acllog-max-len")
    }
}

extension SettingsStore {
    /// Whether `acl-pubsub-default` is `allchannels`.
    package var grantsAllChannels: Bool { self["acl-pubsub-default"] == "allchannels" }

    /// `requirepass` is set, but the default user does not have that password.
    var hasStaleRequirepass: Bool {
        let password = self["requirepass"]
        return !password.isEmpty && !users.defaultUser.has(password: Array(password.utf8))
    }

    /// The command line has another `requirepass`, which beats the file's. Only a `user` line can keep it from coming back.
    var isPasswordOverriddenAtStart: Bool {
        guard let given = origin?.line.options.last(where: { $0.name.lowercased() == "requirepass" }) else {
            return false
        }
        return given.values != [self["requirepass"]] && !users.defaultUser.needsNoPassword
    }

    /// The users that there are if no line says otherwise.
    var impliedUsers: UserTable {
        var implied = UserTable()
        if !self["requirepass"].isEmpty { implied.setDefaultPassword(self["requirepass"]) }
        return implied
    }

    /// The users that the ACL file at `path` defines.
    package func readACLFile(_ path: String, files: ConfigFiles = .system) throws(ConfigError) -> UserTable {
        let bytes: [UInt8]
        switch files.read(path) {
        case .success(let read): bytes = read
        case .failure(let refusal):
            throw ConfigError(
                place: path, text: "can't open the ACL file: \(refusal.text)",
                isAboutStream: refusal == .stream)
        }
        let loaded: UserTable
        do throws(ACLFile.Failure) {
            loaded = try ACLFile.read(bytes, into: impliedUsers, hasAllChannels: grantsAllChannels)
        } catch {
            throw ConfigError(place: "\(path):\(error.line)", text: error.text)
        }
        try refuseOpenDefaultUser(in: loaded, place: path)
        return loaded
    }

    /// Redis ignores `requirepass` here and lets everybody in, which is rarely what was meant.
    func refuseOpenDefaultUser(in users: UserTable, place: String) throws(ConfigError) {
        guard users.anonymousUser != nil, !self["requirepass"].isEmpty else { return }
        throw ConfigError(
            place: place,
            text: "user: 'default' has no password here, but requirepass gives it one; leave out one of them")
    }
}
