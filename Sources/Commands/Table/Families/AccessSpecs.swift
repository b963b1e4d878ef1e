extension CommandTable {
    @CommandFamily static var access: [CommandSpec] {
    }
}
