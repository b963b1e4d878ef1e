import Commands
import Hooks
import Keyspace
import Reactor
import Service

extension CoreState {
    /// Whether a pause can hold a client's command. CLIENT never waits: it ends the pause.
    func isPausable(_ index: ConnectionIndex, _ command: CommandID) -> Bool {
        command != .client && connections[index].flags.isDisjoint(with: [.executing, .replicationLink])
    }

    mutating func waitForEndOfPause(_ index: ConnectionIndex, _ command: CommandID) -> Progress {
        connections[index].flags.insert(.paused)
        connections[index].lastCommand = StatIndex(command)
        if pause.isTimed || pause.isForGood { blockOpenEnded(index) } else { block(index) }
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
    private mutating func letPausedGo() {
        var paused: [(since: Int64, socket: SocketID)] = []
        for index in connections.indices where connections[index].flags.contains(.paused) {
            paused.append((connections[index].lastActiveAt, connections[index].socket))
        }
        for one in paused.sorted(by: { $0.since < $1.since }) { unblock(one.socket) }
    }
}
