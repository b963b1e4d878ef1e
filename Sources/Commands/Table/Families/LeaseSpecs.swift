extension CommandTable {
    @CommandFamily static var leases: [CommandSpec] {
    }
}
