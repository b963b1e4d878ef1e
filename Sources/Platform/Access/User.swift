import CommandSpecs
import Wire

/// A user and its permissions. Immutable, so any thread may hold one; a change makes a new object.
package final class User: Sendable {
    package static let defaultName = Array("default".utf8)

    /// For the primary's stream, which is applied whatever the replica's users may do.
    package static let unrestricted = UserTable().defaultUser

    /// The same across changes, and different for a user that was deleted and created again.
    package let id: UInt64
    package let nameBytes: [UInt8]
    /// Every check passes.
    package let isUnrestricted: Bool
    package let mayReadAllKeys: Bool
    /// What it may do depends on the selected database.
    package let limitsDatabases: Bool
    let definition: UserDefinition
    let permit: Permit
    /// What it is a copy of.
    private let original: User?

    init(id: UInt64, name: [UInt8], _ definition: UserDefinition) {
        self.id = id
        self.definition = definition
        (nameBytes, original) = (name, nil)
        isUnrestricted = definition.selectors.contains(where: \.isUnrestricted)
        limitsDatabases = definition.selectors.contains { $0.databases.numbers != nil }
        mayReadAllKeys = definition.selectors.contains(where: \.mayReadAllKeys)
        permit = Permit(definition.selectors[0])
    }

    /// The same user with a reference count of its own, so that cores which check requests write to no common cache line.
    package init(copying other: User) {
        (id, nameBytes, definition, permit) = (other.id, other.nameBytes, other.definition, other.permit)
        (isUnrestricted, mayReadAllKeys) = (other.isUnrestricted, other.mayReadAllKeys)
        limitsDatabases = other.limitsDatabases
        original = other.original ?? other
    }

    /// Whether both stand for one user, with no change between them.
    package func isSameVersion(as other: User) -> Bool { (original ?? self) === (other.original ?? other) }

    package var name: String { nameBytes.text }
    package var isDefault: Bool { id == 0 }
    package var isEnabled: Bool { definition.isEnabled }
    package var needsNoPassword: Bool { definition.needsNoPassword }

    /// Whether this is one of its passwords. False with `nopass`.
    package func has(password: [UInt8]) -> Bool { definition.passwords.contains(PasswordHash(of: password)) }

    /// Whether the command is allowed with some keys.
    package func mayRun(_ command: CommandID) -> Bool { mayRun(index: CommandCatalog.index(of: command)) }

    /// Whether the subcommand is allowed with some keys.
    package func mayRun(_ command: SubcommandID) -> Bool { mayRun(index: CommandCatalog.index(of: command)) }

    private func mayRun(index: Int) -> Bool { definition.selectors.contains { $0.commands.allows(index) } }

    /// Whether a key pattern lets the user read this key, and so see its name.
    package func mayRead(key: RawSpan) -> Bool {
        if mayReadAllKeys { return true }
        for selector in definition.selectors where selector.allows(key: key, .read) { return true }
        return false
    }

    /// - Parameter isPattern: `channel` is a pattern of PSUBSCRIBE.
    package func mayAccess(channel: RawSpan, isPattern: Bool = false) -> Bool {
        for selector in definition.selectors where selector.allows(channel: channel, isPattern: isPattern) {
            return true
        }
        return false
    }

    /// `user NAME RULE...`, as in ACL LIST and in files.
    package var words: [[UInt8]] { [Array("user".utf8), nameBytes] + definition.rules }

    /// The line of ACL LIST.
    package var line: [UInt8] { Array(words.joined(separator: " ".utf8)) }

    /// The reply to ACL GETUSER.
    package func write(to reply: inout ReplyWriter) {
        reply.map(3 + Self.fields(of: definition.selectors[0]).count)
        reply.bulk("flags" as StaticString)
        reply.set(definition.flags.count)
        for flag in definition.flags { reply.bulk(flag) }
        reply.bulk("passwords" as StaticString)
        reply.array(definition.passwords.count)
        for password in definition.passwords { reply.bulk(password.digits.text) }
        Self.write(definition.selectors[0], to: &reply)
        reply.bulk("selectors" as StaticString)
        reply.array(definition.selectors.count - 1)
        for selector in definition.selectors.dropFirst() {
            reply.map(Self.fields(of: selector).count)
            Self.write(selector, to: &reply)
        }
    }

    private static func fields(of selector: Selector) -> [(String, [[UInt8]])] {
        let databases = selector.databases.rules
        return [
            ("commands", selector.commands.words), ("keys", selector.keyRules),
            ("channels", selector.channelRules),
        ]
            + (databases.isEmpty ? [] : [("databases", databases)])
    }

    private static func write(_ selector: Selector, to reply: inout ReplyWriter) {
        for (name, rules) in fields(of: selector) {
            let text = Array(rules.joined(separator: " ".utf8))
            reply.bulk(name)
            reply.bulk(text.span.raw)
        }
    }
}
