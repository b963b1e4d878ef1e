import Commands
import Wire

// Decides from the command table where a command goes. Functions that return Bool return false, having changed
// nothing, if the command must wait for the client's earlier ones.
extension Router {
    static let crossSlot =
        "CROSSSLOT Keys in request don't hash to the same slot; give them a common {hash tag}"
    private static let noSelect = """
        NOSELECT SELECT was refused, since only database 0 exists, and this command would have used it. Use database 0 with a \
        key prefix, or start the proxy with --continue-after-select
        """
    /// What a connection may still do after a refused SELECT, besides subscribing: none of it depends on the database.
    private static let commandsWithoutDatabase: Set<CommandID> = [
        .select, .reset, .quit, .auth, .hello, .ping, .echo, .client, .command, .info, .time, .publish,
        .spublish, .pubsub,
        .multi, .exec, .discard,
    ]
    static let tooManyKeys = "ERR the command has too many keys for the proxy's --total-buffer-mb"

    func route(_ arguments: Arguments, of client: Client) -> Bool {
        if let hotCopies, answerFromCopy(arguments, of: client, hotCopies) { return true }
        if client.isInPlainMode, let id = commands.find(arguments[0]), !id.isContainer {
            let profile = commands.profile(of: id)
            client.lastCommand = (id, nil)
            if profile.keys.first == 1, profile.keys.last == 1,
                profile.accepts(argumentCount: arguments.count),
                profile.flags.isDisjoint(with: [.admin, .blocking, .movableKeys, .asking])
            {
                var access = access(to: arguments[1], isWrite: !profile.flags.contains(.readonly), by: client)
                if access.isWrite {
                    access.signal = id.tidiesKey ? client.signal(ofWriteBefore: access) : id.signal
                    if client.tracking == nil, Self.isSmall(arguments) { prepareRun(&access, client.version) }
                }
                return forward(arguments, id, to: access.slot, access, of: client)
            }
            if id == .mget, client.tracking == nil, routeToOneNode(arguments, id, of: client) { return true }
            if id == .publish, arguments.count == 3, client.newSubscriptions == nil {
                return publish(arguments, of: client)
            }
        }
        return routeBySpec(arguments, of: client)
    }

    @inline(never)
    private func routeBySpec(_ arguments: Arguments, of client: Client) -> Bool {
        var refusal = ReplyWriter()
        let spec: CommandSpec
        switch CommandTable.resolve(arguments, reply: &refusal) {
        case .command(let id): spec = CommandTable.spec(of: id)
        case .subcommand(_, let id): spec = CommandTable.spec(of: id)
        case .refused:
            client.transaction?.isAborted = true
            answer(client, bytes: refusal.buffer.bytes)
            return true
        }
        client.lastCommand = (spec.id, spec.id.isContainer && arguments.count > 1 ? spec.subcommand : nil)
        // What it may send depends on whether it has become a subscriber.
        if client.newSubscriptions != nil, client.version == .v2 { return false }
        if let error = obstacle(to: spec, for: client) { return refuse(client, error) }
        if spec.id == .select, Decimal.parse(arguments[1]) ?? 0 != 0, !options.continuesAfterSelect {
            client.hasRefusedSelect = true
        }
        // Before any list of its keys is made.
        if spec.keyRange.last < 0 || spec.flags.contains(.movableKeys),
            arguments.count / max(1, Int(spec.keyRange.step)) * MemoryUse.splitKeyBytes > memory.share
        {
            return refuse(client, Self.tooManyKeys)
        }
        if awaitsScript(arguments, spec.id, of: client) { return false }
        if awaitsVerdict(arguments, spec, of: client) { return false }
        defer { dropVerdict(of: client) }
        if case .refused(let error) = client.verdict { return refuse(client, error) }
        if case .fatal(let error) = client.verdict {
            dismiss(client) { $0.error(error) }
            return true
        }
        if spec.id.crossSlotPatternError(arguments) != nil {
            return refuse(client, unroutable(spec, "BY and GET patterns may name keys of other nodes"))
        }
        if spec.id == .migrate { return refuse(client, unroutable(spec, "it concerns one node")) }
        if client.transaction != nil, ![.exec, .discard, .multi, .watch, .quit, .reset].contains(spec.id) {
            return queueInTransaction(arguments, spec, of: client)
        }
        if let kind = Subscription.Kind(spec.id) {
            // As in Redis, the confirmations come even with CLIENT REPLY OFF.
            client.dropsReply = false
            return changeSubscriptions(kind, spec, arguments, of: client)
        }
        switch spec.id {
        case .multi, .exec, .discard, .watch, .unwatch: return controlTransaction(arguments, spec, of: client)
        case .mcstats where client.memcached != nil && arguments.count == 3:
            return listKeys(arguments, of: client)
        case .mcstats:
            return askLivePrimaries(arguments, .statistics(own: ownMemcachedStatistics), of: client)
        case .clusterscan:
            return forward(arguments, spec.id, to: Slot.of(key: arguments[1]), .everything, of: client)
        case .tagInvalidate, .tagInvalidatePrefix: return forwardInvalidation(arguments, of: client)
        case .mcflush: return broadcast(arguments, spec, .first, of: client)
        // Subscribers stay on the node to which an outage has led them.
        case .pubsub where [.pubsubChannels, .pubsubShardChannels].contains(spec.subcommand):
            return askLivePrimaries(arguments, .union.withoutBusyNodes, of: client)
        case .pubsub
        where spec.subcommand == .pubsubShardNumSub
            || spec.subcommand == .pubsubNumSub
                && !arguments.words.contains(where: { Subscription(kind: .channel, name: $0).isNotification }):
            return askLivePrimaries(arguments, .sumByName.withoutBusyNodes, of: client)
        case .script, .function: return routeScriptControl(arguments, spec, of: client)
        case _ where spec.id.runsScript && slots(arguments, spec).isEmpty, .pubsub:
            return forward(arguments, spec.id, to: nil, .everything, of: client)
        case .publish: return publish(arguments, of: client)
        case .time, .config, .acl: return askAnyPrimary(arguments, spec, of: client)
        case .info: return gatherInfo(arguments, of: client)
        case .wait, .waitaof: return waitForCopies(arguments, of: client)
        case .client where Tracking.commands.contains(spec.subcommand):
            return controlTracking(arguments, spec, of: client)
        case .reset where !client.pending.isEmpty: return false
        default: return answerLocally(arguments, spec, of: client) || routeByKeys(arguments, spec, of: client)
        }
    }

