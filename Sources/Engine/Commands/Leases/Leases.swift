import CacheTables
import Keyspace
import Wire

/// Stampede control: of all clients that miss a key, one gets a lease to load it. Waiting is the node's business.
package enum Leases {
    /// What a `LEASE.GET` would find.
    package enum Prospect: Equatable {
        case value
        /// The key is missing and nobody is loading it.
        case lease
        case busy(until: UnixMillis)
    }

    /// Looks without running the command. If the key is busy, the end of its lease will be reported.
    package static func prospect(of call: borrowing Call, on shard: inout Shard) -> Prospect {
        let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek)
        if let id, !shard.isPlaceholder(id) { return .value }
        guard shard.grantsLeases,
            let deadline = shard.lease(for: call)?.deadline ?? placeholderEnd(id, call, shard)
        else { return .lease }
        shard.observation.leases.expectEnd(
            of: call.leaseName, slot: call.slot, by: deadline, at: call.now.rawValue)
        shard.updateObservation()
        return .busy(until: UnixMillis(rawValue: deadline))
    }

    private static func placeholderEnd(_ id: EntryID?, _ call: borrowing Call, _ shard: borrowing Shard)
        -> Int64?
    {
        guard let id else { return nil }
        // A key is still there in the millisecond of its expiry.
        return min(shard.expiry(of: id)?.rawValue ?? .max, call.now.rawValue + LeaseTable.millisMax) + 1
    }

    package static func writeBusy(to reply: inout ReplyWriter) { writeMiss("busy", token: nil, to: &reply) }

    /// The reply of a copy.
    package static func writeHit(to reply: inout ReplyWriter, value: (inout ReplyWriter) -> Void) {
        reply.array(3)
        reply.bulk("hit" as StaticString)
        value(&reply)
        reply.null()
    }

    /// LEASE.GET key lease-ms PEEK: the key's `CopyTerms` in milliseconds from now, or -1 for no end.
    private static func peek(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        _ = try call.integer(at: 2)
        let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek)
        if let id, shard.kind(of: id) != .string { throw .wrongKind }
        let terms = shard.copyTerms(of: id, key: call.key, call.leaseName, at: call.now)
        reply.array(3)
        for end in [terms.readsUntil, terms.freshUntil] {
            reply.integer(end == .max ? -1 : max(0, end - call.now.rawValue))
        }
        reply.integer(terms.loadMillis)
    }

    /// LEASE.GET key lease-ms [WAIT ms] [BETA b]
    static func get(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        _ = try read(call, on: &shard, reply: &reply, mayPin: false)
    }

    /// The same; see `Executor.get` for the pin.
    static func read(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter, mayPin: Bool)
        throws(CommandError) -> ValuePin?
    {
        if call.arguments.count == 4, call.arguments[3].spells("peek") {
            try peek(call, on: &shard, reply: &reply)
            return nil
        }
        let request = try LeaseRequest(parsing: call.arguments)
        let found = try shard.readString(call)
        guard let id = found, !shard.isPlaceholder(id) else {
            try miss(request, call, hasPlaceholder: found != nil, on: &shard, reply: &reply)
            return nil
        }
        let tag = shard.tag(of: id)
        let isStale = request.refreshes || shard.isStale(id, at: call.now)
        let isEarly = tag.freshness?.refreshesEarly(
            at: call.now.rawValue, hardExpiry: shard.expiry(of: id)?.rawValue, beta: request.beta,
            random: call.random)
        var token: Int64?
        if isStale || isEarly == true, request.takesLease || request.refreshes, shard.grantsLeases,
            !shard.isLeased(id, for: call)
        {
            token = grant(request, call, &shard)
        }
        if isStale, token == nil { shard.observation.leases.counts.staleReplies += 1 }
        reply.array(3)
        reply.bulk((token != nil ? "refresh" : isStale ? "stale" : "hit") as StaticString)
        return reply.value(of: id, in: &shard, mayPin: mayPin, then: token)
    }

    private static func miss(
        _ request: LeaseRequest, _ call: borrowing Call, hasPlaceholder: Bool, on shard: inout Shard,
        reply: inout ReplyWriter
    ) throws(CommandError) {
        guard !shard.isReplica else { throw .message("READONLY A replica cannot grant a lease.") }
        if let refusal = shard.observation.leases.refusal { return reply.error(refusal) }
        guard !hasPlaceholder, shard.lease(for: call) == nil else {
            shard.observation.leases.counts.busyReplies += 1
            return writeBusy(to: &reply)
        }
        guard let token = grant(request, call, &shard) else {
            throw .message("ERR too many leases: see 'lease-table-max-keys'")
        }
        writeMiss("load", token: token, to: &reply)
    }

    /// LEASE.SET key token value [PX hard-ms] [SOFT ms] [TAGS tag [tag ...]]
    static func set(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let token = try call.integer(at: 2)
        let tagsIndex = tagsIndex(in: call.arguments)
        let (hard, soft) = try expiries(call, end: tagsIndex ?? call.arguments.count)
        let tags = if let tagsIndex { try Tags.list(from: tagsIndex, of: call) } else { TagList() }
        let now = call.now.rawValue
        guard let lease = shard.observation.leases.lease(on: call.leaseName, token: token, at: now) else {
            shard.observation.leases.counts.setsRefused += 1
            return reply.null()
        }
        guard !shard.isFenced(token, storing: tags, in: call.database) else {
            shard.observation.leases.void(call.leaseName)
            shard.observation.leases.counts.setsRefused += 1
            shard.tagging.counts.loadsRefused += 1
            return reply.null()
        }
        try Tags.checkRoom(for: tags, call, on: shard)
        let value = call.arguments[3]
        let tag = ItemTag(Freshness(softExpiry: soft, loadMillis: now - lease.grantedAt))
        try shard.store(
            value, .natural(for: value), hard.map { .at(UnixMillis(rawValue: $0)) } ?? .clear, tag: tag,
            tags: tags, for: call)
        shard.observation.leases.fulfil(call.leaseName)
        shard.notify("set", .string, key: call.key, in: call.database.number)
        if hard != nil { shard.notify("expire", .generic, key: call.key, in: call.database.number) }
        reply.ok()
    }

    /// LEASE.VOID [MATCH pattern ...]. A node adds the patterns for a user who may write only some keys.
    static func voidAll(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        if call.arguments.count == 1 {
            shard.observation.leases.voidAll(in: call.database.number)
        } else {
            guard call.arguments[1].spells("match") else { throw .syntax }
            var patterns: [[UInt8]] = []
            for index in 2..<call.arguments.count { patterns.append(call.arguments[index].copied()) }
            shard.observation.leases.voidAll(in: call.database.number, matching: patterns)
        }
        reply.ok()
    }

    /// LEASE.EXTEND key token lease-ms
    static func extend(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let token = try call.integer(at: 2)
        let millis = try LeaseRequest.leaseMillis(call.arguments[3]) + Int64(call.lateMillis)
        let isHeld = shard.observation.leases.extend(
            call.leaseName, token: token, millis: millis, at: call.now.rawValue)
        reply.integer(isHeld ? 1 : 0)
    }

    /// LEASE.RELEASE key token
    static func release(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        let token = try call.integer(at: 2)
        guard shard.observation.leases.lease(on: call.leaseName, token: token, at: call.now.rawValue) != nil
        else {
            return reply.integer(0)
        }
        shard.observation.leases.release(call.leaseName)
        if let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek),
            shard.isPlaceholder(id)
        {
            shard.remove(id, in: call.database)
            shard.notify("del", .generic, key: call.key, in: call.database.number)
        }
        reply.integer(1)
    }

    /// Where the `TAGS` clause of a `LEASE.SET` begins.
    static func tagsIndex(in arguments: borrowing Arguments) -> Int? {
        for index in stride(from: 4, to: min(9, arguments.count), by: 2) where arguments[index].spells("tags")
        {
            return index
        }
        return nil
    }

    private static func expiries(_ call: borrowing Call, end: Int) throws(CommandError) -> (
        hard: Int64?, soft: Int64?
    ) {
        var (hard, soft): (Int64?, Int64?) = (nil, nil)
        guard end % 2 == 0 else { throw .syntax }
        for index in stride(from: 4, to: end, by: 2) {
            let isHard = call.arguments[index].spells("px")
            guard isHard ? hard == nil : soft == nil && call.arguments[index].spells("soft") else {
                throw .syntax
            }
            let millis = try call.integer(at: index + 1)
            let (time, overflows) = millis.addingReportingOverflow(call.start(ofTTL: millis))
            guard millis > 0, !overflows else { throw .expireTime }
            if isHard { hard = time } else { soft = time }
        }
        guard soft ?? .min <= hard ?? .max else { throw .message("ERR SOFT must not be longer than PX") }
        return (hard, soft)
    }

    private static func grant(_ request: LeaseRequest, _ call: borrowing Call, _ shard: inout Shard) -> Int64?
    {
        // The client loads the value for itself. No `LEASE.SET` accepts this token.
        guard request.takesLease else { return 0 }
        defer { shard.updateObservation() }
        return shard.observation.leases.grant(
            call.leaseName, key: call.key, slot: call.slot,
            millis: request.leaseMillis + Int64(call.lateMillis),
            at: call.now.rawValue,
            random: call.random)
    }

    private static func writeMiss(_ state: StaticString, token: Int64?, to reply: inout ReplyWriter) {
        reply.array(3)
        reply.bulk(state)
        reply.null()
        if let token { reply.integer(token) } else { reply.null() }
    }
}
