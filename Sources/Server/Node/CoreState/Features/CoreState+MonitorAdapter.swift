import Admin
import Commands
import Hooks
import Keyspace
import Wire

extension CoreState {
    package mutating func forgetMonitor(_ client: ClientID) {
        monitors.clientClosed(client)
        performMonitorActions()
    }

    /// Shows a client's command that has been executed, or is under way on other cores.
    mutating func showMonitors(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments) {
        // EXEC is shown after the commands that it executes.
        guard MonitorState.shows(arguments),
            clients.connections[index].heldLocks?.step == nil || command != .exec
        else { return }
        let address = clients.monitorAddress(index)
        showMonitors(command, arguments, in: clients.connections[index].database, from: address)
    }

    /// Shows any command, such as a script's.
    mutating func showMonitors(
        _ command: CommandID, _ arguments: Arguments, in database: DatabaseIndex, from address: String
    ) {
        monitors.show(command, arguments, in: database, from: address, at: base.moment)
        performMonitorActions()
    }

    /// An EXEC is over.
    mutating func showExec(_ index: ConnectionIndex) {
        guard !monitors.isEmpty else { return }
        let request = RequestCopy(bytes: Array("EXEC".utf8), ranges: [ArgumentRange(offset: 0, length: 4)])
        showMonitors(index, .exec, request.arguments)
    }

    mutating func mailMonitorLines() {
        monitors.beforeFlush()
        performMonitorActions()
    }

    private mutating func performMonitorActions() {
        while let action = monitors.actions.next() {
            _ = perform(action) { state, message in
                state.monitors.receive(message)
                state.performMonitorActions()
            }
        }
    }
}