    private func obstacle(to spec: CommandSpec, for client: Client) -> String? {
        if !client.isAuthenticated, ![.auth, .hello, .quit, .reset].contains(spec.id) {
            return "NOAUTH Authentication required."
        }
        if client.isInSubscriberMode, Subscription.Kind(spec.id) == nil,
            ![.ping, .quit, .reset].contains(spec.id)
        {
            return
                "ERR Can't execute '\(spec.name)': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"
        }
        if client.hasRefusedSelect, !Self.commandsWithoutDatabase.contains(spec.id),
            Subscription.Kind(spec.id) == nil
        {
            return Self.noSelect
        }
        if !spec.flags.isDisjoint(with: [.admin, .asking]),
            ![.configGet, .clientList, .clientKill, .moduleList].contains(spec.subcommand),
            spec.id != .slowlog
        {
            return unroutable(spec, "it administers one node")
        }
        return nil
    }

    private func unroutable(_ spec: CommandSpec, _ reason: String) -> String {
        "ERR the proxy cannot route '\(spec.name)': \(reason); connect to a node"
    }

    /// Answers with an error, which also aborts an open transaction.
    func refuse(_ client: Client, _ error: String) -> Bool {
        client.transaction?.isAborted = true
        answer(client) { $0.error(error) }
        return true
    }

    /// The slot of each key, in order.
    func slots(_ arguments: Arguments, _ spec: CommandSpec) -> [Slot] {
        var slots: [Slot] = []
        for key in spec.keys(in: arguments) { slots.append(Slot.of(key: arguments[key.index])) }
        return slots
    }

    private func routeByKeys(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        if spec.flags.contains(.blocking), spec.id.blocks(arguments) {
            return forwardBlocking(arguments, spec, of: client)
        }
        let access = Access(key: nil, isWrite: !spec.flags.contains(.readonly))
        let slots = slots(arguments, spec)
        let accesses = accesses(arguments, spec, slots, by: client)
        guard accesses[0].slot != nil || client.admits(access) else { return false }
        if let slot = slots.first, slots.allSatisfy({ $0 == slot }) {
            return forward(arguments, spec.id, to: slot, touching: accesses, of: client)
        }
        switch spec.route {
        case .eachKey(let merge): return split(arguments, spec, slots, merge, accesses, of: client)
        case .everyShard(.cursor): return scan(arguments, access, of: client)
        case .everyShard(.sum): return broadcast(arguments, spec, .sum, of: client)
        case .everyShard(.concatenate): return broadcast(arguments, spec, .concatenate, of: client)
        case .everyShard(.draw): return broadcast(arguments, spec, .draw, of: client)
        case .everyShard(.ok): return broadcast(arguments, spec, .first, of: client)
        // Its number of keys is wrong, which any node can say.
        case .multiKey where slots.isEmpty:
            return forward(arguments, spec.id, to: nil, access, of: client)
        default:
            return refuse(
                client,
                slots.isEmpty ? unroutable(spec, "it concerns one node or connection") : Self.crossSlot)
        }
    }

    /// What a command touches; never empty. A script, or SORT with a pattern, may use undeclared keys of its slot.
    private func accesses(_ arguments: Arguments, _ spec: CommandSpec, _ slots: [Slot], by client: Client)
        -> [Access]
    {
        let isWrite = !spec.flags.contains(.readonly)
        let namesAllKeys = !spec.id.runsScript && !spec.id.readsUndeclaredKeys(arguments)
        guard namesAllKeys, (1...Access.keysMax).contains(slots.count) else {
            let slot = slots.allSatisfy { $0 == slots[0] } ? slots.first : nil
            // Scripts have other connections than the rest.
            let endpoint: Int32 = spec.id.runsScript ? -2 : -1
            return [
                Access(key: nil, isWrite: isWrite, endpoint: endpoint, slot: slot, signal: spec.id.signal)
            ]
        }
        var accesses: [Access] = []
        for key in spec.keys(in: arguments) {
            accesses.append(access(to: arguments[key.index], isWrite: isWrite, by: client))
            accesses[accesses.count - 1].signal = spec.id.signal
        }
        return accesses
    }

