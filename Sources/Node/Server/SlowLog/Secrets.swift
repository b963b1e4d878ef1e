import Commands
import Configuration
import Wire

/// Which arguments of a request nobody may read later: passwords.
struct Secrets: Equatable {
    private var indices: [Int] = []

    init(of command: CommandID, _ arguments: Arguments) {
        switch command {
        case .auth: indices = Array(1..<max(1, arguments.count))
        case .hello: indices = Self.passwords(ofHello: arguments)
        case .acl where arguments.count > 2:
            // A dry run may be one of AUTH.
            let first =
                arguments[1].spells("setuser") ? 2 : arguments[1].spells("dryrun") ? 4 : arguments.count
            indices = Array(first..<max(first, arguments.count))
        case .migrate:
            indices = Array(MigrateRequest(arguments).logins.joined())
        case .config:
            guard arguments.count > 3, Self.spells(arguments[1], "set") else { return }
            for index in stride(from: 3, to: arguments.count, by: 2)
            where Directive.secrets.contains(where: { Self.spells(arguments[index - 1], $0) }) {
                indices.append(index)
            }
        default: return
        }
    }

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

    func contains(_ index: Int) -> Bool { indices.contains(index) }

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
