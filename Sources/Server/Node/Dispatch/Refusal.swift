import Wire
import Configuration

/// Error replies of the dispatcher that are no matter of one command. What the command table knows (unknown
/// commands, numbers of arguments) it says itself.
enum Refusal {
    static let mustAuthenticate: StaticString = "NOAUTH Authentication required."
    static let monitorsOnly: StaticString = "ERR Replica can't interact with the keyspace"
    static let discarded: StaticString = "EXECABORT Transaction discarded because of previous errors."
    static let nested: StaticString = "ERR MULTI calls can not be nested"
    static let watchInside: StaticString = "ERR WATCH inside MULTI is not allowed"
    static let notInside: StaticString = "ERR Command not allowed inside a transaction"
    static let execWithoutMulti: StaticString = "ERR EXEC without MULTI"
    static let discardWithoutMulti: StaticString = "ERR DISCARD without MULTI"
    static let loading = ConfigCommand.loadingError
    static let cannotPersist: StaticString =
        """
        MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands \
        that may modify the data set are disabled, because this instance is configured to report errors during \
        writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for \
        details about the RDB error.
        """
    static let outOfMemory: StaticString = "OOM command not allowed when used memory > 'maxmemory'."

    /// What EXEC says where another command would say `reason`.
    static func discarded(_ reason: String) -> String {
        "EXECABORT Transaction discarded because of: \(reason)"
    }
}
