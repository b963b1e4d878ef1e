import Commands
import Wire

/// A MIGRATE whose arguments have been checked.
package struct MigrateCommand {
    package struct Failure: Error, Equatable {
        /// The error to reply with.
        package let text: String
    }

    let options: MigrateRequest
    let destination: KeyTransfer.Destination
    let timeoutMillis: Int64

    package init(_ arguments: Arguments) throws(Failure) {
        options = MigrateRequest(arguments)
        if let error = options.error { throw Failure(text: error) }
        guard let port = Decimal.parse(arguments[2]).flatMap({ UInt16(exactly: $0) }),
            let database = Decimal.parse(arguments[4]), let timeout = Decimal.parse(arguments[5])
        else { throw Failure(text: "ERR value is not an integer or out of range") }
        var login: [[UInt8]] = []
        for index in options.logins.last ?? 0..<0 { login.append(arguments[index].copied()) }
        destination = .init(host: arguments[1].text, port: port, database: database, login: login)
        timeoutMillis = timeout > 0 ? min(timeout, 1 << 40) : 1000
    }

    /// Argument indices.
    package var keys: Range<Int> { options.keys }
}
