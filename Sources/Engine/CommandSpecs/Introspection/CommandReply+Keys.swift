import Wire

extension CommandReply {
    /// COMMAND GETKEYS and GETKEYSANDFLAGS: the keys of the command that stands behind them.
    static func keys(
        of arguments: borrowing Arguments, _ renames: CommandRenames, withFlags: Bool,
        reply: inout ReplyWriter
    ) {
        let count = arguments.count - 2
        guard let id = renames.find(arguments[2]) else {
            return reply.error("ERR Invalid command specified" as StaticString)
        }
        var spec = CommandTable.spec(of: id)
        if id.isContainer, count > 1 {
            guard let subcommand = CommandTable.findSubcommand(of: id, arguments[3]) else {
                return reply.error("ERR Invalid command specified" as StaticString)
            }
            spec = CommandTable.spec(of: subcommand)
        }
        guard spec.keySpecs.contains(where: { $0.flags != .notKey }) else {
            return reply.error("ERR The command has no key arguments" as StaticString)
        }
        guard spec.accepts(argumentCount: count) else {
            return reply.error("ERR Invalid number of arguments specified for command" as StaticString)
        }
        let keys = spec.keys(in: arguments, from: 2)
        guard !keys.isEmpty || spec.flags.contains(.noMandatoryKeys) else {
            return reply.error("ERR Invalid arguments specified for command" as StaticString)
        }
        reply.array(keys.count)
        for (index, flags) in keys {
            if withFlags { reply.array(2) }
            reply.bulk(arguments[index])
            if withFlags { reply.names(of: flags, KeyFlags.names) }
        }
    }
}
