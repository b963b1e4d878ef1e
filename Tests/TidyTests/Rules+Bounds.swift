extension Rules {
    /// The request path, the journal with its readers, and the memory budget.
    private static let foldersWithBounds = [
        "Server/Node/", "Server/NodeControl/", "Server/Buffers/", "Engine/Commands/MultiKey/",
        "Platform/Journal/",
        "Features/Persistence/AOF/", "Features/Replication/", "Features/MemoryBudget/",
    ]

    /// A static number, or a size that something is compared with, says whether the simulation varies it.
    static func boundsSayWhetherTheyVary(_ sources: [SourceFile]) -> [String] {
        sources.filter { file in foldersWithBounds.contains { file.path.hasPrefix("Sources/" + $0) } }
            .flatMap { file in
                let constants = file.places(
                    of: /\bstatic (?:let|var) \w+(?:: \S+)? [={] \(?\d(?!.*\bBound\.)/,
                    near: ["static let", "static var"])
                let compared = file.places(
                    of:
                        /\s[<>]=? (?:\d+ << \d+|64|128|256|512|1024|2048|4096|8192|16_?384|32_?768|65_?536)\b/,
                    near: [" < ", " <= ", " > ", " >= "])
                // A stored property would keep the value of the first run.
                let stored = file.places(
                    of: /\bstatic (?:let|var) [^{]*= .*\bBound\.varied/, near: ["Bound.varied"])
                return (constants + compared).map { "\($0): say whether this is Bound.varied or Bound.fixed" }
                    + stored.map { "\($0): a bound that varies is a computed property" }
            }
    }
}
