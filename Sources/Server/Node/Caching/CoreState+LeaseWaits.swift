import CacheTables
import Commands
import Hooks
import Keyspace
import Reactor
import Wire

/// A `LEASE.GET ... WAIT` that has not run yet. A connection has one at most.
struct LeaseWaiter: Sendable {
    let client: ClientAddress
    /// Holds just that request.
    let batch: HopBatch
    let deadline: Instant
}

/// The waiters for one key, oldest first.
struct LeaseQueue {
    var waiters: [LeaseWaiter] = []
    /// When the lease or the earliest wait ends.
    var due = Instant(nanoseconds: .max)
}

// A waiting request is parked on the core that owns its key, and runs once: when it would no longer be answered `busy`, or when
// its time is over.
extension CoreState {
    // MARK: The client's core

    /// Nil if the command is to run like any other.
    mutating func waitForLease(_ index: Int, _ call: borrowing Call) -> Progress? {
        guard call.arguments.count > 3, !call.flags.contains(.holdsKeys),
            let millis = LeaseRequest(call.arguments)?.waitMillis, millis > 0
        else { return nil }
        let owner = owner(of: call.arguments[1])
        if owner == id, ordering.locks.isIdle, Leases.prospect(of: call, on: &shard) == .value { return nil }
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }

        let (socket, name) = (connections[index].socket, call.leaseName)
        let batch = outbox.emptyBatch()
        batch.timeOfHolders = nil
        batch.body.append(
            call, from: .connection(socket, ticket: awaitPlace(slot: index, for: call)),
            version: connections[index].reply.version)
        batch.body.charge(to: replyAccount(index))
        // The slot may move while the request waits.
        if cluster.isOn { batch.body.requests[0].flags.insert(.checksKeys) }
        if connections[index].flags.contains(.corePort) {
            batch.body.requests[0].flags.insert(.redirectsToCore)
        }
        batch.body.requests[0].usesOtherPort = cluster.isOn && usesOtherPort(index)
        connections[index].flags.remove(.asking)
        connections[index].lastCommand = .init(call)

        let waiter = LeaseWaiter(
            client: ClientAddress(socket, on: id), batch: batch,
            deadline: instant.advanced(byMillis: UInt64(millis)))
        caching.leaseWaits[socket] = (owner, name)
        tell(owner) { $0.park([waiter], for: name) }
        addToFlushList(slot: index)
        blockOpenEnded(slot: index)
        return .stopAfter
    }

    /// The client has left or closed its side, so it must not inherit a lease. False if it is not waiting.
    mutating func cutLeaseWaitShort(_ index: Int) -> Bool {
        guard let wait = caching.leaseWaits[connections[index].socket] else { return false }
        let client = ClientAddress(connections[index].socket, on: id)
        tell(wait.owner) { $0.dismiss(client, from: wait.name) }
        return true
    }

    // MARK: The key's core

    mutating func serveLeaseWaiters() {
        var names = exchange(&shard.observation.leases.ended, with: [])
        if instant >= caching.leaseQueuesDue || isStopping {
            caching.leaseQueuesDue = Instant(nanoseconds: .max)
            for (name, queue) in caching.leaseQueues {
                if instant >= queue.due || isStopping {
                    names.append(name)
                } else {
                    caching.leaseQueuesDue = min(caching.leaseQueuesDue, queue.due)
                }
            }
        }
        for name in names {
            if let queue = caching.leaseQueues.removeValue(forKey: name) { park(queue.waiters, for: name) }
        }
    }

    /// Runs those that need not wait, and queues the others.
    private mutating func park(_ waiters: [LeaseWaiter], for name: LeaseName) {
        var retry: Instant?
        for waiter in waiters {
            retry = retry ?? nextAttempt(of: waiter.batch.body)
            guard let retry, instant < waiter.deadline, !isStopping else {
                run(waiter)
                continue
            }
            let due = min(retry, waiter.deadline, caching.leaseQueues[name]?.due ?? retry)
            caching.leaseQueues[name, default: LeaseQueue()].waiters.append(waiter)
            caching.leaseQueues[name]?.due = due
            caching.leaseQueuesDue = min(caching.leaseQueuesDue, due)
            caching.hasWork = true
        }
    }

    /// Nil if the request can run now.
    private mutating func nextAttempt(of body: borrowing HopBatch.Body) -> Instant? {
        chooseExpiryView(for: [])
        let call = body.call(of: body.requests[0], at: now, tuning)
        if cluster.isOn, redirection(of: call, usesOtherPort: false) != nil { return nil }
        switch Leases.prospect(of: call, on: &shard) {
        case .value: return nil
        // Behind a lock, all waiters would run at once, and all but one would find the key busy.
        case .lease: return ordering.locks.areLocked(lockKeys(of: call)) ? instant.advanced(byMillis: 1) : nil
        case .busy(let end): return instant.advanced(byMillis: UInt64(max(1, end.rawValue - now.rawValue)))
        }
    }

    private mutating func run(_ waiter: LeaseWaiter) {
        let keys = [Locks.Key(hash: waiter.batch.body.requests[0].hash.rawValue)]
        if ordering.locks.areLocked(keys) {
            ordering.locks.wait(waiter.batch, for: keys)
        } else {
            serveWaiting(waiter.batch)
        }
        resume(waiter.client)
    }

    private mutating func dismiss(_ client: ClientAddress, from name: LeaseName) {
        guard let place = caching.leaseQueues[name]?.waiters.firstIndex(where: { $0.client == client }),
            let batch = caching.leaseQueues[name]?.waiters.remove(at: place).batch
        else { return }
        if caching.leaseQueues[name]?.waiters.isEmpty == true { caching.leaseQueues[name] = nil }
        batch.body.replies.version = batch.body.requests[0].version
        Leases.writeBusy(to: &batch.body.replies)
        batch.body.replyEnds.append(batch.body.replies.buffer.count)
        outbox.post(.replies(batch), to: batch.origin)
        resume(client)
    }

    private mutating func resume(_ client: ClientAddress) {
        tell(CoreID(client.core)) { state in
            state.caching.leaseWaits[client.socket] = nil
            guard state.isCurrent(client.socket) else { return }
            state.connections[Int(client.socket.slot)].flags.remove(.openEnded)
            state.resumeWhenAnswered.append(client.socket)
        }
    }
}
