import Admin
import Commands
import Hooks

// PING and SELECT, on the connection's core.
extension CoreState {
    /// PING [message]
    mutating func ping(_ index: ConnectionIndex, _ call: borrowing Call) {
        switch call.arguments.count {
        case 1...2
        where clients.connections[index].flags.contains(.subscribed)
            && clients.connections[index].reply.version == .v2:
            clients.connections[index].reply.array(2)
            clients.connections[index].reply.bulk("pong" as StaticString)
            clients.connections[index].reply.bulk(
                call.arguments.count == 2 ? call.arguments[1] : call.arguments[0].extracting(0..<0))
        case 1: clients.connections[index].reply.pong()
        case 2: clients.connections[index].reply.bulk(call.arguments[1])
        default:
            CommandTable.wrongArgumentCount(
                CommandTable.spec(of: .ping), reply: &clients.connections[index].reply)
        }
    }

    /// SELECT index
    mutating func select(_ connection: ConnectionIndex, _ call: borrowing Call) {
        let index = SmallCommands.database(
            call.arguments[1], of: base.tuning.databases, &clients.connections[connection].reply)
        guard let index else { return }
        clients.connections[connection].select(index)
        clients.connections[connection].reply.ok()
    }
}
