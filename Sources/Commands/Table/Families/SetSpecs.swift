extension CommandTable {
    @CommandFamily static var sets: [CommandSpec] {
    }
}
