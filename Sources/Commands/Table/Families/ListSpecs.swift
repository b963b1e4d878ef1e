extension CommandTable {
    @CommandFamily static var lists: [CommandSpec] {
    }
}
