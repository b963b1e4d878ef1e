import Access
import Commands
import Configuration
import Logging
import Synchronization
import Wire

// The ACL command.
extension CoreState {
    private static let noFile =
        "ERR This node is not configured to use an ACL file. Set aclfile, or keep users in the configuration "
        + "file with CONFIG REWRITE."

    mutating func performACL(_ index: Int, _ command: SubcommandID, _ call: borrowing Call) -> Progress {
        var words: [[UInt8]] = []
        if command != .aclDryRun {
            for place in 2..<call.arguments.count { words.append(call.arguments[place].copied()) }
        }
        if words.count > 1, [.aclCat, .aclGenPass, .aclLog].contains(command) {
            connections[index].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: call.arguments[1],
                "'. Try ACL HELP.")
            return .goOn
        }
        let users = tuning.access.users
        switch command {
        case .aclSetUser: return setUser(index, words)
        case .aclDelUser: return deleteUsers(index, words)
        case .aclLoad: return loadUsers(index)
        case .aclSave: saveUsers(index)
        case .aclDryRun: dryRun(index, call.arguments)
        case .aclCat: listCategory(index, words.first)
        case .aclGenPass: generatePassword(index, bits: words.first ?? Array("256".utf8))
        case .aclLog: showAccessLog(index, option: words.first ?? Array("10".utf8))
        case .aclList: reply(index, list: users.all.map(\.line))
        case .aclUsers: reply(index, list: users.all.map(\.nameBytes))
        case .aclWhoAmI:
            let name = user(of: index).nameBytes
            connections[index].reply.bulk(name.span.raw)
        case .aclGetUser:
            if let user = users[words[0]] {
                user.write(to: &connections[index].reply)
            } else {
                connections[index].reply.null()
            }
        default: preconditionFailure("a subcommand has no code: \(command)")
        }
        return .goOn
    }

    private mutating func reply(_ index: Int, list: [[UInt8]]) {
        connections[index].reply.array(list.count)
        for item in list { connections[index].reply.bulk(item.span.raw) }
    }

    // MARK: Changing users

    /// ACL SETUSER name [rule ...]
    private mutating func setUser(_ index: Int, _ words: [[UInt8]]) -> Progress {
        do throws(RuleError) {
            try node.configuration.withLock { store throws(RuleError) in
                let hasAllChannels = store.grantsAllChannels
                try store.users.set(words[0], rules: Array(words[1...]), hasAllChannels: hasAllChannels)
            }
        } catch {
            connections[index].reply.error(error.reply)
            return .goOn
        }
        logger.notice("ACL SETUSER changed \(Self.quoted(words[0]))")
        return publishUsers(index) { $0.ok() }
    }

    /// ACL DELUSER name [name ...]
    private mutating func deleteUsers(_ index: Int, _ names: [[UInt8]]) -> Progress {
        guard !names.contains(User.defaultName) else {
            connections[index].reply.error("ERR The 'default' user cannot be removed")
            return .goOn
        }
        let deleted = node.configuration.withLock { store in names.filter { store.users.remove($0) } }
        for name in deleted { logger.notice("ACL DELUSER deleted \(Self.quoted(name))") }
        return publishUsers(index) { $0.integer(deleted.count) }
    }

    /// ACL LOAD
    private mutating func loadUsers(_ index: Int) -> Progress {
        let store = node.configuration.withLock { $0 }
        guard let path = store.aclPath else {
            connections[index].reply.error(Self.noFile)
            return .goOn
        }
        do throws(ConfigError) {
            let loaded = try store.readACLFile(path)
            node.configuration.withLock { $0.users.replaceAll(with: loaded) }
        } catch {
            connections[index].reply.error("ERR \(error). The users have not been changed.")
            return .goOn
        }
        logger.notice("ACL LOAD read \(path)")
        return publishUsers(index) { $0.ok() }
    }

    /// ACL SAVE
    private mutating func saveUsers(_ index: Int) {
        guard let path = node.configuration.withLock({ $0.aclPath }) else {
            return connections[index].reply.error(Self.noFile)
        }
        let access = node.access
        let result = node.aclFileLock.withLock { _ in
            ConfigFiles.system.replace(path, ACLFile.contents(of: access.users))
        }
        switch result {
        case .success: connections[index].reply.ok()
        case .failure(let refusal):
            logger.warning("ACL SAVE could not write \(path): \(refusal.text)")
            connections[index].reply.error("ERR There was an error trying to save the ACLs: \(refusal.text)")
        }
    }

    /// Answers once every core has the change. A core takes the node's latest users, so concurrent changes converge.
    private mutating func publishUsers(
        _ index: Int, answer: @escaping @Sendable (inout ReplyWriter) -> Void
    ) -> Progress {
        adoptUsers(asker: connections[index].socket)
        return askAllCores(slot: index) {
            $0.adoptUsers()
        } finish: { _, _, reply in
            answer(&reply)
        }
    }

    private static func quoted(_ name: [UInt8]) -> String {
        String(decoding: name, as: UTF8.self).debugDescription
    }

    // MARK: Questions

    /// ACL DRYRUN name command [argument ...]
    private mutating func dryRun(_ index: Int, _ arguments: Arguments) {
        guard let user = tuning.access.users[arguments[2].copied()] else {
            return connections[index].reply.error("ERR User '", quoting: arguments[2], "' not found")
        }
        let request = Arguments(bytes: arguments.bytes, ranges: arguments.ranges.extracting(droppingFirst: 3))
        var spec = node.renames.find(request[0]).map { CommandTable.spec(of: $0) }
        if let id = spec?.id, id.isContainer, request.count > 1 {
            spec = CommandTable.findSubcommand(of: id, request[1]).map { CommandTable.spec(of: $0) }
        }
        guard let spec else {
            return connections[index].reply.error("ERR Command '", quoting: request[0], "' not found")
        }
        guard spec.accepts(argumentCount: request.count) else {
            return CommandTable.wrongArgumentCount(spec, reply: &connections[index].reply)
        }
        guard let explanation = user.check(spec.id, request)?.explanation else {
            return connections[index].reply.ok()
        }
        connections[index].reply.bulk(explanation.span.raw)
    }

    /// ACL CAT [category]
    private mutating func listCategory(_ index: Int, _ category: [UInt8]?) {
        guard let category else {
            return reply(index, list: CommandCatalog.categoryNames.map { Array($0.utf8) })
        }
        guard let names = CommandCatalog.commandNames(inCategory: category) else {
            return connections[index].reply.error("ERR Unknown category '", quoting: category.span.raw, "'")
        }
        reply(index, list: names.map { Array($0.utf8) })
    }

    /// ACL GENPASS [bits]
    private mutating func generatePassword(_ index: Int, bits text: [UInt8]) {
        guard let bits = Decimal.parse(text.span.raw) else {
            return connections[index].reply.error("ERR value is not an integer or out of range")
        }
        guard (1...4096).contains(bits) else {
            return connections[index].reply.error(
                "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096"
            )
        }
        let password = PasswordHash.randomPassword(bits: Int(bits))
        connections[index].reply.bulk(password.span.raw)
    }

    /// ACL LOG [count | RESET]
    private mutating func showAccessLog(_ index: Int, option: [UInt8]) {
        if option.span.raw.spells("reset") {
            node.accessLog.withLock { $0.removeAll() }
            return connections[index].reply.ok()
        }
        guard let count = Decimal.parse(option.span.raw) else {
            return connections[index].reply.error("ERR value is not an integer or out of range")
        }
        let log = node.accessLog.withLock { $0 }
        log.write(count: Int(count), nowMillis: now.rawValue, to: &connections[index].reply)
    }
}
