import Commands
import Hooks
import Keyspace
import Reactor
import Service

extension CoreState {
    /// The time by which a pause ends. It is never set back, or a pause of milliseconds could last for an hour.
    var pauseTime: UnixMillis {
        UnixMillis(rawValue: clock.present.rawValue + background.clock.setBackMillis)
    }

    /// Whether a pause can hold a client's command. CLIENT never waits: it ends the pause.
    func isPausable(_ index: ConnectionIndex, _ command: CommandID) -> Bool {
        command != .client && connections[index].flags.isDisjoint(with: [.executing, .replicationLink])
    }

    mutating func waitForEndOfPause(_ index: ConnectionIndex, _ command: CommandID) -> Progress {
        connections[index].lastCommand = StatIndex(command)
        block(index, for: pause.isTimed || pause.isForGood ? .pause : .briefPause)
        return .stopBefore
    }

    /// For an admitted command that a pause treats as a write although it is none. Makes the client wait if so.
    mutating func mustPause(_ index: ConnectionIndex, _ command: CommandID, _ flags: CommandFlags) -> Bool {
        pause.holds(flags) && isPausable(index, command) && waitForEndOfPause(index, command) == .stopBefore
    }

    /// Writes wait, or need not wait any longer, for the disk.
    mutating func followCongestion() {
        let isCongested = node.persistence.coresCongested.load(ordering: .relaxed) > 0 || isAOFWriterBehind
        guard isCongested != pause.isCongested else { return }
        pause.isCongested = isCongested
        if !isCongested { letPausedGo() }
    }

    /// Everybody who waited goes on.
    mutating func endPause() {
        pause.end()
        pauseChanged()
    }

    /// Writes wait, or need not wait any longer, for a failover.
    mutating func setFailoverPause(_ isOn: Bool) {
        if isOn, !pause.isForFailover { reclaimInvalidatedKeys() }
        pause.isForFailover = isOn
        pauseChanged()
    }

    private mutating func pauseChanged() {
        shard.keepsExpired = pause.isTimed || replication.keepsExpiredKeys
        // Nothing has been evicted meanwhile: that is no reason to refuse a write.
        memory.restartEviction()
        letPausedGo()
    }

    /// The node stops, or cannot: writes wait, or go on.
    mutating func holdWritesForGood(_ holds: Bool) {
        if holds { reclaimInvalidatedKeys() }
        pause.isForGood = holds
        if !holds { letPausedGo() }
    }

    /// Those whose commands may run now go on, who came first before the others; they are looked at again, and may be paused
    /// again.
    mutating func letPausedGo() {
        var paused: [(since: Int64, socket: SocketID)] = []
        for index in connections.indices where connections[index].isPaused {
            paused.append((connections[index].lastActiveAt, connections[index].socket))
        }
        for one in paused.sorted(by: { $0.since < $1.since }) { unblock(one.socket) }
    }

    mutating func runPauseFeature() {
        if pause.isRequested, pauseTime >= pause.until { endPause() }
        if pause.isForTransaction { advanceNodeChange() }
    }

    // MARK: A transaction that changes the node: see `NodeChange`

    /// Makes a client wait for the end of the change; nil if it need not. During a long script it gets BUSY, or may end the script.
    @inline(never)
    mutating func waitForNodeChange(_ index: ConnectionIndex, _ command: CommandID?) -> Progress? {
        guard let command, connections[index].flags.isDisjoint(with: [.executing, .replicationLink]),
            !isChangingNode(index), !conditions.contains(.busyScript)
        else { return nil }
        connections[index].lastCommand = StatIndex(command)
        block(index, for: .briefPause)
        return .stopBefore
    }

    func isChangingNode(_ index: ConnectionIndex) -> Bool {
        control.change.running.map { $0.transaction === connections[index].transaction } ?? false
    }

    /// Before the transaction's EXEC, which is dispatched again when all other clients wait.
    mutating func beginNodeChange(_ index: ConnectionIndex, _ transaction: Transaction) -> Progress {
        guard !node.admin.isChanging.exchange(true, ordering: .acquiring) else { return postpone(index) }
        block(index, for: .ownNodeChange)
        let client = connections[index].socket
        stepAfterPendingWrites {
            $0.control.change.rulesBefore = NodeChange.EntryRules($0.tuning)
            $0.pause.isForTransaction = true
        } step: { _ in
        } finish: {
            ($0.control.change.running, $0.control.change.fileWait) = ((client, transaction), nil)
            $0.unblock(client)
        }
        return .stopBefore
    }

    /// The end is found by looking, so that no way out of a transaction can leave the node paused.
    private mutating func advanceNodeChange() {
        if let (client, transaction) = control.change.running, !isUnderWay(transaction, of: client) {
            control.change.running = nil
            tell(.first) { $0.control.change.awaitsRole = true }
        }
        // The role may have to wait for a load, which refuses data commands anyway.
        guard control.change.awaitsRole,
            replication.hasWantedRole || conditions.contains(.loading) || isStopping
        else { return }
        control.change.awaitsRole = false
        collect({ $0.endNodeChange() }) { state, _ in
            state.node.admin.isChanging.store(false, ordering: .releasing)
        }
    }

    private func isUnderWay(_ transaction: Transaction, of client: SocketID) -> Bool {
        guard isCurrent(client), isChangingNode(client.index) else { return false }
        if let wait = control.change.fileWait, wait.executed == transaction.executed, instant >= wait.deadline
        {
            return false
        }
        return connections[client.index].hold != nil || connections[client.index].flags.contains(.resuming)
    }

    private mutating func endNodeChange() {
        pause.isForTransaction = false
        if let before = control.change.rulesBefore.take() { applyUsers(after: before.users) }
        pauseChanged()
    }
}
