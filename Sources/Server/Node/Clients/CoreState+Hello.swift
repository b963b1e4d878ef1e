import Access
import Admin
import Commands
import Hooks

// Who the client is, and which dialect it wants. On the connection's core.
extension CoreState {
    /// AUTH [username] password
    mutating func auth(_ index: ConnectionIndex, _ call: borrowing Call) {
        switch call.arguments.count {
        case 2 where tuning.access.users.defaultUser.needsNoPassword:
            connections[index].reply.error(
                """
                ERR AUTH <password> called without any password configured for the default user. \
                Are you sure your configuration is correct?
                """)
        case 2, 3:
            let last = call.arguments.count - 1
            let name = last == 1 ? User.defaultName : call.arguments[1].copied()
            if logIn(index, name: name, password: call.arguments[last].copied()) {
                connections[index].reply.ok()
            }
        default: connections[index].reply.syntaxError()
        }
    }

    /// HELLO
    mutating func hello(_ index: ConnectionIndex, _ call: borrowing Call) {
        let command = HelloCommand(call.arguments)
        var nodeID: String?
        for option in command.options {
            switch option {
            case .nodeID:
                refreshRoutes()
                nodeID = cluster.isOn ? cluster.routes.nodeID : ""
            case .login(let name, let password):
                guard logIn(index, name: name, password: password) else { return }
            case .label(let label): setLabel(label, of: index)
            case .scriptErrors: connections[index].flags.insert(.marksScriptErrors)
            case .shared: connections[index].flags.insert(.shared)
            case .stampede: connections[index].flags.insert(.takesMissReports)
            case .invalid(let reply): return connections[index].reply.raw(reply.span.raw)
            }
        }
        guard connections[index].flags.contains(.authenticated) else {
            return connections[index].reply.error(HelloCommand.notAuthenticated)
        }
        if let version = command.version { connections[index].reply.version = version }
        HelloCommand.greet(
            client: connections[index].id, isCluster: hasCluster, isReplica: replication.isReplica,
            zone: admin.currentSettings().parsed.cluster.zone,
            stampedePrefixes: connections[index].flags.contains(.takesMissReports)
                ? tuning.caching.stampedePrefixes : [], nodeID: nodeID,
            reply: &connections[index].reply)
    }
}
