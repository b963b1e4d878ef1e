import Commands
import Service
import Keyspace
import Reactor

/// CLIENT PAUSE: until when which commands wait. Lives on one core; each core holds its own copy.
struct PauseState {
    /// What waits.
    enum Extent: Sendable { case writes, everything }

    private(set) var until = UnixMillis(rawValue: 0)
    private(set) var extent = Extent.writes
    /// Somebody has asked for it.
    private(set) var isRequested = false
    /// A replica is catching up to take over. CLIENT UNPAUSE does not end this.
    var isForFailover = false
    /// Nothing may change the data, not even expiry or eviction.
    var isTimed: Bool { isRequested || isForFailover }
    /// The disk does not keep up with a snapshot or the log: writes wait for it.
    var isCongested = false
    /// The node stops: behind its last snapshot there are no writes, whatever clients say.
    var isForGood = false

    var isActive: Bool { isTimed || isCongested || isForGood }

    /// Begins a pause, or makes one that is under way longer or wider.
    mutating func begin(_ extent: Extent, until end: UnixMillis) {
        if isRequested {
            until = max(until, end)
            if extent == .everything { self.extent = .everything }
        } else {
            until = end
            self.extent = extent
            isRequested = true
        }
    }

    mutating func end() { isRequested = false }

    /// Whether a command has to wait.
    func holds(_ flags: CommandFlags) -> Bool {
        flags.contains(.write) ? isActive : isRequested && extent == .everything
    }

    /// Milliseconds until it ends, or until it is looked at again.
    func remaining(at now: UnixMillis) -> UInt64 {
        isCongested || isForGood || isForFailover ? 1 : UInt64(max(0, until.rawValue - now.rawValue))
    }
}

extension CoreState {
    /// Whether a pause can hold a client's command. CLIENT never waits: it ends the pause.
    func isPausable(_ index: Int, _ command: CommandID) -> Bool {
        command != .client && connections[index].flags.isDisjoint(with: [.executing, .replicationLink])
    }

    mutating func waitForEndOfPause(_ index: Int, _ command: CommandID) -> Progress {
        connections[index].flags.insert(.paused)
        connections[index].lastCommand = StatIndex(command)
        if pause.isTimed || pause.isForGood { blockOpenEnded(slot: index) } else { block(slot: index) }
        return .stopBefore
    }

    /// For an admitted command that a pause treats as a write although it is none. Makes the client wait if so.
    mutating func mustPause(_ index: Int, _ command: CommandID, _ flags: CommandFlags) -> Bool {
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
        pause.isForGood = holds
        if !holds { letPausedGo() }
    }

    /// Those whose commands may run now go on, who came first before the others; they are looked at again, and may be paused
    /// again.
    private mutating func letPausedGo() {
        var paused: [(since: Int64, socket: SocketID)] = []
        for slot in 0..<connections.count where connections[slot].flags.contains(.paused) {
            paused.append((connections[slot].lastActiveAt, connections[slot].socket))
        }
        for one in paused.sorted(by: { $0.since < $1.since }) { unblock(one.socket) }
    }
}
