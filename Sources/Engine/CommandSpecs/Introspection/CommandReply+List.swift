import Wire

extension CommandReply {
    /// COMMAND LIST [FILTERBY MODULE name | ACLCAT category | PATTERN pattern]
    static func list(_ arguments: borrowing Arguments, _ renames: CommandRenames, reply: inout ReplyWriter) {
        if arguments.count == 2 {
            list(renames, reply: &reply) { _ in true }
        } else if arguments.count == 5, arguments[2].spells("filterby") {
            let filter = arguments[4]
            if arguments[3].spells("module") {
                list(renames, reply: &reply) { _ in false }
            } else if arguments[3].spells("aclcat") {
                let category = CommandCategories.names.first { filter.spells($0.name) }?.category
                list(renames, reply: &reply) { spec in category.map(spec.categories.contains) ?? false }
            } else if arguments[3].spells("pattern") {
                let pattern = Glob(filter, ignoringCase: true)
                list(renames, reply: &reply) { spec in pattern.matches(spec.name.utf8.span.raw) }
            } else {
                reply.error("ERR syntax error" as StaticString)
            }
        } else {
            reply.error("ERR syntax error" as StaticString)
        }
    }

    /// The names of commands and subcommands that pass.
    private static func list(
        _ renames: CommandRenames, reply: inout ReplyWriter, where isListed: (CommandSpec) -> Bool
    ) {
        let specs = renames.enabledSpecs.flatMap { [$0] + $0.subcommands }.filter(isListed)
        reply.array(specs.count)
        for spec in specs { reply.bulk(spec.name) }
    }
}
