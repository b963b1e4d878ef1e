extension CommandTable {
    @CommandFamily static var sortedSets: [CommandSpec] {
    }
}
