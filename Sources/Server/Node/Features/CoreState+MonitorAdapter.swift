import Admin
import Commands
import Hooks
import Keyspace
import Links
import Wire

extension CoreState {
    /// MONITOR. A second one has no reply.
    mutating func monitor(_ index: ConnectionIndex) -> Progress {
        guard !connections[index].flags.contains(.executing) else {
            connections[index].reply.error(
                "ERR MONITOR isn't allowed for DENY BLOCKING client" as StaticString)
            return .goOn
        }
        guard !connections[index].flags.contains(.monitor) else { return .goOn }
        let monitor = Monitor(core: id, client: connections[index].socket)
        connections[index].flags.insert(.monitor)
        return askAllCores(for: index) { state in
            state.monitors.add(monitor)
        } finish: { state, _, reply in
            if !state.isCurrent(monitor.client) { state.forgetMonitor(monitor.client) }
            reply.ok()
        }
    }

    mutating func forgetMonitor(_ client: ClientID) {
        monitors.clientClosed(client)
        performMonitorActions()
    }

    /// Shows a client's command that has been executed, or is under way on other cores.
    mutating func showMonitors(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments) {
        // EXEC is shown after the commands that it executes.
        guard MonitorState.shows(arguments), connections[index].hold?.step == nil || command != .exec
        else { return }
        let address = monitorAddress(index)
        showMonitors(command, arguments, in: connections[index].database, from: address)
    }

    /// Shows any command, such as a script's.
    mutating func showMonitors(
        _ command: CommandID, _ arguments: Arguments, in database: DatabaseIndex, from address: String
    ) {
        monitors.show(command, arguments, in: database, from: address, at: moment)
        performMonitorActions()
    }

    /// An EXEC is over.
    mutating func showExec(_ index: ConnectionIndex) {
        guard !monitors.isEmpty else { return }
        let request = RequestCopy(bytes: Array("EXEC".utf8), ranges: [ArgumentRange(offset: 0, length: 4)])
        showMonitors(index, .exec, request.arguments)
    }

    private mutating func monitorAddress(_ index: ConnectionIndex) -> String {
        identify(index)
        if let known = connections[index].identity?.address, !known.isEmpty { return known }
        let isUnix = connections[index].flags.contains(.unixSocket)
        let address =
            isUnix ? "unix:\(SocketAddress.local(of: connections[index].descriptor))" : peerAddress(index)
        connections[index].identity?.address = address
        return address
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
