import CommandSpecs
import Service
import Wire

/// A subcommand of DEBUG that needs the node. Test suites use them.
package enum DebugCommand: Sendable {
    case reload
    /// All cores stop together, as if the node hung.
    case sleep(micros: UInt32)
    case setActiveExpire(isOn: Bool)
    case timeTurns(isOn: Bool)
    case inspect(DataInspection)
    case log(String)
    /// See `PointCommand`.
    case point
    case advanceClock(millis: Int64)

    /// Nil if the reply has been written: an error, or that of a subcommand which needs no node.
    /// - Parameter isAllowed: whether `enable-debug-command` admits the client.
    package init?(_ arguments: Arguments, isAllowed: Bool, reply: inout ReplyWriter) {
        guard isAllowed else {
            reply.error(Self.notAllowed)
            return nil
        }
        switch (arguments[1].text.lowercased(), arguments.count) {
        case ("reload", _): self = .reload
        case ("sleep", 3):
            // Redis uses strtod, for which anything but a number is zero.
            let seconds = FloatText.parse(arguments[2]) ?? 0
            self = .sleep(micros: UInt32(min(max(0, seconds * 1_000_000), 4e9)))
        case ("set-active-expire", 3): self = .setActiveExpire(isOn: (Decimal.parse(arguments[2]) ?? 0) != 0)
        case ("time-turns", 3): self = .timeTurns(isOn: (Decimal.parse(arguments[2]) ?? 0) != 0)
        case ("object", 3): self = .inspect(DataInspection(kind: .object, keys: arguments.copies(from: 2)))
        case ("digest", 2): self = .inspect(DataInspection(kind: .digest, keys: []))
        case ("digest-value", _):
            self = .inspect(DataInspection(kind: .digestValues, keys: arguments.copies(from: 2)))
        case ("point", 3...): self = .point
        case ("advance-clock", 3):
            guard let millis = Decimal.parse(arguments[2]), millis >= 0 else {
                reply.error("ERR value is out of range, must be positive" as StaticString)
                return nil
            }
            self = .advanceClock(millis: millis)
        case ("log", 3): self = .log("DEBUG LOG: \(arguments[2].text)")
        default:
            Self.answer(arguments, reply: &reply)
            return nil
        }
    }

    private static func answer(_ arguments: Arguments, reply: inout ReplyWriter) {
        switch (arguments[1].text.lowercased(), arguments.count) {
        case ("help", 2): reply.debugHelp()
        case ("protocol", 3): reply.sample(of: arguments[2].text.lowercased())
        case ("error", 3): reply.error(arguments[2])
        case ("segfault", 2): CrashReport.crash()
        case ("stringmatch-len", 4): matchString(arguments, reply: &reply)
        default:
            reply.error(
                "ERR unknown subcommand or wrong number of arguments for '\(arguments[1].text.prefix(128))'. Try DEBUG HELP."
            )
        }
    }

    /// DEBUG STRINGMATCH-LEN length pattern: 1 if a run of so many letters a matches, else 0. redis-server 7.0 has
    /// lost it; it shows what a pattern costs without a key that long.
    private static func matchString(_ arguments: Arguments, reply: inout ReplyWriter) {
        guard let length = Decimal.parse(arguments[2]), length >= 0, length <= 1 << 24 else {
            return reply.error("ERR value is not an integer or out of range")
        }
        let text = [UInt8](repeating: UInt8(ascii: "a"), count: Int(length))
        reply.integer(Glob.matches(pattern: arguments[3], text: text.span.raw) ? 1 : 0)
    }
}
