import Wire

/// A node's replicas and what they have acknowledged.
package struct ReplicaRoster: Sendable {
    /// Under the names that INFO uses.
    package enum Stage: String, Sendable {
        case awaitingSnapshot = "wait_bgsave"
        case receivingSnapshot = "send_bulk"
        /// It gets the stream, and is still far from its end.
        case catchingUp = "catch_up"
        case online

        package var getsStream: Bool { self == .catchingUp || self == .online }
    }

    /// What sets a tool that follows the stream apart from a replica.
    package struct Role: Sendable {
        /// It cannot take over, so it counts for neither WAIT nor `min-replicas-to-write`.
        package var isImport = false
        /// INFO gives its port as -1, which Sentinel ignores.
        package var hidesPort = false

        package init() {}
    }

    package struct Replica: Sendable {
        /// The client ID of its connection.
        package let id: UInt64
        package let address: NodeAddress
        package var role = Role()
        package var stage = Stage.awaitingSnapshot
        /// Nil before its first acknowledgement.
        package var offset: Int64?
        package var acknowledgedAt: Int64
        /// How far its AOF is on the disk; nil if it has not said.
        package var syncedOffset: Int64?
        /// What waits on the disk for it; nil unless it is in a full sync, or catching up after one.
        package var spooledBytes: Int?
        /// The end of the stream when it connected. There may be no samples of what came before.
        var joined: (offset: Int64, at: Int64) = (0, 0)
        /// Set if it ignores invalidations by tag: it has those before `covered` as the DELs before `deletions`.
        var limit: (covered: Int64, deletions: Int64)?

        /// What `offset` or `syncedOffset` counts for when a client waits.
        package func counted(_ offset: Int64?) -> Int64? {
            guard let offset, let limit else { return offset }
            return offset < limit.deletions ? nil : min(offset, limit.covered)
        }
    }

    package private(set) var replicas: [Replica] = []
    /// When the bytes after an offset were written, oldest first. At `samplesMax` every other one is dropped.
    private var samples: [(offset: Int64, time: Int64)] = []
    private var sampledOffset: Int64 = 0
    private static let samplesMax = 1024

    package init() {}

    package mutating func add(
        _ id: UInt64, address: NodeAddress, role: Role = Role(), streamOffset: Int64, now: Int64
    ) {
        if replicas.isEmpty { (samples, sampledOffset) = ([], streamOffset) }
        replicas.append(
            Replica(id: id, address: address, role: role, acknowledgedAt: now, joined: (streamOffset, now)))
    }

    package mutating func remove(_ id: UInt64) { replicas.removeAll { $0.id == id } }

    package mutating func set(_ id: UInt64, to stage: Stage, now: Int64) {
        guard let index = replicas.firstIndex(where: { $0.id == id }) else { return }
        (replicas[index].stage, replicas[index].acknowledgedAt) = (stage, now)
    }

    package mutating func acknowledge(_ id: UInt64, offset: Int64, now: Int64) {
        guard let index = replicas.firstIndex(where: { $0.id == id }) else { return }
        replicas[index].offset = max(offset, replicas[index].offset ?? 0)
        replicas[index].acknowledgedAt = now
        let slowest = replicas.reduce(Int64.max) { min($0, $1.offset ?? 0) }
        if let needed = samples.lastIndex(where: { $0.offset <= slowest }) { samples.removeFirst(needed) }
    }

    package mutating func count(_ id: UInt64, upTo covered: Int64, withDeletionsUpTo deletions: Int64) {
        guard let index = replicas.firstIndex(where: { $0.id == id }) else { return }
        replicas[index].limit = (covered, deletions)
    }

    package mutating func noteCatchUp(of id: UInt64, spooledBytes: Int?) {
        guard let index = replicas.firstIndex(where: { $0.id == id }) else { return }
        replicas[index].spooledBytes = spooledBytes
    }

    /// FACK
    package mutating func acknowledge(_ id: UInt64, syncedOffset: Int64) {
        guard let index = replicas.firstIndex(where: { $0.id == id }) else { return }
        replicas[index].syncedOffset = max(syncedOffset, replicas[index].syncedOffset ?? -1)
    }

    /// The stream has grown to `offset`.
    package mutating func noteStream(at offset: Int64, now: Int64) {
        guard offset > sampledOffset else { return }
        defer { sampledOffset = offset }
        if let last = samples.last, last.time >= now { return }
        if samples.count == Self.samplesMax {
            for index in 0..<samples.count / 2 { samples[index] = samples[2 * index] }
            samples.removeLast(samples.count / 2)
        }
        samples.append((sampledOffset, now))
    }

    /// How many count for `min-replicas-to-write`.
    package func count(heardWithinSeconds seconds: Int64, now: Int64) -> Int {
        replicas.count {
            $0.stage == .online && !$0.role.isImport && (now - $0.acknowledgedAt) / 1000 <= seconds
        }
    }

    /// The age of the oldest write that a replica has not acknowledged.
    package func lagMillis(of replica: Replica, now: Int64) -> Int64 {
        let offset = replica.offset ?? 0
        let least = replica.offset != nil && offset < replica.joined.offset ? now - replica.joined.at : 0
        guard offset < sampledOffset,
            let sample = samples.last(where: { $0.offset <= offset }) ?? samples.first
        else { return max(0, least) }
        return max(0, least, now - sample.time)
    }
}
