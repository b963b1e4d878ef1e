import Hooks
import Links
import ReplicationProtocol

/// A FAILOVER under way: pause writes, wait for a replica to catch up, follow it with `PSYNC … FAILOVER`.
struct Failover {
    enum Stage: Equatable {
        case pausing
        case waiting(offset: Int64)
        case handingOver
    }

    let request: FailoverRequest
    let deadline: Int64
    var stage = Stage.pausing
}

// On the first core unless said otherwise.
extension ReplicationState {
    /// Begins or aborts a failover. Returns the error reply if it cannot.
    mutating func requestFailover(_ request: FailoverRequest, _ links: inout Links) -> String? {
        if request.isAbort {
            guard coordinator.failover != nil else { return "ERR No failover in progress." }
            abortFailover(because: "FAILOVER ABORT", &links)
            return nil
        }
        if coordinator.failover != nil { return "ERR FAILOVER already in progress." }
        if isReplica || coordinator.target != nil {
            return "ERR FAILOVER is not valid when server is a replica."
        }
        if let refusal = request.refusal(by: shared.roster) { return refusal }
        coordinator.failover = Failover(
            request: request, deadline: request.timeoutMillis.map { clock + $0 } ?? .max)
        pauseWrites(millis: .max / 2, isForCluster: false)
        return nil
    }

    mutating func advanceFailover(_ links: inout Links) {
        guard let failover = coordinator.failover, case .waiting(let offset) = failover.stage else { return }
        let (request, isLate) = (failover.request, clock >= failover.deadline)
        shared.offsets.wakeAtNextUpdate(id)
        guard
            let successor = request.successor(in: shared.roster, offset: offset)
                ?? (isLate && request.isForced ? request.target : nil)
        else {
            return isLate ? abortFailover(because: "no replica caught up before the time-out", &links) : ()
        }
        logger.notice("replication: handing over to \(successor) at offset \(offset)")
        coordinator.failover?.stage = .handingOver
        setPrimary(successor, &links)
    }

    /// The primary has accepted this node's PSYNC.
    mutating func finishFailover() {
        if coordinator.failover.take() != nil { resumeWrites() }
    }

    mutating func abortFailover(because reason: String, _ links: inout Links) {
        logger.warning("replication: failover aborted: \(reason)")
        setPrimary(nil, &links)
        finishFailover()
    }

    // MARK: Pausing writes

    /// Stops writes, expiry and eviction for so long at most, and requests `.writesPaused` once the stream stands still.
    package mutating func pauseWritesForCluster(millis: Int64) {
        pauseWrites(millis: millis, isForCluster: true)
    }

    private mutating func pauseWrites(millis: Int64, isForCluster: Bool) {
        isInUse = true
        coordinator.pauseEnd = clock + millis
        coordinator.pauseCount += 1
        step(
            prepare: .setFailoverPause(true), .wake,
            finish: .writesPaused(number: coordinator.pauseCount, isForCluster: isForCluster))
    }

    mutating func writesPaused(_ number: Int, isForCluster: Bool) {
        // A pause that has ended meanwhile has no final offset.
        guard coordinator.pauseCount == number, coordinator.pauseEnd != nil else { return }
        if isForCluster {
            request(.writesPaused(offset: journal.offset))
        } else {
            coordinator.failover?.stage = .waiting(offset: journal.offset)
        }
    }

    /// Paused commands are dispatched again, once the node has the role that it is changing to.
    package mutating func resumeWrites() {
        guard coordinator.pauseEnd != nil else { return }
        coordinator.pauseEnd = 0
        request(.runAgain)
    }

    mutating func endFailoverPause() {
        coordinator.pauseEnd = nil
        if coreCount == 1 { setFailoverPause(false) } else { broadcast(.setFailoverPause(false)) }
    }

    /// On every core.
    mutating func setFailoverPause(_ isOn: Bool) {
        isPausedForFailover = isOn
        request(.setFailoverPause(isOn))
    }
}
