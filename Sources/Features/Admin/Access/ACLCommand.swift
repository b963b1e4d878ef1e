import Access
import CommandSpecs
import Configuration
import Keyspace
import Logging
import Synchronization
import Wire

/// The ACL command, with what it reads of the client's core.
package struct ACLCommand {
    /// What is left to do.
    package enum Outcome: Equatable {
        case answered
        /// The node's users have changed. The reply is due when every core has them.
        case changed(Confirmation)
        case needsFile(FileCommand)
    }

    package enum Confirmation: Equatable, Sendable {
        case ok
        case deleted(count: Int)

        package func write(to reply: inout ReplyWriter) {
            if case .deleted(let count) = self { reply.integer(count) } else { reply.ok() }
        }
    }

    private static let noFile =
        "ERR This node is not configured to use an ACL file. Set aclfile, or keep users in the configuration "
        + "file with CONFIG REWRITE."

    private let shared: SharedAdministration
    private let users: UserTable
    private let caller: User
    private let database: Int
    private let renames: CommandRenames
    private let logger: Logger

    /// - Parameter users: the core's copy.
    package init(
        shared: SharedAdministration, users: UserTable, caller: User, database: Int = 0,
        renames: CommandRenames, logger: Logger
    ) {
        self.database = database
        (self.shared, self.users, self.caller, self.renames, self.logger) = (
            shared, users, caller, renames, logger
        )
    }

    package func perform(
        _ command: SubcommandID, _ arguments: Arguments, at now: UnixMillis, reply: inout ReplyWriter
    ) -> Outcome {
        let words = command == .aclDryRun ? [] : arguments.copies(from: 2)
        if words.count > 1, [.aclCat, .aclGenPass, .aclLog].contains(command) {
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: arguments[1],
                "'. Try ACL HELP.")
            return .answered
        }
        switch command {
        case .aclSetUser: return setUser(words, &reply)
        case .aclDelUser: return deleteUsers(words, &reply)
        case .aclLoad, .aclSave:
            if let path = shared.aclPath {
                return .needsFile(command == .aclLoad ? .loadUsers(path: path) : .saveUsers(path: path))
            }
            reply.error(Self.noFile)
        case .aclDryRun: dryRun(arguments, &reply)
        case .aclCat: listCategory(words.first, &reply)
        case .aclGenPass: generatePassword(bits: words.first ?? Array("256".utf8), &reply)
        case .aclLog: showLog(option: words.first ?? Array("10".utf8), at: now, &reply)
        case .aclList: write(users.all.map(\.line), &reply)
        case .aclUsers: write(users.all.map(\.nameBytes), &reply)
        case .aclWhoAmI:
            let name = caller.nameBytes
            reply.bulk(name.span.raw)
        case .aclGetUser: if let user = users[words[0]] { user.write(to: &reply) } else { reply.null() }
        default: preconditionFailure("a subcommand has no code: \(command)")
        }
        return .answered
    }

    private func write(_ list: [[UInt8]], _ reply: inout ReplyWriter) {
        reply.array(list.count)
        for item in list { reply.bulk(item.span.raw) }
    }

    // MARK: Changing users

    /// ACL SETUSER name [rule ...]
    private func setUser(_ words: [[UInt8]], _ reply: inout ReplyWriter) -> Outcome {
        do throws(RuleError) {
            try shared.settings.withLock { store throws(RuleError) in
                let hasAllChannels = store.grantsAllChannels
                try store.users.set(words[0], rules: Array(words[1...]), hasAllChannels: hasAllChannels)
            }
        } catch {
            reply.error(error.reply)
            return .answered
        }
        logger.notice("ACL SETUSER changed \(Self.quoted(words[0]))")
        return .changed(.ok)
    }

    /// ACL DELUSER name [name ...]
    private func deleteUsers(_ names: [[UInt8]], _ reply: inout ReplyWriter) -> Outcome {
        guard !names.contains(User.defaultName) else {
            reply.error("ERR The 'default' user cannot be removed")
            return .answered
        }
        let deleted = shared.settings.withLock { store in names.filter { store.users.remove($0) } }
        for name in deleted { logger.notice("ACL DELUSER deleted \(Self.quoted(name))") }
        return .changed(.deleted(count: deleted.count))
    }

    private static func quoted(_ name: [UInt8]) -> String {
        String(decoding: name, as: UTF8.self).debugDescription
    }

    // MARK: Questions

    /// ACL DRYRUN name command [argument ...]
    private func dryRun(_ arguments: Arguments, _ reply: inout ReplyWriter) {
        guard let user = users[arguments[2].copied()] else {
            return reply.error("ERR User '", quoting: arguments[2], "' not found")
        }
        let request = Arguments(bytes: arguments.bytes, ranges: arguments.ranges.extracting(droppingFirst: 3))
        var spec = renames.find(request[0]).map { CommandTable.spec(of: $0) }
        if let id = spec?.id, id.isContainer, request.count > 1 {
            spec = CommandTable.findSubcommand(of: id, request[1]).map { CommandTable.spec(of: $0) }
        }
        guard let spec else {
            return reply.error("ERR Command '", quoting: request[0], "' not found")
        }
        guard spec.accepts(argumentCount: request.count) else {
            return CommandTable.wrongArgumentCount(spec, reply: &reply)
        }
        guard let explanation = user.check(spec.id, request, database: database)?.explanation else {
            return reply.ok()
        }
        reply.bulk(explanation.span.raw)
    }

    /// ACL CAT [category]
    private func listCategory(_ category: [UInt8]?, _ reply: inout ReplyWriter) {
        guard let category else {
            return write(CommandCatalog.categoryNames.map { Array($0.utf8) }, &reply)
        }
        guard let names = CommandCatalog.commandNames(inCategory: category) else {
            return reply.error("ERR Unknown category '", quoting: category.span.raw, "'")
        }
        write(names.map { Array($0.utf8) }, &reply)
    }

    /// ACL GENPASS [bits]
    private func generatePassword(bits text: [UInt8], _ reply: inout ReplyWriter) {
        guard let bits = Decimal.parse(text.span.raw) else {
            return reply.error("ERR value is not an integer or out of range")
        }
        guard (1...4096).contains(bits) else {
            return reply.error(
                "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096"
            )
        }
        let password = PasswordHash.randomPassword(bits: Int(bits))
        reply.bulk(password.span.raw)
    }

    /// ACL LOG [count | RESET]
    private func showLog(option: [UInt8], at now: UnixMillis, _ reply: inout ReplyWriter) {
        if option.span.raw.spells("reset") {
            shared.accessLog.withLock { $0.removeAll() }
            return reply.ok()
        }
        guard let count = Decimal.parse(option.span.raw) else {
            return reply.error("ERR value is not an integer or out of range")
        }
        let log = shared.accessLog.withLock { $0 }
        log.write(count: Int(count), nowMillis: now.rawValue, to: &reply)
    }
}
