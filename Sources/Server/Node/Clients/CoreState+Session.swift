import Admin
import Commands
import Hooks
import Keyspace
import Wire

// A connection's small talk: PING, ECHO, SELECT, RESET, QUIT. On the connection's core.
extension CoreState {
    /// PING [message]
    mutating func ping(_ index: ConnectionIndex, _ call: borrowing Call) {
        switch call.arguments.count {
        case 1...2
        where connections[index].flags.contains(.subscribed) && connections[index].reply.version == .v2:
            connections[index].reply.array(2)
            connections[index].reply.bulk("pong" as StaticString)
            connections[index].reply.bulk(
                call.arguments.count == 2 ? call.arguments[1] : call.arguments[0].extracting(0..<0))
        case 1: connections[index].reply.pong()
        case 2: connections[index].reply.bulk(call.arguments[1])
        default:
            CommandTable.wrongArgumentCount(CommandTable.spec(of: .ping), reply: &connections[index].reply)
        }
    }

    /// SELECT index
    mutating func select(_ connection: ConnectionIndex, _ call: borrowing Call) {
        let index = SmallCommands.database(
            call.arguments[1], of: tuning.databases, &connections[connection].reply)
        guard let index else { return }
        connections[connection].database = index
        connections[connection].reply.ok()
    }

    /// QUIT
    mutating func quit(_ index: ConnectionIndex) {
        connections[index].reply.ok()
        closeAfterReply(index)
    }

    /// RESET: as if the client had just connected. What its library said of itself stays.
    mutating func reset(_ index: ConnectionIndex) {
        if connections[index].flags.contains(.monitor) { forgetMonitor(connections[index].socket) }
        connections[index].flags.subtract([
            .monitor, .readOnly, .replyOff, .replySkipNext, .noTouch, .authenticated, .marksScriptErrors,
            .shared, .importSource,
        ])
        connections[index].account = nil
        forgetTransaction(index)
        endSubscriptions(of: index)
        endCaching(index)
        logOut(index)
        connections[index].database = DatabaseIndex(rawValue: 0)
        connections[index].reply.version = .v2
        if connections[index].identity != nil { setLabel(.name([]), of: index) }
        connections[index].reply.simple("RESET")
    }
}
