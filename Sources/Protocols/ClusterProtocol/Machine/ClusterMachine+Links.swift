/// One bus connection. Two members have two: each sends on the one it opened, and answers PINGs on the other.
struct BusLink {
    let isInbound: Bool
    let createdAt: Int64
    /// Nil on an inbound link until a known member has spoken on it.
    var member: Member?
    var peerIP = ""
    var localIP = ""
}

extension ClusterMachine {
    package func accepted(peerIP: String, localIP: String) -> LinkID {
        register(BusLink(isInbound: true, createdAt: now, peerIP: peerIP, localIP: localIP))
    }

    package func connected(_ link: LinkID) {
        guard let member = links[link]?.member else { return }
        member.isConnected = true
        ping(member)
        // Links that were opened together would otherwise be pinged in the same tick for ever.
        if isLarge { member.pingAdvance = Int64(randomNumber(below: Int(pingInterval(for: member)))) }
    }

    package func disconnected(_ link: LinkID) {
        guard let member = links.removeValue(forKey: link)?.member else { return }
        if member.inbound == link { member.inbound = nil }
        if member.outbound == link {
            (member.outbound, member.isConnected, member.answersSince) = (nil, false, nil)
        }
    }

    func close(_ link: LinkID?) {
        guard let link else { return }
        disconnected(link)
        actions.append(.close(link))
    }

    private func register(_ link: BusLink) -> LinkID {
        linksMade += 1
        let id = LinkID(rawValue: linksMade)
        links[id] = link
        return id
    }

    /// At most about 50 PINGs a second, unless the timeout demands more.
    private var primaryPingInterval: Int64 {
        min(options.nodeTimeout / 2, max(Self.primaryPingMillis, 40 * Int64(quorum)))
    }

    private func pingInterval(for member: Member) -> Int64 {
        myself.isVoter && member.isVoter ? primaryPingInterval : options.nodeTimeout / 2
    }

    /// Connects, pings, and replaces connections that have gone silent.
    func maintainLinks() {
        let half = options.nodeTimeout / 2
        let (isVoter, amongPrimaries) = (myself.isVoter, primaryPingInterval)
        let handshakeTimeout = max(options.nodeTimeout, 5000)
        for member in members.dropFirst() {
            if member.flags.has(.handshake), age(member.createdAt) > handshakeTimeout {
                warn("no answer from \(member.address.ip):\(member.address.busPort): handshake abandoned")
                remove(member)
            } else if let link = member.outbound {
                if member.pingSentAt == nil {
                    let interval = (isVoter && member.isVoter ? amongPrimaries : half) - member.pingAdvance
                    if age(member.pongReceivedAt) >= interval - Self.tickMillis { ping(member) }
                } else if age(member.pingSentAt) > half / 2, age(links[link]?.createdAt) > max(half, 1000) {
                    close(link)
                }
            } else {
                connect(member)
            }
        }
        guard ticks % 10 == 0 else { return }
        // One more PING a second keeps gossip moving when the timeout is long.
        if !isLarge {
            let idle = peers.filter { $0.isConnected && $0.pingSentAt == nil }
            if let stalest = idle.max(by: { age($0.pongReceivedAt) < age($1.pongReceivedAt) }) {
                ping(stalest)
            }
        }
        let strangers = links.filter {
            $0.value.member == nil && age($0.value.createdAt) > 2 * handshakeTimeout
        }
        for link in strangers.keys.sorted() { close(link) }
    }

    private func connect(_ member: Member) {
        // A member that cannot even be dialled must time out too.
        if member.pingSentAt == nil { member.pingSentAt = now }
        guard !member.flags.has(.noAddress), !member.address.ip.isEmpty, age(member.dialledAt) >= roundMillis
        else { return }
        member.dialledAt = now
        let link = register(BusLink(isInbound: false, createdAt: now, member: member))
        member.outbound = link
        actions.append(.connect(link, host: member.address.ip, port: member.address.busPort))
    }

    // MARK: Sending