    private func forward(
        _ arguments: Arguments, _ id: CommandID, to slot: Slot?, _ access: Access, of client: Client
    ) -> Bool {
        guard access.slot != nil || client.admits(access) else { return false }
        return forward(arguments, id, to: slot, touching: CollectionOfOne(access), of: client)
    }

    /// Whether it certainly fits a shared connection, once it is encoded anew.
    @inline(__always)
    static func isSmall(_ arguments: Arguments) -> Bool {
        var bytes = 0
        for index in 0..<arguments.count { bytes &+= arguments[index].byteCount &+ 16 }
        return bytes < Backend.sharedRequestBytesMax
    }

    func forward(
        _ arguments: Arguments, _ id: CommandID, to slot: Slot?, touching accesses: some Collection<Access>,
        spansSlots: Bool = false, of client: Client
    ) -> Bool {
        let isRead = accesses.first?.isWrite == false
        let request = makeRequest(for: client)
        request.command.append(command: arguments)
        if id.runsScript {
            request.state.scriptUse = .command(scriptCall(arguments, id, of: client))
            request.state.scriptForm = .bare
        }
        request.aim(at: slot)
        (request.state.isRepeatable, request.state.spansSlots) = (isRead, spansSlots)
        request.state.joinsRun = accesses.first?.run ?? .alone != .alone
        request.state.prefersReplica =
            isRead && client.mayUseReplica && !Self.readsVersion(id, arguments) && id != .evalshaRO
        if isRead, misses != nil { request.state.fallback = fallback(for: id, of: client) }
        if id == .leaseGet { postponeLeaseWait(of: request, arguments) }
        if id == .mget || id == .mcread && client.memcached != nil && arguments.count == 4 {
            prepareMultiRead(request, id, arguments, firstSlot: request.state.slot, of: client)
        }
        submit(request, accesses, bytes: request.command.count, of: client)
        return true
    }

    /// Only the primary has CAS versions.
    private static func readsVersion(_ id: CommandID, _ arguments: Arguments) -> Bool {
        if id == .mcread { return !arguments[2].spells("get") }
        return id == .gets
    }

    func broadcast(
        _ arguments: Arguments, _ spec: CommandSpec, _ merge: ReplyMerge, of client: Client
    ) -> Bool {
        guard client.admits(.everything) else { return false }
        // A new primary has no scripts to flush.
        if spec.id != .script, let isRouted = checkMap(for: client) { return isRouted }
        var parts: [Request] = []
        for node in map.primaries {
            let part = makeRequest(for: client)
            part.command.append(command: arguments)
            part.state.isRepeatable = !spec.flags.contains(.write)
            // The reply may wait for a snapshot, and so would all replies behind it.
            part.state.needsOwnConnection = spec.id == .mcflush || spec.id == .flushall
            part.details.node = node
            parts.append(part)
            guard case .draw = merge else { continue }
            let count = makeRequest(for: client)
            count.command.append("*1\r\n$6\r\nDBSIZE\r\n" as StaticString)
            (count.state.isRepeatable, count.details.node) = (true, node)
            parts.append(count)
        }
        start(parts, merge, .everything, of: client)
        return true
    }

    func start(_ parts: [Request], _ merge: ReplyMerge, _ access: Access?, of client: Client) {
        let whole = makeWhole(of: parts, merge, for: client)
        client.enqueue(whole, access, bytes: Self.byteCount(of: parts))
        dispatchParts(of: whole)
    }

    func makeWhole(of parts: [Request], _ merge: ReplyMerge, for client: Client) -> Request {
        let whole = makeRequest(for: client)
        whole.state.isRepeatable = parts.allSatisfy { $0.state.isRepeatable }
        (whole.details.parts, whole.details.merge) = (parts, merge)
        memory.growth += parts.count * Client.partOverheadBytes
        return whole
    }

    static func byteCount(of parts: [Request]) -> Int {
        parts.reduce(0) { $0 + $1.command.count + Client.partOverheadBytes }
    }

    /// A part for each primary that has slots.
    func partsForShards(_ words: [[UInt8]], of client: Client) -> [Request] {
        map.primaries.filter { !$0.slots.isEmpty }.map { node in
            let part = makeRequest(for: client)
            part.command.append(words: words)
            (part.state.isRepeatable, part.details.node) = (true, node)
            return part
        }
    }

    func dispatchParts(of whole: Request) {
        let parts = whole.details.parts
        whole.details.partsLeft = parts.count
        if parts.isEmpty { mergeParts(of: whole) }
        for part in parts {
            (part.details.parent, part.state.goesWithWrites) = (whole, whole.state.goesWithWrites)
            dispatch(part)
        }
    }
}
