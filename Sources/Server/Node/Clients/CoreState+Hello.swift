import Access
import Commands
import Hooks
import Wire

// Who the client is, and which dialect it wants. On the connection's core.
extension CoreState {
    /// AUTH [username] password
    mutating func auth(_ slot: Int, _ call: borrowing Call) {
        switch call.arguments.count {
        case 2 where tuning.access.users.defaultUser.needsNoPassword:
            connections[slot].reply.error(
                """
                ERR AUTH <password> called without any password configured for the default user. \
                Are you sure your configuration is correct?
                """)
        case 2, 3:
            let last = call.arguments.count - 1
            let name = last == 1 ? User.defaultName : call.arguments[1].copied()
            if logIn(slot, name: name, password: call.arguments[last]) { connections[slot].reply.ok() }
        default: connections[slot].reply.syntaxError()
        }
    }

    /// HELLO [version [AUTH username password] [SETNAME name]]
    mutating func hello(_ slot: Int, _ call: borrowing Call) {
        var version: RESPVersion?
        if call.arguments.count > 1 {
            guard let number = Decimal.parse(call.arguments[1]) else {
                return connections[slot].reply.error("ERR Protocol version is not an integer or out of range")
            }
            version = UInt8(exactly: number).flatMap(RESPVersion.init)
            if version == nil { return connections[slot].reply.error("NOPROTO unsupported protocol version") }
        }
        guard followHelloOptions(slot, call) else { return }
        guard connections[slot].flags.contains(.authenticated) else {
            return connections[slot].reply.error(
                """
                NOAUTH HELLO must be called with the client already authenticated, otherwise the \
                HELLO AUTH <user> <pass> option can be used to authenticate the client and \
                select the RESP protocol version at the same time
                """)
        }
        if let version { connections[slot].reply.version = version }
        writeGreeting(slot)
    }

    /// Does what the options say, one after the other: what stands in front of a wrong one has been done, as with Redis.
    /// False if something is wrong, and has been answered.
    private mutating func followHelloOptions(_ slot: Int, _ call: borrowing Call) -> Bool {
        var index = 2
        while index < call.arguments.count {
            let option = call.arguments[index]
            let left = call.arguments.count - 1 - index
            if option.spells("auth"), left >= 2 {
                let name = call.arguments[index + 1].copied()
                guard logIn(slot, name: name, password: call.arguments[index + 2]) else { return false }
                index += 3
            } else if option.spells("setname"), left >= 1 {
                guard ClientWord.isPlain(call.arguments[index + 1]) else {
                    connections[slot].reply.error(ClientWord.nameRefusal)
                    return false
                }
                setName(slot, call.arguments[index + 1])
                index += 2
            } else if option.spells("scripterrors") {
                connections[slot].flags.insert(.marksScriptErrors)
                index += 1
            } else if option.spells("shared") {
                connections[slot].flags.insert(.shared)
                index += 1
            } else {
                connections[slot].reply.error("ERR Syntax error in HELLO option '", quoting: option, "'")
                return false
            }
        }
        return true
    }

    private mutating func writeGreeting(_ slot: Int) {
        let id = connections[slot].id
        let version = connections[slot].reply.version
        connections[slot].reply.map(7)
        connections[slot].reply.bulk("server" as StaticString)
        connections[slot].reply.bulk(Compatibility.server)
        connections[slot].reply.bulk("version" as StaticString)
        connections[slot].reply.bulk(Compatibility.version)
        connections[slot].reply.bulk("proto" as StaticString)
        connections[slot].reply.integer(Int(version.rawValue))
        connections[slot].reply.bulk("id" as StaticString)
        connections[slot].reply.integer(Int(id))
        connections[slot].reply.bulk("mode" as StaticString)
        connections[slot].reply.bulk(hasCluster ? "cluster" as StaticString : "standalone")
        connections[slot].reply.bulk("role" as StaticString)
        connections[slot].reply.bulk(replication.isReplica ? "replica" : "master" as StaticString)
        connections[slot].reply.bulk("modules" as StaticString)
        connections[slot].reply.emptyArray()
    }
}
