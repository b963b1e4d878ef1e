/// Commands of Redis and Valkey that the command table may lack. ACL rules and `rename-command` accept their names, so that those
/// servers' files load. Any other unknown name is refused: a misspelt one must not leave a command enabled unnoticed.
package enum ForeignCommands {
    /// - Parameter name: in lower case; `container|subcommand` for a subcommand.
    package static func contains(_ name: String) -> Bool {
        names.contains(Substring(name))
            || modulePrefixes.contains { name.hasPrefix($0) }
                && name.utf8.allSatisfy { (33...126).contains($0) }
    }

    /// ACL categories whose commands are all foreign.
    package static let categories: Set = [
        "array", "search", "json", "timeseries", "bloom", "cuckoo", "cms", "topk", "tdigest",
    ]

    /// Of the modules that come with Redis 8 and Valkey's bundle.
    private static let modulePrefixes = [
        "ft.", "_ft.", "search.", "json.", "ts.", "timeseries.", "bf.", "cf.", "cms.", "topk.", "tdigest.",
    ]

    private static let names = Set(
        """
        arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget armset arnext arop arring
        arscan arseek arset vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim
        cluster|migration memory|malloc-stats module|load module|loadex module|unload pfdebug pfselftest script|debug
        sflush stralgo acl|delrole acl|digest acl|getrole acl|roles acl|setrole backup backup|abort backup|cleanup backup|list
        backup|seal backup|start backup|status blmovem config|info himport himport|discard himport|discardall himport|prepare
        himport|set lmovem phdel phget phmget phmset phpathdel phset sdiffcard sunioncard
        """.split(whereSeparator: \.isWhitespace))
}
