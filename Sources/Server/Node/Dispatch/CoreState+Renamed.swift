import BasicContainers
import Buffers
import Commands
import Hooks
import Wire

extension CoreState {
    /// Executes a request for a renamed command; nil if the request names none.
    ///
    /// The core's index lacks those commands, so all others pay nothing. The request is rewritten with the original name,
    /// which is all that transactions, the AOF, replicas, MONITOR and the slow log ever see.
    @inline(never)
    mutating func executeRenamed(_ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        guard !node.renames.hidden.isEmpty, arguments.count > 0 else { return nil }
        // A primary has checked and rewritten its commands.
        let original = isPrimaryLink(request.connection) ? CommandTable.find(arguments[0]) : nil
        guard let command = original ?? node.renames.find(arguments[0]) else { return nil }
        var resolved = request
        resolved.command = command
        let firstKey = Int(commands.profile(of: command).keys.first)
        if firstKey > 0, firstKey < arguments.count { resolved.hash = shard.hash(arguments[firstKey]) }
        if original != nil { return execute(resolved, arguments) }
        let copy = RequestCopy(arguments, named: CommandTable.spec(of: command).name)
        return execute(resolved, copy.arguments)
    }
}
