extension ClusterMachine {
    /// Handles one message. A stranger can only be answered or introduce itself with MEET.
    package func receive(_ message: BusMessage, on id: LinkID) {
        guard let link = links[id] else { return }
        receivedCounts[message.kind, default: 0] += 1
        guard hasStarted else { return answerWhileLoading(message, on: id) }
        if takeAnswerOfLoadingPrimary(message, on: id) { return }
        if message.kind == .pong, !link.isInbound, let member = link.member, !identify(member, by: message) {
            return
        }
        if let sender = byID[message.sender], sender !== myself, !sender.flags.has(.handshake) {
            if link.isInbound, link.member == nil {
                close(sender.inbound)
                sender.inbound = id
                links[id]?.member = sender
                // An attempt from before its return may not be repeated for seconds.
                if sender.hasFailed, !sender.isConnected { close(sender.outbound) }
            }
            if link.isInbound, message.kind == .ping || message.kind == .meet {
                move(sender, to: address(in: message, on: link))
            }
            receive(message, from: sender, on: id)
        } else if message.kind == .meet, message.sender != myself.id {
            beginHandshake(with: address(in: message, on: link), flags: .handshake)
        }
        guard message.kind == .ping || message.kind == .meet else { return }
        if options.address.ip.isEmpty, !link.localIP.isEmpty, link.localIP != myself.address.ip,
            message.kind == .meet || !knowsOwnAddress
        {
            myself.address.ip = link.localIP
            changed()
        }
        knowsOwnAddress = true
        // After any UPDATE, so that an outdated primary is corrected before it counts this node as reachable.
        send(heartbeat(.pong, forCoronet: message.isCoronet, missed: failuresMissed(in: message)), on: id)
    }

    func beginHandshake(with address: MemberAddress, flags: MemberFlags) {
        if let pending = members.first(where: { $0.flags.has(.handshake) && $0.address == address }) {
            return pending.flags.formUnion(flags)
        }
        add(Member(id: NodeID(using: &random), flags: flags, address: address))
    }

    private func address(in message: BusMessage, on link: BusLink) -> MemberAddress {
        var address = message.address
        if address.ip.isEmpty { address.ip = link.peerIP }
        return address
    }

    /// A PONG names the node at the address that was dialled. Returns false if it is not the member expected.
    private func identify(_ member: Member, by message: BusMessage) -> Bool {
        if member.flags.has(.handshake) {
            if let known = byID[message.sender] {
                if known !== myself, !known.isConnected { move(known, to: member.address) }
                remove(member)
                return false
            }
            rename(member, to: message.sender)
            member.flags.subtract([.handshake, .meet])
            notice("met node \(member.id) at \(member.address.ip):\(member.address.port)")
            hasNews = true
            changed()
        } else if member.id != message.sender {
            warn("node \(message.sender) answers at the address of node \(member.id)")
            member.flags.insert(.noAddress)
            member.address = MemberAddress()
            close(member.outbound)
            changed()
            return false
        }
        (member.pingSentAt, member.pongReceivedAt) = (nil, now)
        member.answersSince = member.answersSince ?? now
        (member.isCoronet, member.hasLostData) = (message.isCoronet, message.hasLostData)
        member.restartFlags = message.restartFlags
        clearFailure(of: member, after: message)
        return true
    }

    private func move(_ member: Member, to address: MemberAddress) {
        guard member.address != address, !address.ip.isEmpty else { return }
        member.address = address
        member.flags.remove(.noAddress)
        member.dialledAt = nil
        close(member.outbound)
        notice("node \(member.id) is now at \(address.ip):\(address.port)")
        changed()
    }

