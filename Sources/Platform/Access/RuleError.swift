/// Why a user cannot be created or changed.
package struct RuleError: Error, Equatable, Sendable {
    /// The rule at fault; nil if the fault lies elsewhere.
    let rule: [UInt8]?
    let reason: String

    init(_ reason: String, rule: [UInt8]? = nil) {
        self.reason = reason
        self.rule = rule
    }

    static let syntax = RuleError("Syntax error")
    static let unknownCommand = RuleError("Unknown command or category name in ACL")

    /// The error reply to ACL SETUSER.
    package var reply: String {
        rule.map { "ERR Error in ACL SETUSER modifier '\($0.prefix(256).text)': \(reason)" }
            ?? "ERR \(reason)"
    }

    /// For a log. It never repeats a password.
    package var text: String {
        guard let rule else { return reason }
        let isSecret = rule.first.map { "><#!".utf8.contains($0) } ?? false
        return "rule '\(isSecret ? rule.prefix(1).text + "..." : rule.prefix(256).text)': \(reason)"
    }
}

extension Collection<UInt8> {
    var text: String { String(decoding: self, as: UTF8.self) }

    /// With ASCII letters in lower case.
    var folded: [UInt8] { map { $0 &- UInt8(ascii: "A") < 26 ? $0 | 0x20 : $0 } }

    /// Names and patterns are separated by white space in files, so they cannot contain any.
    var isOneWord: Bool { !contains { $0 == 0 || $0.isSpace } }
}

extension UInt8 {
    var isSpace: Bool { self == 32 || (9...13).contains(self) }
}
