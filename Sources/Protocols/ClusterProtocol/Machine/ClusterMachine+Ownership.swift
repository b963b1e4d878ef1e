// Roles and slots. Of two claims to a slot, the one with the higher config epoch wins.
extension ClusterMachine {
    func learnRoleAndSlots(of sender: Member, _ message: BusMessage, on link: LinkID) {
        if let primaryID = message.primaryID {
            learn(sender, replicates: byID[primaryID], message)
        } else {
            applyClaim(of: sender, to: message.slots, epoch: message.configEpoch)
            resolveEpochCollision(with: sender)
        }
        guard message.slots != (primary(of: sender) ?? sender).slots else { return }
        for owner in members where owner !== sender && owner.configEpoch > message.configEpoch {
            let owned = owner.slots.subtracting(owner.disowned)
            if owned.intersection(message.slots).isEmpty, owner.id != message.primaryID { continue }
            send(self.message(.update, .update(owner.id, configEpoch: owner.configEpoch, owned)), on: link)
        }
    }

    private func learn(_ sender: Member, replicates primary: Member?, _ message: BusMessage) {
        guard !sender.isReplica || sender.primaryID != primary?.id else { return }
        if sender.isVoter {
            // Sent before its promotion, and overtaken on the other link.
            if message.currentEpoch < sender.configEpoch { return }
            if message.configEpoch < sender.configEpoch, age(sender.promotedAt) < options.nodeTimeout {
                return
            }
            // The old primary's word can arrive before the new one's. Its slots should not be without an owner in between.
            if let primary, primary !== myself,
                message.configEpoch > max(sender.configEpoch, primary.configEpoch)
            {
                applyClaim(of: primary, to: message.slots, epoch: message.configEpoch)
            }
        }
        setRole(of: sender, replicaOf: primary)
        if sender.hasFailed { ping(sender) }
    }

    /// A primary, or somebody on its behalf, claims exactly these slots.
    func applyClaim(of claimant: Member, to claimed: SlotSet, epoch: UInt64) {
        let head = primary(of: myself) ?? myself
        let (isOfMyGroup, replaced) = (claimant.primaryID == head.id, claimant.primaryID)
        if !claimant.isPrimary { setPrimaryRole(of: claimant) }
        if epoch > claimant.configEpoch {
            claimant.configEpoch = epoch
            config.currentEpoch = max(config.currentEpoch, epoch)
            changed(isDurable: true)
        }
        // An overtaken message must not win slots under the claimant's newer epoch.
        guard epoch == claimant.configEpoch || claimant.slots.isEmpty else { return }
        guard claimed != claimant.slots else { return claimant.disowned = .empty }
        claimant.disowned = claimant.slots.subtracting(claimed)
        var won = claimed.subtracting(claimant.slots)
        let probe = SlotProbe(won)
        for owner in members where owner.configEpoch >= epoch && probe.overlaps(owner.slots) {
            won = won.subtracting(owner.slots.subtracting(owner.disowned))
        }
        guard !won.isEmpty else { return }
        let lost = head.slots.intersection(won)
        assign(won, to: claimant)
        redirectOpenSlots(to: claimant, whichWon: won, from: replaced)
        guard !lost.isEmpty else { return }
        // A node that an atomic migration leaves without slots stays a primary: a full sync would be wasted on it.
        if head.slots.isEmpty, migrations.isIdle || isOfMyGroup,
            options.allowsReplicaMigration || isOfMyGroup || lost.count == claimed.count
        {
            replicate(claimant, keepsHistory: isOfMyGroup && myself.isReplica)
        } else if head === myself {
            actions.append(.deleteKeys(lost))
        }
    }

    func assign(_ slots: SlotSet, to owner: Member?) {
        if let owner, owner.slots.isEmpty, members.contains(where: { $0.isReplica }) {
            owner.flags.insert(.wantsReplica)
        }
        let probe = SlotProbe(slots)
        for member in members where member === owner || probe.overlaps(member.slots) {
            member.slots = member === owner ? member.slots.union(slots) : member.slots.subtracting(slots)
            member.disowned = member.disowned.subtracting(slots)
        }
        config.migrating = config.migrating.filter { myself.slots.contains($0.key) }
        config.importing = config.importing.filter { !myself.slots.contains($0.key) }
        changed(isDurable: true)
    }

    // MARK: Epochs

    /// Of two primaries with one config epoch, the one with the smaller ID takes a new one. A primary that may have been replaced
    /// does not, since that would win its slots back.
    private func resolveEpochCollision(with other: Member) {
        guard myself.isPrimary, other.configEpoch == myself.configEpoch, myself.id < other.id, !mayBeReplaced
        else { return }
        takeNewEpoch()
    }

