import CacheTables
import Configuration
import Hooks
import Keyspace
import Reactor
import Synchronization

/// One core's part of leases, client-side caching and hot keys, besides the tables in its shard.
struct CachingState {
    /// Something has to be looked at in every turn.
    var hasWork = false
    /// When the core has to wake for it.
    var deadline = Instant(nanoseconds: .max)

    /// Clients of any core that wait for a key of this shard.
    var leaseQueues: [LeaseName: LeaseQueue] = [:]
    var leaseQueuesDue = Instant(nanoseconds: .max)
    /// This core's clients that wait, and where.
    var leaseWaits: [SocketID: (owner: CoreID, name: LeaseName)] = [:]

    var trackers: [SocketID: Tracker] = [:]
    /// By owner: reads of this turn, in mail that has not left yet.
    var openReads: [CoreID: TrackedReads] = [:]
    /// Invalidations that cannot be written yet, each within `Invalidation.bytesMax`.
    var held: [SocketID: Invalidation] = [:]
    /// This core's connections that have been sent another client's invalidations.
    var redirectTargets: Set<SocketID> = []
    /// The cores that have reported a flush, and when to stop waiting for the others.
    var flush: (cores: Set<CoreID>, deadline: Instant)?
    var invalidationsSent = 0

    var windowStart = Instant.past
    var windowEnd = Instant.past
    var announcedAt: [LeaseName: Instant] = [:]
    var announcements = 0
    var copies = ReadCopyState()
}

final class SharedCaching: Sendable {
    /// Invalidations on their way between cores. Beyond the limit, clients are told to drop everything instead.
    let mailBytes = Atomic(0)
    static var mailBytesMax: Int { 256 << 20 }
}

extension ClientAddress {
    init(_ socket: SocketID, on core: CoreID) {
        self.init(core: core.index, connection: UInt64(socket.generation) << 32 | UInt64(socket.slot))
    }

    var socket: SocketID {
        SocketID(slot: UInt32(truncatingIfNeeded: connection), generation: UInt32(connection >> 32))
    }
}

extension CoreState {
    /// At the end of a turn, before its replies and mail leave.
    @inline(__always)
    mutating func advanceCaching() {
        if shard.observation.copied.count != 0 { tendCopies() }
        if caching.hasWork || shard.observation.isActive || instant >= caching.windowEnd {
            performCachingWork()
        }
    }

    @inline(never)
    private mutating func performCachingWork() {
        if instant >= caching.windowEnd {
            tuneCaching()
            closeHotKeyWindow()
            chooseCopiedKeys()
            shard.observation.leases.sweep(at: now.rawValue)
            shard.updateObservation()
        }
        serveLeaseWaiters()
        let isBehind = advanceTracking()
        caching.deadline =
            isBehind
            ? .past : min(caching.leaseQueuesDue, caching.flush?.deadline ?? Instant(nanoseconds: .max))
        caching.hasWork = caching.deadline.nanoseconds != .max || !caching.held.isEmpty
    }

    /// Follows the settings and the role.
    mutating func tuneCaching() {
        shard.observation.leases.countMax = (tuning.caching.leasesMax - 1) / coreCount + 1
        if shard.isReplica { shard.observation.leases.voidAll { _, _ in true } }
        if !tuning.caching.copiesHotKeys { chooseCopiedKeys() }
        guard tuning.caching.samplesKeys != (shard.observation.sketch != nil) else { return }
        shard.observation.sketch = tuning.caching.samplesKeys ? HotKeySketch() : nil
        (shard.observation.countdown, shard.observation.sampleDistance) = (1, 0)
    }

    /// The connection is closed or reset.
    mutating func endCaching(_ index: Int) {
        if connections[index].flags.contains(.tracking) { setTracking(nil, target: nil, of: index) }
        if !caching.held.isEmpty || !caching.redirectTargets.isEmpty { dropInvalidations(of: index) }
        _ = cutLeaseWaitShort(index)
    }

    /// Counts toward `used_memory`.
    var cachingBytes: Int {
        shard.observation.leases.byteCount + shard.observation.tracking.byteCount
            + shard.observation.copied.byteCount + caching.copies.table.byteCount
    }
}
