/// Error replies of the dispatcher that are no matter of one command. What the command table knows (unknown
/// commands, numbers of arguments) it says itself.
package enum Refusal {
    package static let mustAuthenticate: StaticString = "NOAUTH Authentication required."
    package static let monitorsOnly: StaticString = "ERR Replica can't interact with the keyspace"
    package static let discarded: StaticString = "EXECABORT Transaction discarded because of previous errors."
    package static let nested: StaticString = "ERR MULTI calls can not be nested"
    package static let watchInside: StaticString = "ERR WATCH inside MULTI is not allowed"
    package static let notInside: StaticString = "ERR Command not allowed inside a transaction"
    package static let execWithoutMulti: StaticString = "ERR EXEC without MULTI"
    package static let discardWithoutMulti: StaticString = "ERR DISCARD without MULTI"
    package static let loading: StaticString = "LOADING Redis is loading the dataset in memory"
    package static let cannotPersist: StaticString =
        """
        MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands \
        that may modify the data set are disabled, because this instance is configured to report errors during \
        writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for \
        details about the RDB error.
        """
    package static let outOfMemory: StaticString = "OOM command not allowed when used memory > 'maxmemory'."

    /// For a client from elsewhere while nobody has set a password.
    package static let protectedMode: StaticString = """
        DENIED Coronet is running in protected mode because protected mode is enabled and no password is set for \
        the default user. In this mode connections are only accepted from the loopback interface. To connect from \
        other machines, do one of these: 1) set a password with 'CONFIG SET requirepass' from this machine, or in \
        the configuration file; 2) switch protected mode off with 'CONFIG SET protected-mode no' from this machine \
        if the node cannot be reached by strangers, and make it last with CONFIG REWRITE; 3) put 'protected-mode \
        no' into the configuration file and start again; 4) start the node with '--protected-mode no'.
        """

    /// What EXEC says where another command would say `reason`.
    package static func discarded(_ reason: String) -> String {
        "EXECABORT Transaction discarded because of: \(reason)"
    }
}