    /// Makes this node's config epoch the highest, without an election. Returns false if it is already.
    @discardableResult
    func bumpEpoch() -> Bool {
        let epoch = myself.configEpoch
        guard
            epoch == 0 || epoch < config.currentEpoch
                || peers.contains(where: { $0.isPrimary && $0.configEpoch >= epoch })
        else { return false }
        takeNewEpoch()
        return true
    }

    func takeNewEpoch() {
        config.currentEpoch &+= 1
        myself.configEpoch = config.currentEpoch
        hasNews = true
        changed(isDurable: true)
    }

    // MARK: Roles

    func setPrimaryRole(of member: Member) {
        if member.primaryID != nil { member.flags.insert(.wantsReplica) }
        if member.isReplica { member.promotedAt = now }
        member.flags.remove(.replica)
        member.flags.insert(.primary)
        member.primaryID = nil
        changed(isDurable: true)
    }

    private func setRole(of member: Member, replicaOf primary: Member?) {
        member.flags.subtract([.primary, .wantsReplica])
        member.flags.insert(.replica)
        (member.slots, member.disowned) = (.empty, .empty)
        member.primaryID = primary?.id
        primary?.flags.formUnion(.wantsReplica)
        changed(isDurable: true)
    }

    /// Makes this node a replica.
    /// - Parameter keepsHistory: its data is an earlier state of the new primary's, so it may stand for election before it syncs.
    func replicate(_ primary: Member, keepsHistory: Bool = false) {
        guard myself.primaryID != primary.id else { return }
        notice("now a replica of node \(primary.id)")
        setRole(of: myself, replicaOf: primary)
        // The primary's next heartbeat has the last word. After a failover the shard stays the same.
        if config.shardID == nil, !keepsHistory, primary.promotedAt == nil { config.shardID = primary.id }
        (config.migrating, config.importing) = ([:], [:])
        (election, manualFailover, recovery) = (nil, nil, nil)
        if !keepsHistory { (awaitsSync, loadedCopy) = (true, nil) }
        (reportedCopy, servesWithoutData, primary.openSlots) = (nil, false, [])
        followed = nil
        followPrimary()
        endHandover()
        announce()
    }

    /// Keeps replication pointed at the primary's current address.
    func followPrimary() {
        guard let head = primary(of: myself) else { return }
        if let next = primary(of: head), next !== myself, next.isPrimary { return replicate(next) }
        var address = head.address
        if options.replicatesOnOtherPort, head.otherPort != 0 { address.port = head.otherPort }
        if followed == address {
            guard awaitsSync, replication.isLinkUp || replication.hasSynced else { return }
            awaitsSync = false
            viewVersion += 1
            announce()
        } else if !head.address.ip.isEmpty {
            followed = address
            (replication.isLinkUp, replication.hasSynced, replication.millisSinceStream) = (false, false, nil)
            actions.append(.follow(host: address.ip, port: address.port))
        }
    }

    /// The ID of this replica's primary, while that node has answered on the present bus link to its address.
    package var confirmedPrimaryID: NodeID? {
        guard let head = primary(of: myself), head.isConnected, let answered = head.pongReceivedAt,
            answered >= head.dialledAt ?? .min
        else { return nil }
        return head.id
    }

    func stopReplicating() {
        setPrimaryRole(of: myself)
        (election, manualFailover, followed, awaitsSync) = (nil, nil, nil, false)
        rejoinAt = .min
        actions.append(.becomePrimary)
    }

    /// Replica migration: of the groups with the most working replicas, the replica with the smallest ID moves to a primary that
    /// has had none for five seconds.
    func migrateIfSpare() {
        guard let mine = myself.primaryID, ticks % 5 == 0 else { return }
        let survey = census.migration ?? surveyGroups(mine: mine)
        census.migration = survey
        guard survey.isSpare, isUp, options.allowsReplicaMigration, manualFailover == nil,
            let orphan = survey.orphans.first(where: { age($0.orphanedAt ?? now) > 5000 })
        else { return }
        replicate(orphan)
    }

    private func surveyGroups(mine: NodeID) -> (orphans: [Member], isSpare: Bool) {
        var groups: [NodeID: (working: Int, hasSmallerID: Bool)] = [:]
        for member in members where !member.hasFailed {
            guard let head = primary(of: member), head.isVoter else { continue }
            var group = groups[head.id] ?? (0, false)
            if !member.flags.isUnreachable {
                group = (group.working + 1, group.hasSmallerID || member.id < myself.id)
            }
            groups[head.id] = group
        }
        for member in members {
            let isOrphan =
                member.isVoter && !member.flags.isUnreachable && member.flags.has(.wantsReplica)
                && groups[member.id] == nil
            member.orphanedAt = isOrphan ? member.orphanedAt ?? now : nil
        }
        let size = groups[mine]?.working ?? 0
        let isSpare =
            size > max(1, options.migrationBarrier)
            && groups.values.allSatisfy { $0.working < size || $0.working == size && !$0.hasSmallerID }
        return (members.filter { $0.orphanedAt != nil }, isSpare)
    }
}
