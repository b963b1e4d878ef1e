/// How a store was loaded, so that it can be compared with its files later.
struct ConfigOrigin: Sendable {
    /// Its file has an absolute path.
    var line: CommandLineOptions
    /// Where relative paths began.
    var folder: String
    /// The values as loaded, by `DirectiveID`.
    var texts: [String]
    /// The directives that an included file had the last word on.
    var included: Set<DirectiveID>
}

extension SettingsStore {
    /// The names of the directives that have other values in `next`.
    package func directivesThatDiffer(inNextStart next: SettingsStore) -> [String] {
        Directive.all.indices.map(DirectiveID.init).filter { id in
            let name = Directive[id].name
            // One directory has many spellings.
            guard self[id] != next[id], name != "dir" else { return false }
            // A member's role is in nodes.conf.
            if name == "replicaof" { return !flag("cluster-enabled") }
            // CONFIG REWRITE leaves out a password that the default user no longer has.
            if name == "requirepass", hasStaleRequirepass { return false }
            // Otherwise the node has adjusted the value itself, as it lowers maxclients, and would again.
            return wasSetAtRunTime(id) || next[id] != origin?.texts[id.index]
        }.map { Directive[$0].name }
    }

    /// Whether the value came from an included file, and nobody has changed it on the node.
    func followsInclude(_ id: DirectiveID) -> Bool {
        guard let origin, origin.included.contains(id), !wasSetAtRunTime(id) else { return false }
        // These change without CONFIG SET.
        return self[id] == origin.texts[id.index]
            || !["replicaof", "requirepass"].contains(Directive[id].name)
    }
}
