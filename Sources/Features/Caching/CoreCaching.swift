import Access
import CacheTables
import Configuration
import Hooks
import Keyspace
import Reactor
import Synchronization

/// One core's part of leases, client-side caching and hot keys, besides the tables in its shard. Lives on that core.
package struct CoreCaching {
    package enum Message: Sendable {
        /// A client has turned tracking on or off, or changed its options.
        case setTracking(TrackingOptions?, of: ClientAddress, serial: Int)
        /// The answer to that, unless tracking was turned off.
        case trackingSet(of: ClientID, serial: Int)
        /// To the keys' core, no later than the reads themselves.
        case reads(TrackedReads)
        case flushed(on: CoreID)
        /// From the keys' core to the core of the tracking clients.
        case invalidations([Notice])
        /// From there to the core of the target of a REDIRECT.
        case redirected([RedirectedInvalidation])
        /// The target has missed invalidations of one tracking client, or with nil of any.
        case redirectBroken(target: ClientAddress, of: ClientID?)

        case waitForLease(LeaseWaiter, LeaseName)
        case cancelLeaseWait(of: ClientAddress, LeaseName)
        case leaseWaitEnded(ClientID)
        case cancelReadWait(of: ClientAddress, LeaseName)
        case releaseLease(LeaseName, token: Int64)

        case hotKeys([HotKey])
        case copy(ReadCopy)
        case copyAcknowledged(ReadCopy)
        case activateCopy(ReadCopy)
    }

    package enum Request {
        /// Send ahead of the turn's other mail to that core, and behind a fence.
        case sendFirst(Message, to: CoreID)
        /// For each client, call `invalidate`.
        case invalidate([Notice])
        /// For each client, write it if `goesAtOnce`. Otherwise call `invalidate`, and then write what `takeHeld` gives.
        case deliver([Notice])
        /// Call `sendRedirects`.
        case sendRedirects
        /// For each, call `accept`, and write it or what `takeHeld` gives.
        case redirect([RedirectedInvalidation])
        /// Send the frame, which lacks its first byte, if `Recipient.wantsBrokenRedirect` says so.
        case reportBrokenRedirect(ClientID, frame: [UInt8], isRepeated: Bool)

        /// Call `park`, and run the request if that declines.
        case park(LeaseWaiter, LeaseName)
        /// Answer `busy` in place of running the request.
        case answerBusy(LeaseWaiter)
        /// The client's wait for a lease is over: it goes on when its reply has come.
        case resume(ClientID)

        /// Tell this core's subscribers of `HotKey.channel`.
        case announce([HotKey])
    }

    package var actions = Actions<Message, Request>()
    /// The end of each turn has something to look at.
    package internal(set) var hasWork = false
    /// When the core has to wake for it.
    package internal(set) var deadline: Instant?
    /// When `closeWindow` is due.
    package internal(set) var windowEnd = Instant.past
    package var copies = ReadCopies()

    let id: CoreID
    let coreCount: Int
    let shared: NodeCaching
    private(set) var settings: CachingSettings
    private(set) var maxMemory = 0

    /// Clients of any core that wait for a key of this shard.
    var leaseQueues: [LeaseName: LeaseQueue] = [:]
    var leaseQueuesDue: Instant?
    /// This core's clients that wait, and where.
    var leaseWaits: [ClientID: (owner: CoreID, name: LeaseName, words: RequestCopy)] = [:]
    package private(set) var stampedePrefixes = StampedePrefixes()
    /// This core's clients whose plain reads wait.
    var readWaits: [ClientID: ReadWaits] = [:]
    var repeatCount: UInt32 = 0

    package internal(set) var trackers = FlatMap<ClientID, Tracker>()
    var trackerSerial = 0
    /// The command that is being routed is a tracked read of one key of another core.
    package var tracksHop = false
    /// It is a tracked read whose keys have been entered already, ahead of its connection's writes in the wave.
    package var hasTrackedAtOnce = false
    /// By owner: reads of this turn, in mail that has not left yet.
    var openReads = FlatMap<Int, TrackedReads>()
    /// Invalidations that cannot be written yet, each within `Invalidation.bytesMax`.
    var held = FlatMap<ClientID, Invalidation>()
    /// This core's clients that have been sent another client's invalidations.
    var redirectTargets = FlatMap<ClientID, Bool>()
    /// By the core of their targets, until the request `sendRedirects` is carried out.
    var redirects = FlatMap<Int, [RedirectedInvalidation]>()
    /// The cores that have reported a flush, and when to stop waiting for the others.
    var flush: (cores: Set<CoreID>, deadline: Instant)?
    /// The tracking table is above its limit, or has forgotten keys left to free.
    var isTrimming = false
    var invalidationsSent = 0
    package var pacing = BroadcastPacing()
    /// What a user may see of the last broadcast of this turn. The next listener is likely to be the same user.
    var lastFiltered: (user: User, changed: Invalidation, visible: Invalidation)?

    var windowStart = Instant.past
    var announcedAt: [LeaseName: Instant] = [:]
    var announcements = 0

    package init(id: CoreID, coreCount: Int, shared: NodeCaching, settings: CachingSettings) {
        (self.id, self.coreCount, self.shared, self.settings) = (id, coreCount, shared, settings)
    }

    var shares: Thresholds { Thresholds(maxMemory > 0 ? maxMemory : .max, cores: coreCount) }

    /// Follows the settings and the shard's role.
    package mutating func apply(
        _ settings: CachingSettings, maxMemory: Int, on shard: inout Shard,
        at now: UnixMillis
    ) {
        (self.settings, self.maxMemory) = (settings, maxMemory)
        shard.observation.leases.countMax = min((settings.leasesMax - 1) / coreCount + 1, shares.leaseCount)
        shard.tagging.fence.namesMax = min(TagFence.namesMax, shares.fencedTagCount)
        shard.tagging.countMax = settings.tagsMax
        if shard.isReplica { shard.observation.leases.voidExplicit() }
        if shard.observation.leases.refusal != nil { shard.observation.leases.voidAll { _, _ in true } }
        stampedePrefixes = StampedePrefixes(settings.stampedePrefixes)
        shard.observation.leases.setStampedePrefixes(stampedePrefixes)
        shard.observation.leases.stampede.leaseMillis = Int64(settings.stampedeLeaseMillis)
        shard.observation.leases.stampede.waitFactor = Int64(settings.stampedeWaitFactor)
        // Plain reads leave half of the table to LEASE.GET.
        shard.observation.leases.stampede.countMax = max(
            1, min(shard.observation.leases.countMax / 2, shares.implicitLeaseCount))
        if !settings.copiesHotKeys { chooseCopiedKeys(on: &shard, at: now) }
        guard settings.samplesKeys != (shard.observation.sketch != nil) else { return }
        shard.observation.sketch = settings.samplesKeys ? HotKeySketch() : nil
        (shard.observation.countdown, shard.observation.sampleDistance) = (1, 0)
    }

    /// After the turn's work: notes what is left, and when it is due.
    package mutating func endTurn() {
        deadline = isTrimming ? .past : earlier(earlier(leaseQueuesDue, flush?.deadline), pacing.deadline)
        lastFiltered = nil
        hasWork = deadline != nil || !held.isEmpty
    }

    package mutating func receive(
        _ message: Message, on shard: inout Shard, locks: some KeyLocks, at instant: Instant
    ) {
        switch message {
        case .setTracking(let options, let client, let serial):
            setOptions(options, of: client, on: &shard)
            guard options != nil else { break }
            actions.append(.send(.trackingSet(of: client.clientID, serial: serial), to: CoreID(client.core)))
        case .trackingSet(let client, let serial):
            if let tracker = trackers[client], tracker.serial == serial { tracker.unawareCores -= 1 }
        case .reads(let mail):
            let clients = mail.clients
            mail.keys.forEachKey { shard.remember($1, for: clients[$0]) }
        case .flushed(let core): noteFlush(on: core, at: instant)
        case .invalidations(let items):
            for item in items { shared.release(item.keys) }
            actions.request(.deliver(items))
        case .redirected(let redirected):
            for item in redirected { shared.release(item.keys) }
            actions.request(.redirect(redirected))
        case .redirectBroken(let target, let client):
            for client in client.map({ [$0] }) ?? trackers.keys {
                breakRedirect(of: client, to: target)
            }

        case .waitForLease(let waiter, let name): actions.request(.park(waiter, name))
        case .cancelLeaseWait(let client, let name): dismiss(client, from: name)
        case .cancelReadWait(let client, let name):
            leaseQueues[name]?.waiters.removeAll { $0.client == client && $0.isPlainRead }
            if leaseQueues[name]?.waiters.isEmpty == true { leaseQueues[name] = nil }
        case .releaseLease(let name, let token): shard.observation.leases.release(name, token: token)
        case .leaseWaitEnded(let client):
            leaseWaits[client] = nil
            actions.request(.resume(client))

        case .hotKeys(let news): actions.request(.announce(news))
        case .copy(let copy):
            copies.table.insert(copy, on: id.index)
            actions.append(.send(.copyAcknowledged(copy), to: CoreID(copy.owner)))
        case .copyAcknowledged(let copy):
            // The activation follows the owner's mail to itself, which may hold a write of its own clients.
            if shard.observation.copied.acknowledge(copy) {
                actions.append(.send(.activateCopy(copy), to: id))
            }
        case .activateCopy(let copy): locks.isLocked(hash: copy.hash) ? copy.revoke() : copy.activate()
        }
    }

    mutating func sendToOtherCores(_ message: Message) {
        for core in 0..<coreCount where core != id.index { actions.append(.send(message, to: CoreID(core))) }
    }
}

/// Bounds the invalidations on their way between cores. Shared.
package final class NodeCaching: Sendable {
    private let mailBytes = Atomic(0)
    private let mailBytesMax: Int

    package init(mailBytesMax: Int = 256 << 20) { self.mailBytesMax = mailBytesMax }

    /// What to send for an invalidation: beyond the bound, the client is told to drop everything instead.
    func admit(_ invalidation: Invalidation) -> Invalidation {
        guard mailBytes.load(ordering: .relaxed) < mailBytesMax else { return .everything }
        mailBytes.add(invalidation.byteCount, ordering: .relaxed)
        return invalidation
    }

    /// What `admit` has returned has arrived.
    func release(_ invalidation: Invalidation) {
        mailBytes.subtract(invalidation.byteCount, ordering: .relaxed)
    }
}
