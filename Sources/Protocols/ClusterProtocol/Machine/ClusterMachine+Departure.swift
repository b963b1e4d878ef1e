/// A member that is about to stop. If it is a primary, one of its replicas first replaces it by a manual failover.
///
///     primary    PING to each replica ───▶ MFSTART ───▶ pauses writes ───▶ replica of the winner ───▶ `.departed`
///     replica    PONG: can take over       MFSTART      catches up, is elected
///
/// Only one replica is ever asked. Two could both be elected, and the second would lack the writes that the first had taken.
enum Departure {
    case choosing(since: Int64)
    case asked(Member, at: Int64)
    case handingOver(to: Member)
    /// Clients that still use the old slot map get MOVED instead of a closed connection.
    case redirecting(until: Int64)
}

extension ClusterMachine {
    /// How long a replica that has answered waits for a better one.
    private static var choiceMillis: Int64 { 200 }
    /// Longer than a proxy takes to read the topology again: its commands without keys are never redirected.
    private static var redirectMillis: Int64 { 1500 }

    /// Begins the hand-over before a stop. `.departed` follows, whether or not it succeeds, within four times
    /// `manualFailoverTimeout` and two seconds.
    package func depart() {
        guard departure == nil else { return }
        (manualFailover, election) = (nil, nil)
        guard hasStarted, myself.isVoter else { return actions.append(.departed) }
        guard recovery == nil, reachesMajority else {
            return abandonDeparture("this node does not serve its slots")
        }
        departure = .choosing(since: now)
        for replica in replicas(of: myself) { ping(replica) }
    }

    /// Whether this replica would start a manual failover if its primary asked for one.
    var canTakeOver: Bool {
        myself.isReplica && hasCopy && replication.isLinkUp && !options.neverFailsOver && departure == nil
            && !isStopping && !hasDiskTrouble
    }

    /// MFSTART from this replica's primary. Other servers ignore that.
    func takeOver(from head: Member) {
        if canTakeOver, manualFailover == nil { beginManualFailover(from: head, isForced: false) }
    }

    /// A Valkey primary names its successor in the replication stream, and exits without another word on the bus.
    ///
    /// The request stays in the backlog of whoever replaces it, and may reach this node from there. A forced failover would then
    /// lose the new primary's writes. That one has announced itself with an offset that includes the request.
    package func primaryHandsOver(to successor: String, at offset: Int64) {
        guard NodeID(successor) == myself.id, let head = primary(of: myself), head.offset < offset, hasCopy,
            !options.neverFailsOver, departure == nil, !isStopping
        else { return }
        notice("node \(head.id) is shutting down, and has asked this node to take over")
        beginManualFailover(from: head, isForced: true)
    }

    func continueDeparture() {
        guard let departure else { return }
        if case .redirecting(let end) = departure {
            guard now >= end else { return }
            self.departure = nil
            return actions.append(.departed)
        }
        guard myself.isVoter else {
            notice("handed over all slots before the shutdown")
            return self.departure = .redirecting(until: now + Self.redirectMillis)
        }
        switch departure {
        case .choosing, .asked:
            // Also one that an operator has begun.
            if let handover { return self.departure = .handingOver(to: handover.replica) }
            if case .choosing(let start) = departure { chooseSuccessor(since: start) }
            if case .asked(let replica, let time) = departure,
                age(time) > options.manualFailoverTimeout || !replica.isConnected
            {
                abandonDeparture("node \(replica.id) has not begun a failover")
            }
        case .handingOver(let replica):
            guard handover == nil || !replica.isConnected else { return }
            abandonDeparture("node \(replica.id) has not been elected")
        case .redirecting: break
        }
    }

    /// The most up-to-date of the replicas that have answered since `start`, so that a frozen one is passed over.
    private func chooseSuccessor(since start: Int64) {
        let candidates = replicas(of: myself).filter { $0.isConnected && $0.isCoronet && !$0.hasFailed }
        let answered = candidates.filter { $0.pongReceivedAt ?? .min >= start }
        let isComplete = answered.count == candidates.count
        if let best = answered.filter({ $0.canTakeOver }).max(by: { $0.offset < $1.offset }) {
            guard isComplete || age(start) >= Self.choiceMillis else { return }
            notice("asking node \(best.id) to take over before the shutdown")
            send(message(.manualFailover), to: [best])
            departure = .asked(best, at: now)
        } else if isComplete || age(start) > options.manualFailoverTimeout {
            abandonDeparture("no replica is in sync and able to take over")
        }
    }

    private func abandonDeparture(_ reason: String) {
        warn("shutting down without a failover: \(reason)")
        departure = nil
        actions.append(.departed)
    }
}
