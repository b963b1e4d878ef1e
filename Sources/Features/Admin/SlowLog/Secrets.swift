import CommandSpecs
import Configuration
import Wire

/// Which arguments of a request nobody may read later: passwords.
package struct Secrets: Equatable {
    private var indices: Set<Int> = []
    /// All arguments from this one on are secret.
    private var first = Int.max

    package init(of command: CommandID, _ arguments: Arguments) {
        switch command {
        case .auth: first = 1
        case .hello: indices = Set(Self.passwords(ofHello: arguments))
        case .acl where arguments.count > 2:
            // A dry run may be one of AUTH.
            let namesUser = ["setuser", "getuser", "deluser"].contains { Self.spells(arguments[1], $0) }
            first = namesUser ? 2 : arguments[1].spells("dryrun") ? 4 : .max
        case .command where arguments.count > 3:
            guard arguments[1].spells("getkeys") || arguments[1].spells("getkeysandflags") else { return }
            // A name that is not in the table may be that of a renamed command.
            if CommandTable.find(arguments[2]).map(Self.carriers.contains) ?? true { first = 3 }
        case .migrate:
            indices = Set(MigrateRequest(arguments).logins.joined())
        case .config:
            guard arguments.count > 3, Self.spells(arguments[1], "set") else { return }
            for index in stride(from: 3, to: arguments.count, by: 2)
            where Directive.secrets.contains(where: { Self.spells(arguments[index - 1], $0) }) {
                indices.insert(index)
            }
        default: return
        }
    }

    /// The commands that can have a secret among their arguments.
    private static let carriers: Set<CommandID> = [.auth, .hello, .acl, .command, .migrate, .config]

    /// HELLO version [AUTH name password | SETNAME name] ...: a client may call itself "auth", and log in twice.
    private static func passwords(ofHello arguments: Arguments) -> [Int] {
        var found: [Int] = []
        var index = 1
        while index < arguments.count {
            let isLogin = spells(arguments[index], "auth")
            let values = isLogin ? 2 : spells(arguments[index], "setname") ? 1 : 0
            if isLogin { found += (index + 1)..<max(index + 1, min(index + 3, arguments.count)) }
            index += 1 + values
        }
        return found
    }

    package func contains(_ index: Int) -> Bool { index >= first || indices.contains(index) }

    private static func spells(_ argument: RawSpan, _ word: String) -> Bool {
        guard argument.byteCount == word.utf8.count else { return false }
        for (index, byte) in word.utf8.enumerated() {
            let given = argument.byte(at: index)
            let lower = given &- UInt8(ascii: "A") < 26 ? given | 0x20 : given
            if lower != byte { return false }
        }
        return true
    }
}
