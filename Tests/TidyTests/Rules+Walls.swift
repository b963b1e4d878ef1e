// The division of a core, as docs/internals/architecture.md draws it.
extension Rules {
    /// Each part has a folder of its name, whose files may not name these types.
    static let walls: [String: Set<String>] = [
        "CoreBase": ["Clients", "Connection", "ConnectionIndex", "Shard", "ShardOwner"],
        "ShardOwner": ["Clients", "Connection", "ConnectionIndex"],
        "Clients": ["Shard", "ShardOwner"],
    ]
    private static let aboveAllParts: Set = ["ControlPlane", "Core", "CoreState"]

    /// The compiler keeps a part from calling what it is not given. This rule keeps it from being given more.
    static func partsOfACoreStayApart(_ sources: [SourceFile]) -> [String] {
        sources.filter { $0.module == "Node" || $0.module == "NodeControl" }.flatMap { file in
            let folder = file.module == "Node" ? String(file.pathInModule.prefix { $0 != "/" }) : ""
            return file.code.enumerated().flatMap { index, line in
                breaches(in: line, of: folder).map { "\(file.path):\(index + 1): \($0)" }
            }
        }
    }

    private static func breaches(in line: String, of folder: String) -> [String] {
        let words = words(line)
        if words.count > 1, words[0] == "extension", walls[words[1]] != nil, words[1] != folder {
            return ["the methods of \(words[1]) belong in its folder"]
        }
        guard var hidden = walls[folder]?.union(aboveAllParts) else { return [] }
        // A closure that is posted runs later, on the whole core.
        if words.contains("escaping"), words.contains("CoreTask") { hidden.remove("CoreState") }
        return words.filter(hidden.contains).map { "\(folder) may not name \($0)" }
    }
}
