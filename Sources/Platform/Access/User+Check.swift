import CommandSpecs
import Wire

extension User {
    /// Why the user may not make this request; nil if one selector allows the command with all its keys and channels.
    ///
    /// A request with an unknown subcommand or the wrong number of arguments gets nil: it fails without running.
    /// - Parameter database: the one that the client has selected.
    package func check(_ command: CommandID, _ arguments: borrowing Arguments, database: Int = 0) -> Denial? {
        if isUnrestricted || permit.covers(command, arguments) { return nil }
        return checkSelectors(command, arguments, database: database)
    }

    @inline(never)
    func checkSelectors(_ command: CommandID, _ arguments: borrowing Arguments, database: Int) -> Denial? {
        var index = CommandCatalog.index(of: command)
        if command.isContainer, arguments.count > 1 {
            guard let subcommand = CommandTable.findSubcommand(of: command, arguments[1]) else { return nil }
            index = CommandCatalog.index(of: subcommand)
        }
        guard CommandCatalog.specs[index].accepts(argumentCount: arguments.count) else { return nil }
        var best: Denial?
        for selector in definition.selectors {
            guard let denial = selector.check(command, index, arguments, database) else { return nil }
            if best.map(denial.isMoreSpecific) ?? true { best = denial }
        }
        return best
    }

    /// Whether some command lets the user store a string under this key.
    package func mayFill(_ key: RawSpan, in database: Int) -> Bool {
        for selector in definition.selectors
        where selector.databases.allows(database) && selector.allows(key: key, .write) {
            if Self.fillingCommands.contains(where: { selector.commands.allows($0) }) { return true }
        }
        return false
    }

    /// Whether the user may read this key of this database, with any command.
    package func mayRead(key: RawSpan, in database: Int) -> Bool {
        for selector in definition.selectors where selector.databases.numbers?.contains(database) ?? true {
            if selector.allows(key: key, .read) { return true }
        }
        return false
    }

    /// Whether the user may GET this key.
    package func mayGet(_ key: RawSpan, in database: Int) -> Bool {
        for selector in definition.selectors where selector.commands.allows(CommandCatalog.index(of: .get)) {
            let allowsDatabase = selector.databases.numbers?.contains(database) ?? true
            if allowsDatabase, selector.allows(key: key, .read) { return true }
        }
        return false
    }

    private static let fillingCommands = [
        CommandID.set, .setex, .psetex, .setnx, .getset, .mset, .msetnx, .tagSet, .leaseSet, .mcstore,
    ].map { CommandCatalog.index(of: $0) }
}

extension Selector {
    fileprivate func check(
        _ command: CommandID, _ index: Int, _ arguments: borrowing Arguments, _ database: Int
    ) -> Denial? {
        guard commands.allows(index, arguments) || CommandCatalog.specs[index].flags.contains(.noAuth) else {
            return Denial(reason: .command, object: Array(CommandCatalog.specs[index].name.utf8))
        }
        if let counterpart = Self.counterpart(of: command, arguments), !commands.allows(counterpart) {
            return Denial(reason: .command, object: Array(CommandCatalog.specs[counterpart].name.utf8))
        }
        if CommandCatalog.specs[index].subcommand == .commandlogGet, commands.withholdsSlowLog {
            return Denial(reason: .command, object: Array(CommandCatalog.specs[index].name.utf8))
        }
        if databases.numbers != nil,
            let denial = databases.check(CommandCatalog.specs[index], arguments, selected: database)
        {
            return denial
        }
        if command == .leaseVoid, !hasAllKeys, writablePatterns.isEmpty {
            return Denial(reason: .command, object: Array(CommandCatalog.specs[index].name.utf8))
        }
        if !hasAllKeys, let denial = checkKeys(index, arguments) { return denial }
        if !hasAllKeys, let denial = checkTags(command, arguments) { return denial }
        if !hasAllChannels, let denial = checkChannels(command, arguments) { return denial }
        return command == .sort || command == .sortRO ? checkSortPatterns(arguments) : nil
    }

    /// The command of Redis whose work one of ours does. Rules that were written for Redis know only that one, so it must be allowed too.
    private static func counterpart(of command: CommandID, _ arguments: borrowing Arguments) -> Int? {
        switch command {
        case .mcflush: CommandCatalog.index(of: CommandID.flushdb)
        case .restorePiece: CommandCatalog.index(of: CommandID.restore)
        case .mcstats where arguments.count > 1 && arguments[1].spells("reset"):
            CommandCatalog.index(of: SubcommandID.configResetStat)
        default: nil
        }
    }

    private func checkKeys(_ index: Int, _ arguments: borrowing Arguments) -> Denial? {
        for key in CommandCatalog.specs[index].keys(in: arguments) where !key.flags.contains(.notKey) {
            var access: KeyAccess = key.flags.contains(.access) ? .read : []
            if !key.flags.isDisjoint(with: [.insert, .update, .delete]) { access.insert(.write) }
            if !allows(key: arguments[key.index], access) { return Denial(.key, at: key.index, arguments) }
        }
        return nil
    }

    /// Invalidating a tag needs write permission for a key of the tag's name.
    private func checkTags(_ command: CommandID, _ arguments: borrowing Arguments) -> Denial? {
        guard let request = TagRequest(command, arguments) else { return nil }
        for index in request.names {
            let isAllowed =
                request.isByPrefix
                ? allowsWriting(prefix: arguments[index]) : allows(key: arguments[index], .write)
            if !isAllowed { return Denial(.key, at: index, arguments) }
        }
        return nil
    }

    private func checkChannels(_ command: CommandID, _ arguments: borrowing Arguments) -> Denial? {
        let end =
            switch command {
            case .publish, .spublish: 2
            case .subscribe, .ssubscribe, .psubscribe: arguments.count
            default: 1
            }
        for index in 1..<end where !allows(channel: arguments[index], isPattern: command == .psubscribe) {
            return Denial(.channel, at: index, arguments)
        }
        return nil
    }

    /// BY and GET read keys whose names depend on the data, so they need read access to every key.
    private func checkSortPatterns(_ arguments: borrowing Arguments) -> Denial? {
        if mayReadAllKeys { return nil }
        var index = 2
        while index + 1 < arguments.count {
            let option = arguments[index]
            let isWeighted = option.spells("by") && arguments[index + 1].copied().contains(UInt8(ascii: "*"))
            if isWeighted || option.spells("get") {
                var denial = Denial(.key, at: index + 1, arguments)
                denial.sortOption = isWeighted ? "BY" : "GET"
                return denial
            }
            index += option.spells("by") || option.spells("store") ? 2 : 1
        }
        return nil
    }
}

extension Denial {
    /// Longer keys and channels are cut in errors and in the ACL log.
    static let objectBytesMax = 1024

    fileprivate init(_ reason: Reason, at index: Int, _ arguments: borrowing Arguments) {
        self.init(
            reason: reason, object: arguments[index].extracting(first: Self.objectBytesMax).copied(),
            index: index)
    }
}
