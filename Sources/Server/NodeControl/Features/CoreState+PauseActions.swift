import Keyspace
import Node
import Reactor

extension CoreState {
    /// The time by which a pause ends. It is never set back, or a pause of milliseconds could last for an hour.
    var pauseTime: UnixMillis {
        UnixMillis(rawValue: base.clock.present.rawValue + base.background.clock.setBackMillis)
    }

    /// Everybody who waited goes on.
    mutating func endPause() {
        pause.end()
        pauseChanged()
    }

    /// Writes wait, or need not wait any longer, for a failover.
    mutating func setFailoverPause(_ isOn: Bool) {
        if isOn, !pause.isForFailover { own.reclaimInvalidatedKeys() }
        pause.isForFailover = isOn
        pauseChanged()
    }

    private mutating func pauseChanged() {
        own.shard.keepsExpired = pause.isTimed || replication.keepsExpiredKeys
        // Nothing has been evicted meanwhile: that is no reason to refuse a write.
        own.memory.restartEviction()
        clients.letPausedGo()
    }

    /// The node stops, or cannot: writes wait, or go on.
    mutating func holdWritesForGood(_ holds: Bool) {
        if holds { own.reclaimInvalidatedKeys() }
        pause.isForGood = holds
        if !holds { clients.letPausedGo() }
    }

    mutating func runPauseFeature() {
        if pause.isRequested, pauseTime >= pause.until { endPause() }
        if pause.isForTransaction { advanceNodeChange() }
        if pause.isForFlush,
            replication.isReplica || !base.node.persistence.isFlushOverdue(atMillis: base.now.rawValue)
        {
            pause.isForFlush = false
            clients.letPausedGo()
        }
    }

    /// The end is found by looking, so that no way out of a transaction can leave the node paused.
    private mutating func advanceNodeChange() {
        if let (client, transaction) = control.change.running, !isUnderWay(transaction, of: client) {
            control.change.running = nil
            base.tell(.first) { $0.control.change.awaitsRole = true }
        }
        // The role may have to wait for a load, which refuses data commands anyway.
        guard control.change.awaitsRole,
            replication.hasWantedRole || base.conditions.contains(.loading) || base.isStopping
        else { return }
        control.change.awaitsRole = false
        collect({ $0.endNodeChange() }) { state, _ in
            state.base.node.admin.isChanging.store(false, ordering: .releasing)
        }
    }

    private func isUnderWay(_ transaction: Transaction, of client: SocketID) -> Bool {
        guard clients.isCurrent(client), isChangingNode(client.index) else { return false }
        if let wait = control.change.fileWait, wait.executed == transaction.executed,
            base.instant >= wait.deadline
        {
            return false
        }
        return clients.connections[client.index].heldLocks != nil
            || clients.connections[client.index].flags.contains(.resuming)
    }

    private mutating func endNodeChange() {
        pause.isForTransaction = false
        if let before = control.change.rulesBefore.take() { applyUsers(after: before.users) }
        pauseChanged()
    }
}