    func message(_ kind: BusMessage.Kind, _ body: BusMessage.Body = .empty) -> BusMessage {
        let head = primary(of: myself) ?? myself
        var message = BusMessage(
            kind: kind, sender: myself.id, currentEpoch: config.currentEpoch, configEpoch: head.configEpoch,
            slots: head.slots, offset: advertisedOffset, primaryID: myself.primaryID,
            address: options.address,
            flags: myself.flags, isClusterDown: !isUp, hasLostData: recovery?.isEmpty ?? false, body: body)
        message.otherPort = options.otherPort
        message.discardsStrayKeys = config.discardsStrayKeys
        message.restartFlags = restartFlags
        message.canTakeOver = canTakeOver
        message.cannotStand = cannotStand
        if let announcedStop { (message.stopsWithData, message.offset) = (true, announcedStop.offset) }
        if let handover, let offset = handover.finalOffset, now < handover.offerEnd {
            (message.isPaused, message.offset) = (true, offset)
        }
        return message
    }

    func send(_ message: BusMessage, on link: LinkID) {
        sentCounts[message.kind, default: 0] += 1
        actions.append(.send(link, frame: message.encoded(), version: durableVersion))
    }

    func send(_ message: BusMessage, to recipients: [Member]) {
        guard !recipients.isEmpty else { return }
        let frame = message.encoded()
        for link in recipients.compactMap({ $0.outbound }) {
            sentCounts[message.kind, default: 0] += 1
            actions.append(.send(link, frame: frame, version: durableVersion))
        }
    }

    func ping(_ member: Member) {
        guard member.isConnected, let link = member.outbound else { return }
        if member.pingSentAt == nil { member.pingSentAt = now }
        member.pingAdvance = 0
        var request = heartbeat(member.flags.has(.meet) ? .meet : .ping, forCoronet: member.isCoronet)
        request.asksIfLoading = member.savedWrites != nil
        send(request, on: link)
    }

    /// Tells members (all by default) this node's state now, without waiting for their next PING.
    func announce(to recipients: [Member]? = nil) {
        if recipients == nil { hasNews = false }
        for isCoronet in [true, false] {
            let some = (recipients ?? peers).filter { $0.isConnected && $0.isCoronet == isCoronet }
            if !some.isEmpty { send(heartbeat(.pong, forCoronet: isCoronet), to: some) }
        }
    }

    func announceIfDue() {
        if census.suspects.isEmpty { hasNewSuspect = false }
        guard hasNews || hasNewSuspect, age(announcedAt) >= roundMillis else { return }
        announce(to: hasNews ? nil : peers.filter { $0.isVoter })
        (hasNewSuspect, announcedAt) = (false, now)
    }

    /// Gossips about all suspected members, and about a random tenth of the others, at least five.
    ///
    /// A Redis member needs that tenth to hear of a failure from a majority. A Coronet member gets at most ten, because it is told
    /// about the failures that it has missed.
    /// - Parameter missed: failed members that the recipient has to hear about.
    func heartbeat(_ kind: BusMessage.Kind, forCoronet: Bool, missed: [Member] = []) -> BusMessage {
        let all = members
        var chosen = census.suspects + missed
        let wanted = chosen.count + max(5, forCoronet ? min(10, all.count / 10) : all.count / 10)
        let start = randomNumber(below: all.count)
        for step in all.indices {
            let member = all[(start + step) % all.count]
            if member !== myself, !member.flags.has([.handshake, .suspected]) { chosen.append(member) }
            if chosen.count == wanted { break }
        }
        func seconds(_ time: Int64?) -> UInt32 {
            time.map { UInt32(clamping: ($0 + wallOffset) / 1000) } ?? 0
        }
        let gossip = chosen.map {
            BusMessage.Gossip(
                id: $0.id, pingSentSeconds: seconds($0.pingSentAt),
                pongReceivedSeconds: seconds($0.pongReceivedAt),
                address: $0.address, flags: $0.flags)
        }
        var body = BusMessage.Heartbeat(gossip: gossip, hostname: options.hostname)
        if forCoronet {
            (body.layout, body.copy, body.openSlots) = (options.layout, copyForPrimary, openSlots)
            body.shardID = config.shardID
        }
        return message(kind, .heartbeat(body))
    }
}
