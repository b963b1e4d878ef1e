import CommandSpecs
import Wire

// Some of our commands do more than their name and keys say: a read may take a lease, and LEASE.VOID reaches every key. A shard knows
// no users, so such a request is rewritten to a form that stays within what its user may do.
extension User {
    /// The request that runs in place of one that `check` allows; nil if that runs as it is. So does the result.
    package func narrowed(_ command: CommandID, _ arguments: borrowing Arguments, database: Int) -> [[UInt8]]?
    {
        switch command {
        case .leaseGet:
            guard LeaseRequest.mayTakeLease(arguments), !mayFill(arguments[1], in: database) else {
                return nil
            }
            return Self.words(of: arguments) + [Array("NOLEASE".utf8)]
        case .mcread, .mcalter:
            guard 3...4 ~= arguments.count, arguments[2].spells("mg"), !mayFill(arguments[1], in: database)
            else { return nil }
            // The flag `B` keeps `mg` from winning the right to reload a value.
            let options = arguments.count == 4 ? arguments[3].copied() : []
            if options.reversed().starts(with: "B ".utf8) { return nil }
            return Self.words(of: arguments).prefix(3) + [options + " B".utf8]
        case .leaseVoid:
            let index = CommandCatalog.index(of: command)
            let selectors = definition.selectors.filter {
                $0.commands.allows(index) && $0.databases.allows(database)
            }
            guard !selectors.contains(where: \.hasAllKeys),
                arguments.count == 1 || arguments[1].spells("match")
            else { return nil }
            let words = [arguments[0].copied(), Array("MATCH".utf8)] + selectors.flatMap(\.writablePatterns)
            return words == Self.words(of: arguments) ? nil : words
        default: return nil
        }
    }

    /// Whether a request is neither denied nor narrowed.
    package func allowsUnchanged(_ command: CommandID, _ arguments: borrowing Arguments, database: Int)
        -> Bool
    {
        check(command, arguments, database: database) == nil
            && narrowed(command, arguments, database: database) == nil
    }

    private static func words(of arguments: borrowing Arguments) -> [[UInt8]] {
        var words: [[UInt8]] = []
        for index in 0..<arguments.count { words.append(arguments[index].copied()) }
        return words
    }
}
