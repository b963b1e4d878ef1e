import Wire

/// The effect of `rename-command`: the names by which clients call commands. Fixed once the node has started.
package struct CommandRenames: Sendable {
    /// Why a command cannot be renamed.
    package enum Failure: Error {
        case unknownCommand, nameTaken
    }

    /// Commands that clients cannot call by their original name.
    package private(set) var hidden: Set<CommandID> = []
    /// Whether one of the commands is hidden that Memcached requests on keys become.
    package private(set) var hidesItemCommands = false
    /// New names, in lower case.
    private var aliases: [[UInt8]: CommandID] = [:]
    private var aliasLengthMax = 0
    private var hasRenamedCommandLog = false

    /// No command is renamed.
    package init() {}

    /// Gives the command that is now called `old` another name; an empty one disables it.
    package mutating func rename(_ old: String, to new: String) throws(Failure) {
        let (oldName, newName) = (Self.lowercased(Array(old.utf8)), Self.lowercased(Array(new.utf8)))
        // That name may be hidden only by way of SLOWLOG.
        let isImplied = oldName.span.raw.spells("commandlog") && !hasRenamedCommandLog
        guard let command = isImplied ? .commandlog : find(oldName.span.raw) else {
            guard ForeignCommands.contains(old.lowercased()) else { throw .unknownCommand }
            return
        }
        guard newName == oldName || find(newName.span.raw) == nil else { throw .nameTaken }
        hidden.insert(command)
        // A file of Redis's does not know the command that shows the same.
        if command == .commandlog { hasRenamedCommandLog = true }
        if command == .slowlog { hidden.insert(.commandlog) }
        if [.mcread, .mcalter, .mcstore].contains(command) { hidesItemCommands = true }
        aliases[oldName] = nil
        if !newName.isEmpty { aliases[newName] = command }
        aliasLengthMax = max(aliasLengthMax, newName.count)
    }

    /// The command that a client calls by this name, in any letter case.
    package func find(_ name: RawSpan) -> CommandID? {
        if let command = CommandTable.find(name), !hidden.contains(command) { return command }
        return name.byteCount <= aliasLengthMax ? aliases[Self.lowercased(name.copied())] : nil
    }

    /// The commands that clients can call by some name.
    var enabledSpecs: [CommandSpec] {
        CommandTable.specs.filter { !hidden.contains($0.id) || aliases.values.contains($0.id) }
    }

    private static func lowercased(_ name: [UInt8]) -> [UInt8] {
        name.map { $0 &- UInt8(ascii: "A") < 26 ? $0 | 0x20 : $0 }
    }
}
