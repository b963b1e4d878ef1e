import CacheTables
import Wire

/// The arguments of `LEASE.GET key lease-ms [WAIT ms] [BETA b]`, or of `LEASE.GET key lease-ms REFRESH`.
package struct LeaseRequest {
    package let leaseMillis: Int64
    package private(set) var waitMillis: Int64 = 0
    package private(set) var beta = 1.0

    /// The client cannot use the value that it has seen, so a fresh one counts as stale.
    package private(set) var refreshes = false
    /// False after `NOLEASE`, which a node adds for a user who could not store the value.
    package private(set) var takesLease = true

    /// False for the forms with `PEEK` and `NOLEASE`, and for a command that is too short.
    package static func mayTakeLease(_ arguments: borrowing Arguments) -> Bool {
        guard arguments.count > 3 else { return arguments.count == 3 }
        return !arguments[arguments.count - 1].spells("nolease") && !arguments[3].spells("peek")
    }

    /// Nil if the command is malformed, or has `REFRESH`: neither waits, and no copy answers them.
    package init?(_ arguments: Arguments) {
        guard arguments.count >= 3, let request = try? Self(parsing: arguments), !request.refreshes else {
            return nil
        }
        self = request
    }

    package static func leaseMillis(_ word: RawSpan) throws(CommandError) -> Int64 {
        guard let millis = Decimal.parse(word) else { throw .notInteger }
        guard 1...LeaseTable.millisMax ~= millis else {
            throw .message("ERR lease-ms must be from 1 to 3600000")
        }
        return millis
    }

    package init(parsing arguments: Arguments) throws(CommandError) {
        leaseMillis = try Self.leaseMillis(arguments[2])
        takesLease = arguments.count == 3 || !arguments[arguments.count - 1].spells("nolease")
        let count = arguments.count - (takesLease ? 0 : 1)
        refreshes = count == 4 && arguments[3].spells("refresh")
        if refreshes { return }
        guard count % 2 == 1 else { throw .syntax }
        for index in stride(from: 3, to: count, by: 2) {
            if arguments[index].spells("wait") {
                guard let wait = Decimal.parse(arguments[index + 1]) else { throw .notInteger }
                guard 0...LeaseTable.millisMax ~= wait else {
                    throw .message("ERR WAIT must be from 0 to 3600000")
                }
                waitMillis = wait
            } else if arguments[index].spells("beta") {
                guard let value = FloatText.parse(arguments[index + 1]) else { throw .notFloat }
                guard value >= 0, value.isFinite else {
                    throw .message("ERR BETA must be finite and not negative")
                }
                beta = value
            } else {
                throw .syntax
            }
        }
    }
}