    private func receive(_ message: BusMessage, from sender: Member, on link: LinkID) {
        sender.heardAt = now
        (sender.isCoronet, sender.hasLostData) = (message.isCoronet, message.hasLostData)
        if (sender.offset == 0) != (message.offset == 0) { viewVersion += 1 }
        (sender.offset, sender.canTakeOver) = (message.offset, message.canTakeOver)
        sender.cannotStand = message.cannotStand
        learnRestartState(of: sender, message)
        learnStop(of: sender, message, on: link)
        if sender.id == myself.primaryID { setDiscardsStrayKeys(message.discardsStrayKeys) }
        if message.currentEpoch > config.currentEpoch {
            config.currentEpoch = message.currentEpoch
            changed(isDurable: true)
        }
        if message.isPaused, sender.id == myself.primaryID { manualFailover?.primaryOffset = message.offset }
        switch message.body {
        case .heartbeat(let heartbeat):
            learnAttributes(of: sender, message, heartbeat)
            learnRoleAndSlots(of: sender, message, on: link)
            if let missed = heartbeat.missedWrites { learn(missed) }
            failIfAgreed(heartbeat.gossip.compactMap { learn($0, from: sender) })
        case .fail(let id): learnFailure(of: id, from: sender)
        case .failures(let ids):
            for id in ids { learnFailure(of: id, from: sender) }
        case .update(let id, let epoch, let slots):
            guard let member = byID[id], member !== myself, member.configEpoch < epoch else { return }
            applyClaim(of: member, to: slots, epoch: epoch)
        case .publish(let channel, let payload):
            actions.append(
                .deliver(channel: channel, payload: payload, isSharded: message.kind == .publishShard))
        case .empty:
            if message.kind == .voteRequest {
                noteRivalElection(message)
                considerVote(for: sender, message, on: link)
            }
            if message.kind == .vote { countVote(of: sender, epoch: message.currentEpoch) }
            guard message.kind == .manualFailover else { return }
            if sender.id == myself.primaryID { takeOver(from: sender) } else { beginHandover(to: sender) }
        }
    }

    private func learnAttributes(of sender: Member, _ message: BusMessage, _ heartbeat: BusMessage.Heartbeat)
    {
        if sender.flags.has(.noFailover) != message.flags.has(.noFailover) {
            sender.flags.formSymmetricDifference(.noFailover)
            changed()
        }
        if sender.hostname != heartbeat.hostname {
            sender.hostname = heartbeat.hostname
            changed()
        }
        if sender.id == myself.primaryID, heartbeat.layout != nil, sender.openSlots != heartbeat.openSlots {
            sender.openSlots = heartbeat.openSlots
            viewVersion += 1
        }
        if sender.id == myself.primaryID, shardID != heartbeat.shardID ?? sender.id {
            config.shardID = heartbeat.shardID ?? sender.id
            changed()
        }
        let layout = message.isCoronet ? heartbeat.layout ?? sender.layout : nil
        if sender.layout != layout || sender.otherPort != message.otherPort {
            (sender.layout, sender.otherPort) = (layout, message.otherPort)
            viewVersion += 1
        }
    }

    /// Returns the member if the entry reports it unreachable.
    private func learn(_ entry: BusMessage.Gossip, from sender: Member) -> Member? {
        let hasAddress = !entry.flags.has(.noAddress) && !entry.address.ip.isEmpty
        guard let member = byID[entry.id] else {
            guard hasAddress, !entry.flags.has(.handshake), bannedUntil[entry.id] == nil else { return nil }
            if !isLarge { hasNews = true }
            add(
                Member(
                    id: entry.id, flags: entry.flags.has(.replica) ? .replica : .primary,
                    address: entry.address))
            return nil
        }
        guard member !== myself else { return nil }
        if member.hasFailed, sender.isVoter, sender.isCoronet, entry.pongReceivedSeconds != 0,
            let lackedMajorityAt
        {
            // It may have come and gone while this node was cut off. Only for that time is the sender's clock trusted.
            // Redis that has restarted gives the time of its start.
            let answeredAt = Int64(entry.pongReceivedSeconds) * 1000 - wallOffset
            member.vouchedForAt = max(member.vouchedForAt ?? .min, min(answeredAt, lackedMajorityAt))
        }
        if entry.flags.isUnreachable {
            if sender.isPrimary { member.failureReports[ObjectIdentifier(sender)] = now }
            return member
        }
        if !member.failureReports.isEmpty { member.failureReports[ObjectIdentifier(sender)] = nil }
        if member.hasFailed, sender.isVoter, entry.pingSentSeconds == 0 { member.vouchedForAt = now }
        // The sender reaches it and this node does not: perhaps it has moved.
        if member.flags.isUnreachable, hasAddress { move(member, to: entry.address) }
        return nil
    }
}
