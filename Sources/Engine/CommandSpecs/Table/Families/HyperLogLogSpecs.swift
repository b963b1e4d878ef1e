extension CommandTable {
    /// Approximate counts of distinct elements, kept in strings.
    @_optimize(none) @CommandFamily static var hyperLogLog: [CommandSpec] {
        CommandSpec(
            .pfadd, "pfadd", -2, [.write, .denyOOM, .fast], .hyperloglog, since: "2.8.9",
            propagates: .verbatim
        )
        .summary("Adds elements to a HyperLogLog.", "O(1) for each element")
        .keys(.at(1, [.readWrite, .insert]))
        .arguments(.key(), .string("element").optional.multiple)

        CommandSpec(.pfcount, "pfcount", -2, [.readonly], .hyperloglog, since: "2.8.9")
            .summary(
                "Estimates how many distinct elements HyperLogLogs hold together.",
                "O(N) in the number of keys"
            )
            .keys(.from(1, [.readWrite, .access]))
            .arguments(.key().multiple)
            .route(.multiKey)

        CommandSpec(
            .pfmerge, "pfmerge", -2, [.write, .denyOOM], .hyperloglog, since: "2.8.9", propagates: .verbatim
        )
        .summary("Merges HyperLogLogs into one.", "O(N) in the number of keys")
        .keys(.at(1, [.readWrite, .access, .insert]), .from(2, [.readOnly, .access]))
        .arguments(.key("destkey"), .key("sourcekey", spec: 1).multiple)
        .route(.multiKey)
    }
}
