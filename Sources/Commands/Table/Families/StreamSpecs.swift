extension CommandTable {
    @CommandFamily static var streams: [CommandSpec] {
    }
}
