import Commands
import Wire

/// The deadline in a write of a replication stream.
enum StreamDeadline: Equatable {
    case none
    /// In milliseconds since 1970, which is how servers pass nearly all of them on.
    case absolute(place: Int)
    /// In seconds, or relative to when the write ran.
    case other

    init(of command: CommandID, _ arguments: Arguments) {
        switch command {
        case .pexpireat, .hpexpireat: self = .absolute(place: 2)
        case .expire, .pexpire, .expireat, .setex, .psetex, .hexpire, .hpexpire, .hexpireat: self = .other
        case .set: self = Self.find(in: arguments, from: 3)
        case .getex, .increx, .hgetex: self = Self.find(in: arguments, from: 2)
        case .hsetex: self = Self.find(in: arguments, from: 2, wordsPerField: 2)
        case .msetex: self = Self.find(in: arguments, from: 2 + 2 * Self.count(at: 1, of: arguments))
        default: self = .none
        }
    }

    private static func count(at index: Int, of arguments: Arguments) -> Int {
        Int(min(max(0, Decimal.parse(arguments[index]) ?? 0), Int64(arguments.count)))
    }

    /// Goes through the options, and passes over their values.
    private static func find(in arguments: Arguments, from first: Int, wordsPerField: Int = 1)
        -> StreamDeadline
    {
        var index = first
        while index + 1 < arguments.count {
            let word = arguments[index]
            if word.spells("pxat") { return .absolute(place: index + 1) }
            if word.spells("exat") || word.spells("ex") || word.spells("px") { return .other }
            if word.spells("fields") {
                index += 1 + wordsPerField * count(at: index + 1, of: arguments)
            } else if word.spells("ifeq") || word.spells("ifne") || word.spells("ifdeq")
                || word.spells("ifdne")
            {
                index += 1
            }
            index += 1
        }
        return .none
    }
}
