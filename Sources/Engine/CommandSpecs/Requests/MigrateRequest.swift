import Wire

/// The options of `MIGRATE host port key db timeout [COPY] [REPLACE] [AUTH password | AUTH2 user password] [KEYS key ...]`.
package struct MigrateRequest: Sendable {
    package private(set) var keepsKeys = false
    package private(set) var replaces = false
    /// Argument indices of each AUTH or AUTH2 option's values. The last one counts.
    package private(set) var logins: [Range<Int>] = []
    /// Argument indices.
    package private(set) var keys: Range<Int>
    /// The error to reply with. Parsing continues past it, so that every password is found and can be redacted.
    package private(set) var error: String?

    /// - Parameter start: the index of the command's name.
    package init(_ arguments: borrowing Arguments, from start: Int = 0) {
        keys = start + 3..<start + 4
        var index = start + 6
        while index < arguments.count {
            let word = arguments[index]
            index += 1
            let loginCount = word.spells("auth") ? 1 : word.spells("auth2") ? 2 : 0
            if loginCount > 0 {
                logins.append(index..<index + loginCount)
                index += loginCount
            } else if word.spells("copy") {
                keepsKeys = true
            } else if word.spells("replace") {
                replaces = true
            } else if word.spells("keys") {
                keys = index..<arguments.count
                if !arguments[start + 3].isEmpty {
                    error = "ERR With the KEYS option of MIGRATE, the key argument must be the empty string"
                }
                return
            } else {
                error = "ERR syntax error"
            }
        }
        if index > arguments.count { error = "ERR syntax error" }
    }
}
