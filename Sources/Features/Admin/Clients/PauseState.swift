import CommandSpecs
import Keyspace

/// CLIENT PAUSE: until when which commands wait. Lives on one core; each core holds its own copy.
package struct PauseState {
    /// What waits.
    package enum Extent: Sendable { case writes, everything }

    package private(set) var until = UnixMillis(rawValue: 0)
    package private(set) var extent = Extent.writes
    /// Somebody has asked for it.
    package private(set) var isRequested = false { didSet { update() } }
    /// A replica is catching up to take over. CLIENT UNPAUSE does not end this.
    package var isForFailover = false { didSet { update() } }
    /// Nothing may change the data, not even expiry or eviction.
    package private(set) var isTimed = false
    /// The disk does not keep up with a snapshot or the log: writes wait for it.
    package var isCongested = false { didSet { update() } }
    /// The node stops: behind its last snapshot there are no writes, whatever clients say.
    package var isForGood = false { didSet { update() } }

    /// The node has become a primary with an overdue `flush_all`: all commands wait for that.
    package var isForFlush = false { didSet { update() } }

    /// A transaction changes the node, and all other clients wait. If the data was frozen before, it stays so until the whole change
    /// is in force: a key that expired between CLIENT UNPAUSE and REPLICAOF would cost a full sync.
    package var isForTransaction = false {
        didSet {
            outlastsTransaction = isForTransaction && isTimed
            update()
        }
    }
    private var outlastsTransaction = false

    /// Stored, like `isTimed`, since requests read it.
    package private(set) var isActive = false

    private mutating func update() {
        isTimed = isRequested || isForFailover || outlastsTransaction
        isActive = isTimed || isCongested || isForGood || isForFlush
    }

    package init() {}

    /// Begins a pause, or makes one that is under way longer or wider.
    package mutating func begin(_ extent: Extent, until end: UnixMillis) {
        if isRequested {
            until = max(until, end)
            if extent == .everything { self.extent = .everything }
        } else {
            until = end
            self.extent = extent
            isRequested = true
        }
    }

    package mutating func end() { isRequested = false }

    /// Whether a command has to wait.
    package func holds(_ flags: CommandFlags) -> Bool {
        flags.contains(.write) ? isActive : isForFlush || isRequested && extent == .everything
    }

    /// Milliseconds until it ends, or until it is looked at again.
    package func remaining(at now: UnixMillis) -> UInt64 {
        isCongested || isForGood || isForFailover || isForTransaction || isForFlush
            ? 1 : UInt64(max(0, until.rawValue - now.rawValue))
    }
}
