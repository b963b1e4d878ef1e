import Wire

/// Why some slots are not served, as one member sees it.
package struct SlotOutage: Equatable, Sendable {
    package enum Cause: Equatable, Sendable {
        case noMajority(reachable: Int, voters: Int)
        case noOwner(slots: Int)
        /// This primary has restarted, and compares its data with that of its replicas.
        case restarted
        /// It has lost its AOF, and this replica does not answer.
        case awaitsReplica(id: String)
        // In the other cases a primary has failed.
        case noReplica
        /// It answers again, and does not serve yet.
        case returning
        /// Nil if the wait has no end, or another member counts it.
        case savedWrites(secondsLeft: Int64?)
        /// The same, and the primary is back.
        case loadingSavedWrites
        case failoverIsOff
        case neverSynced
        case copyIsTooOld
        case notElectedYet
    }

    package let cause: Cause
    /// The addresses of the primary, and of its replica with the most data. Empty if the cause has none.
    package var primary = ""
    package var replica = ""
    /// FORCE would not help: Redis lets it expire while it backs off from a refused election, and Valkey asks as it does without it.
    package var needsTakeover = false
}

extension ClusterMachine {
    /// The causes, at most one for each shard, and that of its own shard first. Empty while all slots are served, and on a node that knows of no slots.
    var outages: [SlotOutage] {
        guard hasStarted, census.voters > 0, !isUp || census.coveredSlots < Slot.count else { return [] }
        guard reachesMajority else {
            return [SlotOutage(cause: .noMajority(reachable: census.reachableVoters, voters: census.voters))]
        }
        let failed = peers.filter { $0.isVoter && $0.hasFailed }
        var all = (failed.filter { $0.id == myself.primaryID } + failed.filter { $0.id != myself.primaryID })
            .map(outage)
        if let recovery {
            let missing = replicas(of: myself).first { recovery.hasWarned && $0.flags.isUnreachable }
            all.insert(SlotOutage(cause: missing.map { .awaitsReplica(id: "\($0.id)") } ?? .restarted), at: 0)
        }
        let unowned = members.reduce(Slot.count) { $0 - $1.slots.count }
        return unowned > 0 ? all + [SlotOutage(cause: .noOwner(slots: unowned))] : all
    }

    private func outage(of head: Member) -> SlotOutage {
        func offset(of replica: Member) -> Int64 { replica === myself ? advertisedOffset : replica.offset }
        func merit(of replica: Member) -> (Int64, Int) {
            // What a replica has loaded from its files does not count in an election, but FORCE keeps it.
            let copy = replica === myself ? loadedCopy : replica.copy
            let loaded = copy?.hasKeys == true ? max(1, copy?.position?.offset ?? 0) : 0
            return (max(offset(of: replica), loaded), replica.flags.has(.noFailover) ? 0 : 1)
        }
        func text(_ member: Member) -> String { "\(member.address.ip):\(member.address.port)" }
        let live = replicas(of: head).filter { !$0.flags.isUnreachable }
        let willing = live.filter { !$0.flags.has(.noFailover) }
        guard let best = live.max(by: { merit(of: $0) < merit(of: $1) })
        else { return SlotOutage(cause: .noReplica, primary: text(head)) }
        let cause: SlotOutage.Cause
        if isBack(head), head.id != myself.primaryID || head.restartFlags.contains(.recovering) {
            cause = .returning
        } else if willing.isEmpty {
            cause = .failoverIsOff
        } else if willing.allSatisfy({ isWithheld($0, under: head) }) {
            let left = head.savedWrites?.announcedAt.map { waitMillis(of: best) - age($0) } ?? 0
            cause =
                isLoading(head)
                ? .loadingSavedWrites : .savedWrites(secondsLeft: left > 0 ? left / 1000 + 1 : nil)
        } else if willing.allSatisfy({ $0 === myself ? cannotStand : $0.cannotStand || $0.offset == 0 }) {
            cause = willing.allSatisfy { offset(of: $0) == 0 } ? .neverSynced : .copyIsTooOld
        } else {
            cause = .notElectedYet
        }
        return SlotOutage(
            cause: cause, primary: text(head), replica: text(best),
            needsTakeover: best !== myself && !best.isCoronet && isWithheld(best, under: head))
    }
}
