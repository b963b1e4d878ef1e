extension CommandTable {
    @CommandFamily static var hyperLogLog: [CommandSpec] {
    }
}
