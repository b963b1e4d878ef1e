extension CommandTable {
    @CommandFamily static var sorting: [CommandSpec] {
    }
}
