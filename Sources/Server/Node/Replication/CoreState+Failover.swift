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

// On the first core.
extension CoreState {
    /// Begins or aborts a failover. Returns the error reply if it cannot.
    mutating func requestFailover(_ request: FailoverRequest) -> String? {
        let coordinator = replication.coordinator
        if request.isAbort {
            guard coordinator.failover != nil else { return "ERR No failover in progress." }
            abortFailover(because: "FAILOVER ABORT")
            return nil
        }
        if coordinator.failover != nil { return "ERR FAILOVER already in progress." }
        if replication.isReplica || coordinator.target != nil {
            return "ERR FAILOVER is not valid when server is a replica."
        }
        if let refusal = request.refusal(by: node.replication.roster) { return refusal }
        coordinator.failover = Failover(
            request: request, deadline: request.timeoutMillis.map { replicationClock + $0 } ?? .max)
        pauseWritesForFailover(millis: .max / 2) {
            $0.replication.coordinator.failover?.stage = .waiting(offset: $1)
        }
        return nil
    }

    mutating func advanceFailover() {
        guard let failover = replication.coordinator.failover, case .waiting(let offset) = failover.stage
        else { return }
        let (request, isLate) = (failover.request, replicationClock >= failover.deadline)
        guard
            let successor = request.successor(in: rosterAwaitingAck(), offset: offset)
                ?? (isLate && request.isForced ? request.target : nil)
        else {
            return isLate ? abortFailover(because: "no replica caught up before the time-out") : ()
        }
        logger.notice("replication: handing over to \(successor) at offset \(offset)")
        replication.coordinator.failover?.stage = .handingOver
        setPrimary(successor)
    }

    /// The primary has accepted this node's PSYNC.
    mutating func finishFailover() {
        if replication.coordinator.failover.take() != nil { resumeWritesAfterFailover() }
    }

    mutating func abortFailover(because reason: String) {
        logger.warning("replication: failover aborted: \(reason)")
        setPrimary(nil)
        finishFailover()
    }

    /// Stops writes, expiry and eviction for so long at most, and reports the offset at which the stream then stands.
    mutating func pauseWritesForFailover(
        millis: Int64, then paused: @escaping @Sendable (inout CoreState, Int64) -> Void
    ) {
        let coordinator = replication.coordinator
        replication.isInUse = true
        coordinator.pauseEnd = replicationClock + millis
        coordinator.pauseCount += 1
        let number = coordinator.pauseCount
        stepAfterPendingWrites {
            $0.setFailoverPause(true)
        } step: { _ in
        } finish: { state in
            let coordinator = state.replication.coordinator
            // A pause that has ended meanwhile has no final offset.
            if coordinator.pauseCount == number, coordinator.pauseEnd != nil {
                paused(&state, state.node.journal.offset)
            }
        }
    }

    /// Paused commands are dispatched again, once the node has the role that it is changing to.
    mutating func resumeWritesAfterFailover() {
        guard replication.coordinator.pauseEnd != nil else { return }
        replication.coordinator.pauseEnd = 0
        slice.hasLeftWork = true
    }

    mutating func endFailoverPause() {
        replication.coordinator.pauseEnd = nil
        if coreCount == 1 { setFailoverPause(false) } else { tellAllCores { $0.setFailoverPause(false) } }
    }
}
