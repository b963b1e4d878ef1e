import CommandSpecs

/// The commands and subcommands of the command table under one numbering, as rules name them.
package enum CommandCatalog {
    /// Commands first, then subcommands.
    static let specs = CommandTable.specs + CommandTable.subcommandSpecs

    private static let commandCount = CommandTable.specs.count
    private static let indices = Dictionary(specs.enumerated().map { ($1.name, $0) }) { first, _ in first }

    static func index(of command: CommandID) -> Int { Int(command.rawValue) }
    static func index(of subcommand: SubcommandID) -> Int { commandCount + Int(subcommand.rawValue) }

    /// What a rule's lower-case name stands for: a container includes its subcommands. Nil for an unknown name.
    static func indices(named name: String) -> [Int]? {
        guard let found = indices[name] else { return ForeignCommands.contains(name) ? [] : nil }
        return [found] + specs[found].subcommands.compactMap(\.subcommand).map { index(of: $0) }
    }

    /// Nil for an unknown category.
    static func indices(inCategory name: String) -> [Int]? {
        guard let found = CommandCategories.names.first(where: { "\($0.name)" == name }) else {
            return ForeignCommands.categories.contains(name) ? [] : nil
        }
        return specs.indices.filter { specs[$0].categories.contains(found.category) }
    }

    /// ACL CAT
    package static var categoryNames: [String] { CommandCategories.names.map { "\($0.name)" } }

    /// ACL CAT category. Nil for an unknown category.
    package static func commandNames(inCategory name: [UInt8]) -> [String]? {
        indices(inCategory: name.folded.text)?.map { specs[$0].name }
    }
}
