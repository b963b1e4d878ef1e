extension CommandTable {
    @CommandFamily static var hashes: [CommandSpec] {
    }
}
