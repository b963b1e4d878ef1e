import Keyspace
import Wire

/// The function that runs a data command on a shard, named by its spec (`runs`). It writes exactly one reply, or throws.
struct CommandBody: Sendable {
    typealias Run = @Sendable (borrowing Call, inout Shard, inout ReplyWriter) throws(CommandError) -> Void

    let run: Run

    /// Indexed by `CommandID.rawValue`.
    static let all: [CommandBody?] = CommandTable.specs.map(\.body)
}
