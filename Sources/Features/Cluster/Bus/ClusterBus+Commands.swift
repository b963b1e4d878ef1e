import ClusterProtocol
import Wire

// Runs CLUSTER subcommands on the machine.
extension ClusterBus {
    func begin(_ command: ClusterCommand, for pending: PendingClusterReply, _ actions: inout ClusterActions) {
        guard command.dependsOnKeys else { return execute(command, for: pending) }
        commandsBegun += 1
        commandsAwaitingKeys[commandsBegun] = (command, pending, coreCount)
        let slot = command.name == "setslot" ? ClusterCommand.slot(command.arguments[0]) : nil
        actions.append(.broadcast(.lookForKeys(command: commandsBegun, slot: slot)))
    }

    func noteKeys(_ hasKeys: Bool, forCommand number: UInt64) {
        guard var waiting = commandsAwaitingKeys.removeValue(forKey: number) else { return }
        if hasKeys { waiting.command.hasKeys = true }
        waiting.coresLeft -= 1
        guard waiting.coresLeft == 0 else { return commandsAwaitingKeys[number] = waiting }
        execute(waiting.command, for: waiting.reply)
    }

    /// The reply is held even if nothing has changed, so that it leaves after the routes of this turn are published.
    private func execute(_ command: ClusterCommand, for pending: PendingClusterReply) {
        var command = command
        if command.name == "links" { command.unsentBytes = links.mapValues { $0.unsentBytes } }
        let before = machine.fileVersion
        var reply = ReplyWriter(version: pending.version)
        machine.execute(command, reply: &reply)
        let version = machine.fileVersion > before ? machine.fileVersion : 0
        heldReplies.append((pending, reply.buffer.bytes.copied(), version, command.name == "reset"))
    }
}
