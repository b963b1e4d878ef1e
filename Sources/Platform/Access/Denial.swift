/// Why a user may not do something.
package struct Denial: Sendable, Equatable {
    /// The raw value is the `reason` of ACL LOG.
    package enum Reason: String, Sendable, CaseIterable {
        case auth, command, key, channel, database
        case certificate = "tls-cert"
    }

    package let reason: Reason
    /// The command's name, the key or the channel.
    package let object: [UInt8]
    /// The index of the argument that was denied.
    var index = 0
    /// `BY` or `GET`, if that option of SORT was denied.
    var sortOption: String?

    /// A wrong password, or a user that is unknown or disabled.
    package static let failedLogin = Denial(reason: .auth, object: Array("auth".utf8))

    /// A client's certificate names no enabled user. It is only logged.
    package static let unknownCertificate = Denial(reason: .certificate, object: [])

    /// The error reply to a client.
    package var error: String {
        if let sortError { return sortError }
        return switch reason {
        case .auth, .certificate: "WRONGPASS invalid username-password pair or user is disabled."
        case .command: "NOPERM this user has no permissions to run the '\(object.text)' command"
        case .database: "NOPERM No permissions to access database"
        case .key, .channel:
            "NOPERM this user has no permissions to access one of the \(reason.rawValue)s used as arguments"
        }
    }

    /// The error reply to a queued command that was allowed when it was queued.
    package var transactionError: String {
        let cause =
            switch reason {
            case .auth, .certificate, .command: "no permission to execute the command or subcommand"
            case .database: "no permission to access the database"
            case .key: "no permission to touch the specified keys"
            case .channel: "no permission to access one of the channels used as arguments"
            }
        return
            "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. "
            + "This command is no longer allowed for the following reason: \(cause)"
    }

    /// The error of `redis.call`.
    package var scriptError: String {
        if let sortError { return sortError }
        let action =
            switch reason {
            case .auth, .certificate, .command: "run this command or subcommand"
            case .database: "access the database"
            case .key: "access at least one of the keys mentioned in the command arguments"
            case .channel: "publish to the channel mentioned in the command"
            }
        return "ERR The user executing the script can't \(action)"
    }

    /// The reply of ACL DRYRUN.
    package var explanation: [UInt8] {
        let verb = reason == .command ? "run" : "access"
        return Array("This user has no permissions to \(verb) the '".utf8) + object
            + "' \(reason.rawValue)".utf8
    }

    private var sortError: String? {
        sortOption.map { "ERR \($0) option of SORT denied due to insufficient ACL permissions." }
    }

    /// When no selector allows a command, the one that got furthest gives the reason.
    func isMoreSpecific(than other: Denial) -> Bool { (rank, index) > (other.rank, other.index) }

    private var rank: Int { sortOption != nil ? 3 : reason == .channel ? 2 : reason == .key ? 1 : 0 }
}
