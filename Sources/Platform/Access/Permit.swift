import CommandSpecs
import Wire

/// The everyday requests that a selector allows, in a form that is quick to check: it holds no references. A request that it does not
/// cover gets the full check, so it may leave out any command or pattern.
struct Permit: Sendable {
    private struct CommandSet {
        private var words = [8 of UInt64](repeating: 0)

        func contains(_ index: Int) -> Bool { words[index >> 6] >> UInt64(index & 63) & 1 == 1 }

        mutating func insert(_ index: Int) { words[index >> 6] |= 1 << UInt64(index & 63) }
    }

    /// The commands that need permission for nothing but their name and the keys by which they are routed.
    private static let simpleCommands: [Int] = CommandTable.specs.filter { spec in
        let profile = CommandTable.profile(of: spec.id)
        let namesKeys = profile.flags.contains(.movableKeys) || profile.keys.first > 0 || spec.id == .watch
        return spec.keySpecs.count <= (namesKeys ? 2 : 0) && !spec.id.isContainer && !spec.id.invalidatesTags
            && ![.mcflush, .mcstats, .restorePiece, .leaseVoid, .migrate, .sort, .sortRO].contains(spec.id)
            && !channelCommands.contains(spec.id)
    }.map { CommandCatalog.index(of: $0.id) }

    private static let channelCommands: [CommandID] = [
        .publish, .spublish, .subscribe, .ssubscribe, .psubscribe,
    ]

    /// The commands that never need write permission for a key.
    private static let reads: CommandSet = CommandTable.specs.reduce(into: CommandSet()) { reads, spec in
        if spec.keySpecs.allSatisfy({ $0.flags.isDisjoint(with: [.insert, .update, .delete, .variable]) }) {
            reads.insert(CommandCatalog.index(of: spec.id))
        }
    }

    private var commands = CommandSet()
    private let hasAllKeys: Bool
    /// For each key pattern: its length, 1 if it allows writes too, and its text.
    private var patterns = [192 of UInt8](repeating: 0)
    private var patternsEnd = 0

    init(_ selector: Selector) {
        hasAllKeys = selector.hasAllKeys
        guard selector.databases.numbers == nil else { return }
        let channels =
            selector.hasAllChannels ? Self.channelCommands.map { CommandCatalog.index(of: $0) } : []
        for index in Self.simpleCommands + channels where selector.commands.allows(index) {
            commands.insert(index)
        }
        // A pattern with a class would be compiled for each key.
        for (text, access) in selector.keyPatterns
        where access.contains(.read) && patternsEnd + 2 + text.count <= patterns.count
            && !text.contains(UInt8(ascii: "["))
        {
            for byte in [UInt8(text.count), access == .both ? 1 : 0] + text {
                patterns[patternsEnd] = byte
                patternsEnd += 1
            }
        }
    }

    func covers(_ command: CommandID, _ arguments: borrowing Arguments) -> Bool {
        let index = CommandCatalog.index(of: command)
        guard commands.contains(index) else { return false }
        if hasAllKeys { return true }
        guard CommandTable.profile(of: command).accepts(argumentCount: arguments.count) else { return false }
        // WATCH is not routed by its keys.
        for key in 1..<(command == .watch ? arguments.count : 1) where !covers(arguments[key], command: index)
        {
            return false
        }
        for key in command.keyIndices(in: arguments) where !covers(arguments[key], command: index) {
            return false
        }
        return true
    }

    private func covers(_ key: RawSpan, command: Int) -> Bool {
        let bytes = patterns.span.raw
        var end = 0
        while end < patternsEnd {
            let start = end + 2
            end = start + Int(patterns[end])
            guard patterns[start - 1] == 1 || Self.reads.contains(command) else { continue }
            if Glob.matches(pattern: bytes.extracting(start..<end), text: key) { return true }
        }
        return false
    }
}
