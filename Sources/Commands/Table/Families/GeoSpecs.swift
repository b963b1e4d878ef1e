extension CommandTable {
    @CommandFamily static var geo: [CommandSpec] {
    }
}
