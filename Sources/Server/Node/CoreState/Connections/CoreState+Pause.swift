import Commands
import Hooks
import Service

extension CoreState {
    mutating func waitForEndOfPause(_ index: ConnectionIndex, _ command: CommandID) -> Progress {
        clients.connections[index].lastCommand = StatIndex(command)
        block(index, for: pause.isTimed || pause.isForGood ? .pause : .briefPause)
        return .stopBefore
    }

    /// For an admitted command that a pause treats as a write although it is none. Makes the client wait if so.
    mutating func mustPause(_ index: ConnectionIndex, _ command: CommandID, _ flags: CommandFlags) -> Bool {
        pause.holds(flags) && clients.isPausable(index, command)
            && waitForEndOfPause(index, command) == .stopBefore
    }

    /// Writes wait, or need not wait any longer, for the disk.
    package mutating func followCongestion() {
        let isCongested =
            base.node.persistence.coresCongested.load(ordering: .relaxed) > 0 || own.isAOFWriterBehind(base)
        guard isCongested != pause.isCongested else { return }
        pause.isCongested = isCongested
        if !isCongested { clients.letPausedGo() }
    }

    // MARK: A transaction that changes the node: see `NodeChange`

    /// Makes a client wait for the end of the change; nil if it need not. During a long script it gets BUSY, or may end the script.
    @inline(never)
    mutating func waitForNodeChange(_ index: ConnectionIndex, _ command: CommandID?) -> Progress? {
        guard let command, clients.connections[index].flags.isDisjoint(with: [.executing, .replicationLink]),
            !isChangingNode(index), !base.conditions.contains(.busyScript)
        else { return nil }
        clients.connections[index].lastCommand = StatIndex(command)
        block(index, for: .briefPause)
        return .stopBefore
    }

    package func isChangingNode(_ index: ConnectionIndex) -> Bool {
        control.change.running.map { $0.transaction === clients.connections[index].transaction } ?? false
    }

    /// Before the transaction's EXEC, which is dispatched again when all other clients wait.
    mutating func beginNodeChange(_ index: ConnectionIndex, _ transaction: Transaction) -> Progress {
        guard !base.node.admin.isChanging.exchange(true, ordering: .acquiring) else {
            return clients.postpone(index)
        }
        block(index, for: .ownNodeChange)
        let client = clients.connections[index].socket
        stepAfterPendingWrites {
            $0.control.change.rulesBefore = NodeChange.EntryRules($0.base.tuning)
            $0.pause.isForTransaction = true
        } step: { _ in
        } finish: {
            ($0.control.change.running, $0.control.change.fileWait) = ((client, transaction), nil)
            $0.clients.unblock(client)
        }
        return .stopBefore
    }
}
