import Configuration
import Glibc

/// The passwords on this process's command line, for every subcommand.
struct Secrets {
    /// An argument that has a secret in these of its bytes.
    private struct Place {
        let index: Int
        let range: Range<Int>
        /// It follows a password, and may be the rest of one that lacks its quotes.
        var isDoubtful = false
        /// It is a rule of a user. Errors about those leave out passwords by themselves.
        var isRule = false
    }

    static let ofProcess = Secrets(CommandLine.arguments)

    /// The tools' options. A connection string of PostgreSQL may hold a password.
    private static let options = ["--password", "-a", "--from-password", "--postgres", "--standby"]

    private let arguments: [[UInt8]]
    private var places: [Place] = []

    private init(_ words: [String]) {
        arguments = words.map { Array($0.utf8) }
        var takesDirectives = ["node", "doctor"].contains(words.dropFirst().first)
        let namesDirectives = words.dropFirst().first == "cluster" && words.contains("config")
        let hasRules = words.dropFirst().starts(with: ["cluster", "user"])
        // memcached's flags have no secret, and its `-a` is a file mode.
        let flagCount = words.dropFirst().first == "memcached" ? words.firstIndex(of: "--") ?? words.count : 1
        var (awaitsValue, isBehindValue, isRule) = (false, false, false)
        for (index, bytes) in arguments.enumerated().dropFirst(flagCount) {
            // Name and value may stand in one argument.
            let end = bytes.firstIndex { $0 <= 32 || $0 == UInt8(ascii: "=") } ?? bytes.count
            let name = String(decoding: bytes[..<end], as: UTF8.self).lowercased()
            if exchange(&awaitsValue, with: false) {
                places.append(Place(index: index, range: bytes.indices))
                continue
            }
            if name.hasPrefix(takesDirectives ? "--" : "-") { (isBehindValue, isRule) = (false, false) }
            if name == "--" { takesDirectives = true }
            let isSecret =
                Directive.isSecret(name) || Self.options.contains(name) && !isRule
                || namesDirectives && Directive.secrets.contains(name)
            if hasRules, let first = bytes.first, "><#!".utf8.contains(first) {
                places.append(Place(index: index, range: 1..<bytes.count))
            } else if isSecret || takesDirectives && name == "--user" {
                (awaitsValue, isBehindValue, isRule) = (end == bytes.count, true, takesDirectives)
                places.append(Place(index: index, range: min(end + 1, bytes.count)..<bytes.count))
            } else if !takesDirectives, name.hasPrefix("-a") {
                places.append(Place(index: index, range: 2..<bytes.count))
            } else if isRule {
                places.append(Place(index: index, range: bytes.indices, isRule: true))
            } else if let range = Self.userInfo(in: bytes) {
                places.append(Place(index: index, range: range))
            } else if isBehindValue {
                places.append(Place(index: index, range: bytes.indices, isDoubtful: true))
            }
        }
        places.removeAll { $0.range.isEmpty }
    }

    /// What stands between the scheme and the host of a URL.
    private static func userInfo(in bytes: [UInt8]) -> Range<Int>? {
        guard let end = bytes.lastIndex(of: UInt8(ascii: "@")),
            let colon = (0..<end).first(where: { bytes[$0..<end].starts(with: "://".utf8) })
        else { return nil }
        return (colon + 3)..<end
    }

    /// Overwrites them where everybody who may list processes could read them.
    func hide() {
        for place in places where !place.isDoubtful {
            // Unsafe: the process's own argument vector. Only bytes that `arguments` has copied from it are changed.
            guard let argument = unsafe CommandLine.unsafeArgv[place.index] else { continue }
            let end = min(place.range.upperBound, unsafe strlen(argument))
            guard end > place.range.lowerBound else { continue }
            unsafe memset(
                argument + place.range.lowerBound, Int32(UInt8(ascii: "*")), end - place.range.lowerBound)
        }
    }

    /// An error message without the secrets of the arguments that it quotes, and of the URLs that it names.
    func removed(from message: String) -> String {
        let (quote, stars) = (Array("'".utf8), Array("***".utf8))
        var text = Array(message.utf8)
        for place in places where !place.isRule {
            let bytes = arguments[place.index]
            let (head, secret, tail) = (
                Array(bytes[..<place.range.lowerBound]), Array(bytes[place.range]),
                Array(bytes[place.range.upperBound...])
            )
            let frames = tail.isEmpty ? [(quote + head, quote), (quote, quote)] : [(Array("//".utf8), tail)]
            for (before, after) in frames {
                Self.replace(before + secret + after, by: before + stars + after, in: &text)
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    private static func replace(_ old: [UInt8], by new: [UInt8], in text: inout [UInt8]) {
        var index = 0
        while index < text.count {
            guard text[index...].starts(with: old) else {
                index += 1
                continue
            }
            text.replaceSubrange(index..<index + old.count, with: new)
            index += new.count
        }
    }
}
