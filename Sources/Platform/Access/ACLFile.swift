/// The format of `aclfile`: one `user NAME RULE...` per line, without quoting.
package enum ACLFile {
    /// Why a file cannot be used.
    package struct Failure: Error, Equatable {
        package let line: Int
        package let text: String
    }

    /// The users of a file, added to `users`.
    package static func read(
        _ bytes: [UInt8], into users: UserTable, hasAllChannels: Bool
    ) throws(Failure) -> UserTable {
        var users = users
        var seen: Set<[UInt8]> = []
        for (index, line) in bytes.split(separator: 10, omittingEmptySubsequences: false).enumerated() {
            let words = line.split(whereSeparator: \.isSpace).map(Array.init)
            guard let first = words.first, first[0] != UInt8(ascii: "#") else { continue }
            do throws(RuleError) {
                guard first.text == "user", words.count >= 2 else {
                    throw RuleError("a line must begin with 'user' and a name")
                }
                guard seen.insert(words[1]).inserted else {
                    throw RuleError("Duplicate user '\(words[1].text)' found")
                }
                try users.set(
                    words[1], rules: Array(words[2...]), hasAllChannels: hasAllChannels, isReplacing: true)
            } catch {
                throw Failure(line: index + 1, text: error.text)
            }
        }
        return users
    }

    package static func contents(of users: UserTable) -> [UInt8] { users.all.flatMap { $0.line + [10] } }
}
