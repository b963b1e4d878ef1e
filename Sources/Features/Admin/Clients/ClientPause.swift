import Keyspace
import Wire

/// CLIENT PAUSE milliseconds [WRITE | ALL]
package struct ClientPause: Equatable, Sendable {
    package let until: UnixMillis
    package let holdsOnlyWrites: Bool

    package init?(_ arguments: Arguments, at now: UnixMillis, reply: inout ReplyWriter) {
        guard arguments.count <= 4 else {
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: arguments[1],
                "'. Try CLIENT HELP.")
            return nil
        }
        holdsOnlyWrites = arguments.count == 4 && arguments[3].spells("write")
        if arguments.count == 4, !holdsOnlyWrites, !arguments[3].spells("all") {
            reply.error("ERR CLIENT PAUSE mode must be WRITE or ALL")
            return nil
        }
        guard let millis = Decimal.parse(arguments[2]) else {
            reply.error("ERR timeout is not an integer or out of range")
            return nil
        }
        guard millis >= 0 else {
            reply.error("ERR timeout is negative")
            return nil
        }
        let (end, overflows) = now.rawValue.addingReportingOverflow(millis)
        until = UnixMillis(rawValue: overflows ? .max : end)
    }
}
