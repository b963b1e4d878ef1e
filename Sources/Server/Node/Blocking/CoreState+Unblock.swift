import BasicContainers
import Commands
import Hooks
import Wire

extension CoreState {
    /// CLIENT UNBLOCK client-id [TIMEOUT | ERROR]
    mutating func clientUnblock(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let count = call.arguments.count
        let isError = count == 4 && call.arguments[3].spells("error")
        guard count <= 4 else {
            connections[index].reply.error(
                "ERR unknown subcommand or wrong number of arguments for '", quoting: call.arguments[1],
                "'. Try CLIENT HELP.")
            return .goOn
        }
        guard count == 3 || isError || call.arguments[3].spells("timeout") else {
            connections[index].reply.error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
            return .goOn
        }
        guard let client = Decimal.parse(call.arguments[2]) else {
            connections[index].reply.error("ERR value is not an integer or out of range")
            return .goOn
        }
        let ending: Waiter.Ending =
            isError ? .error("UNBLOCKED client unblocked via CLIENT UNBLOCK") : .timeout
        return askAllCores(for: index) { state in
            state.unblockClient(client, ending)
        } finish: { _, answers, reply in
            reply.integer(answers.contains(true) ? 1 : 0)
        }
    }

    private mutating func unblockClient(_ client: Int64, _ ending: Waiter.Ending) -> Bool {
        for index in connections.indices
        where connections[index].id == client && connections[index].flags.contains(.openEnded) {
            let socket = connections[index].socket
            return endWait(of: socket, ending) || replication.cutWaitShort(of: socket)
                || cutLeaseWaitShort(index)
                || cutAOFWaitShort(of: socket)
        }
        return false
    }
}
