import CacheTables
import Durability
import Keyspace
import Memcached
import Wire

/// One Memcached command on a shard: what it asks, and what has come of it.
struct ItemOperation {
    enum Status { case done, notFound, notStored, conflict, notNumeric }

    /// The entry before a retrieval changed it.
    struct Before {
        var expiry: UnixMillis?
        var idleSeconds: Int?
        var wasFetched = false
    }

    let request: ItemRequest
    /// The key's entry, kept current as it moves.
    private(set) var id: EntryID?
    private(set) var before: Before?
    private(set) var version: UInt64 = 0
    private(set) var hasWonLease = false
    private(set) var hasCreatedCounter = false
    /// An `mg` has named the token of the value, so its client has that already.
    private(set) var isUnchanged = false
    /// The request set an expiry in the past. The key is removed once the reply is written.
    private var isOver = false
    /// An MCSTORE that `maxmemory` has refused runs as MCALTER, which creates no item.
    private var isRefused = false

    init(_ call: borrowing Call) throws(CommandError) {
        let count = call.arguments.count
        guard let verb = ItemVerb(call.arguments[2]), verb.lengthIndex == nil ? count <= 4 : count == 5,
            let request = try? ItemRequest(
                verb, options: count > 3 ? call.arguments[3] : call.key.extracting(0..<0))
        else { throw .syntax }
        // Admission went by the command's flags, so MCREAD must not carry a write.
        switch (call.command, request.access) {
        case (.mcread, .read), (.mcalter, .alter), (.mcstore, .store): self.request = request
        case (.mcalter, .store) where request.runsWithoutMemory && call.arguments.cameAsItemStore:
            self.request = request
            isRefused = true
        default: throw .syntax
        }
    }

    /// It may touch the key or leave a placeholder, but says nothing new about the value.
    var isRetrieval: Bool {
        request.verb == .mg || request.verb == .gat || request.verb == .gats || request.verb == .touch
    }

    /// MCREAD | MCALTER | MCSTORE key command [options [data]]
    @inline(never)
    static func execute(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        guard let showsVersion = ItemRead.showsVersion(call) else {
            if ItemWrite.execute(call, on: &shard, reply: &reply) { return }
            return try run(call, on: &shard, reply: &reply)
        }
        try ItemRead.execute(call, showsVersion: showsVersion, on: &shard, reply: &reply)
    }

    @inline(never)
    private static func run(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter)
        throws(CommandError)
    {
        var operation = try ItemOperation(call)
        if call.mayBlock, Stampede.intercepts(call, on: &shard, reply: &reply) {
            shard.itemCounts.gets.note(hit: false)
            return operation.write(.notFound, call, &shard, reply: &reply)
        }
        // A read whose reply has no room runs again, so it must not have taken the item's lease, or marked it as fetched.
        if reply.limit != .max, call.command == .mcread, operation.request.has("v"),
            let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek),
            shard.kind(of: id) == .string,
            reply.buffer.count + shard.valueLength(of: id) + call.arguments.bytes.byteCount + 256
                > reply.limit
        {
            return reply.exceedLimit()
        }
        let changes = shard.changes
        do throws(CommandError) {
            if operation.isRefused, operation.request.removesOnFailure { throw CommandError.outOfMemory }
            let status = try operation.perform(call, on: &shard)
            operation.write(status, call, &shard, reply: &reply)
        } catch {
            if case .outOfMemory = error, !operation.isRetrieval { shard.itemCounts.outOfMemory &+= 1 }
            if case .outOfMemory = error, operation.request.removesOnFailure,
                let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .alter),
                shard.kind(of: id) == .string
            {
                shard.remove(id, in: call.database)
                operation.id = nil
            }
            guard shard.changes != changes else { throw error }
            // Memory ran out after a change. Throwing would keep that change out of the journal.
            error.write(for: call, reply: &reply)
        }
        if operation.isOver, let id = operation.id { shard.remove(id, in: call.database) }
        if operation.isRetrieval, shard.changes != changes {
            shard.observation.harmlessChange = shard.changes
        }
    }

    private mutating func perform(_ call: borrowing Call, on shard: inout Shard) throws(CommandError)
        -> Status
    {
        let status =
            switch request.verb {
            case .get, .gets: preconditionFailure("a plain retrieval is an ItemRead")
            case .gat, .gats, .touch, .mg, .me: try retrieve(call, on: &shard)
            case .set, .add, .replace, .append, .prepend, .cas, .ms: try store(call, on: &shard)
            case .delete, .md: try delete(call, on: &shard)
            case .incr, .decr, .ma: try count(call, on: &shard)
            }
        // `mg` changes a value only by creating it.
        if let chosen = request.newCAS, status == .done, request.verb != .me,
            request.verb != .mg || before == nil, let written = id
        {
            guard let moved = shard.chooseVersion(chosen, of: written) else { throw .outOfMemory }
            id = moved
        }
        let showsVersion =
            request.has("c") || request.verb == .gats || request.verb == .me
        if showsVersion, status == .done { try loadVersion(&shard) }
        if request.verb == .mg, let cas = request.cas, cas != 0, let id, !shard.isReplica {
            isUnchanged = shard.currentVersion(of: id) == cas
        }
        return status
    }

    private mutating func retrieve(_ call: borrowing Call, on shard: inout Shard) throws(CommandError)
        -> Status
    {
        try find(call, .inspect, &shard)
        if request.verb == .me { return id == nil ? .notFound : .done }
        if request.exptime == nil {
            shard.itemCounts.gets.note(hit: id != nil)
        } else {
            shard.itemCounts.touches.note(hit: id != nil)
        }
        guard let found = id else {
            guard let exptime = request.createExptime, !isRefused else { return .notFound }
            // The placeholder keeps the lease's time: a longer `T` would prolong a lease that nobody fulfils.
            try put(RawSpan(), .leased, exptime: exptime, call, &shard)
            if let id, !request.has("u") { shard.noteFetch(id, at: call.now) }
            guard let lease = shard.lease(for: call), let placeholder = id else {
                hasWonLease = true
                return .done
            }
            // The key is being loaded under LEASE.GET, and the placeholder ends with that lease.
            id = shard.setExpiry(of: placeholder, to: UnixMillis(rawValue: lease.deadline)) ?? placeholder
            return .done
        }
        if request.verb == .mg {
            before = Before(
                expiry: shard.expiry(of: found),
                idleSeconds: shard.secondsSinceAccess(of: found, at: call.now),
                wasFetched: shard.wasFetched(found))
        }
        if !request.has("u"), call.touches { shard.noteFetch(found, at: call.now) }
        try touch(call, &shard)
        if request.verb == .mg, !request.isBinary { leaseIfDue(call, &shard) }
        return .done
    }

    /// The first reader of a value that is stale, or about to expire, is told to recompute it.
    private mutating func leaseIfDue(_ call: borrowing Call, _ shard: inout Shard) {
        guard let found = id, shard.grantsLeases, !shard.isLeased(found, for: call) else { return }
        var isDue = shard.isStale(found, at: call.now)
        if let limit = deadline(request.recacheExptime, call),
            let expiry = request.hasBeforeTouch("R") ? before?.expiry : shard.expiry(of: found),
            expiry < limit
        {
            isDue = true
        }
        if isDue, let moved = shard.lease(found) { (id, hasWonLease) = (moved, true) }
    }

    private mutating func store(_ call: borrowing Call, on shard: inout Shard) throws(CommandError) -> Status
    {
        if request.mode != .set || request.cas != nil {
            try find(call, request.mode == .add ? call.writing : .alter, &shard)
        }
        let joins = request.mode == .append || request.mode == .prepend
        let status = joins ? try join(call, &shard) : try replace(call, &shard)
        shard.itemCounts.stores.note(hit: status == .done)
        return status
    }

    private mutating func replace(_ call: borrowing Call, _ shard: inout Shard) throws(CommandError) -> Status
    {
        var tag = ItemTag(clientFlags: request.clientFlags)
        var exptime: Int64? = request.exptime ?? 0
        if request.mode == .add {
            guard id == nil else { return .notStored }
        } else if let cas = request.cas {
            if id != nil, try !matches(&shard) {
                guard request.has("I"), cas != 0, cas < version, let id else {
                    shard.itemCounts.conflicts &+= 1
                    return .conflict
                }
                // A late writer may store, but its value is stale and prolongs nothing.
                tag.formUnion(shard.tag(of: id).intersection(.leased).union(.stale))
                exptime = nil
            }
            shard.itemCounts.compares.note(hit: id != nil)
            guard id != nil else { return .notFound }
        } else if request.mode == .replace, id == nil {
            return .notStored
        }
        try put(call.arguments[4], tag, exptime: exptime, call, &shard)
        return .done
    }

    /// Appends or prepends.
    private mutating func join(_ call: borrowing Call, _ shard: inout Shard) throws(CommandError) -> Status {
        let data = call.arguments[4]
        if id != nil, request.cas != 0, try !matches(&shard) { return .conflict }
        guard let found = id else {
            guard let exptime = request.createExptime else { return .notStored }
            try put(data, ItemTag(clientFlags: request.clientFlags), exptime: exptime, call, &shard)
            return .done
        }
        let length = shard.value(of: found).byteCount + data.byteCount
        guard length <= call.stringLengthMax else { return .notStored }
        var value = ByteBuffer(capacity: length)
        if request.mode == .prepend { value.append(data) }
        value.append(shard.value(of: found))
        if request.mode == .append { value.append(data) }
        try put(
            value.bytes, ItemTag(clientFlags: shard.tag(of: found).clientFlags), tags: shard.tags(of: found),
            exptime: nil, call, &shard)
        return .done
    }

    private mutating func delete(_ call: borrowing Call, on shard: inout Shard) throws(CommandError) -> Status
    {
        try find(call, .alter, &shard)
        let isMatch = try matches(&shard)
        shard.itemCounts.deletes.note(hit: id != nil && isMatch)
        guard let found = id else { return .notFound }
        guard isMatch else { return .conflict }
        if request.has("x") {
            var tag = ItemTag(clientFlags: request.clientFlags)
            if request.has("I") { tag.insert(.stale) }
            // Without room for the empty value, the key goes.
            do { try put(RawSpan(), tag, exptime: request.exptime ?? 0, call, &shard) } catch {
                try find(call, .peek, &shard)
                if let old = id.take() { shard.remove(old, in: call.database) }
            }
            return .done
        }
        // Without room for the mark, removal invalidates the value too.
        id = request.has("I") ? shard.invalidate(found) : nil
        if id == nil { shard.remove(found, in: call.database) } else { try touch(call, &shard) }
        return .done
    }

    /// Counters are unsigned: they wrap upwards and stop at zero.
    private mutating func count(_ call: borrowing Call, on shard: inout Shard) throws(CommandError) -> Status
    {
        try find(call, .alter, &shard)
        if let id, shard.value(of: id).isEmpty { return .notNumeric }
        if id != nil, request.cas != 0, try !matches(&shard) { return .conflict }
        var (number, tag, exptime) = (request.initial, ItemTag(), request.exptime)
        if let id {
            guard let old = Tokens.counter(shard.value(of: id)) else { return .notNumeric }
            number = request.mode == .incr ? old &+ request.delta : old - min(old, request.delta)
            (tag, before) = (shard.tag(of: id), Before(expiry: shard.expiry(of: id)))
        } else {
            // The later of the two flags counts.
            exptime = request.hasBeforeTouch("N") ? exptime : request.createExptime
            hasCreatedCounter = true
        }
        if request.mode == .incr {
            shard.itemCounts.increments.note(hit: id != nil)
        } else {
            shard.itemCounts.decrements.note(hit: id != nil)
        }
        guard id != nil || request.createExptime != nil else { return .notFound }
        guard id != nil || !isRefused else { throw .outOfMemory }
        var digits = ByteBuffer()
        Decimal.append(number, to: &digits)
        try put(
            digits.bytes, tag, tags: id.map { shard.tags(of: $0) } ?? TagList(), exptime: exptime, call,
            &shard)
        return .done
    }

    // MARK: Shared steps

    private mutating func find(_ call: borrowing Call, _ mode: LookupMode, _ shard: inout Shard)
        throws(CommandError)
    {
        id = shard.find(call.key, call.hash, in: call.database, at: call.now, mode)
        if let id, shard.kind(of: id) != .string { throw .wrongKind }
    }

    /// Stores the value. A nil `exptime` keeps the key's expiry.
    private mutating func put(
        _ value: RawSpan, _ tag: ItemTag, tags: TagList = TagList(), exptime: Int64?, _ call: borrowing Call,
        _ shard: inout Shard
    ) throws(CommandError) {
        let due = deadline(exptime, call)
        id = shard.store(
            call.key, call.hash, in: call.database, value: value, tag: tag, tags: tags,
            encoding: .natural(for: value),
            expiry: exptime == nil ? .keep : due.map(ExpiryChange.at) ?? .clear, at: call.now,
            touching: call.touches)
        guard id != nil else { throw .outOfMemory }
        isOver = due == call.now
    }

    /// Applies the request's `exptime`, if it has one.
    private mutating func touch(_ call: borrowing Call, _ shard: inout Shard) throws(CommandError) {
        guard request.exptime != nil, let found = id else { return }
        let due = deadline(request.exptime, call)
        guard let moved = shard.setExpiryKeepingVersion(of: found, to: due) else { throw .outOfMemory }
        (id, isOver) = (moved, due == call.now)
    }

    /// Whether the request's CAS token, if it has one, is the entry's version.
    private mutating func matches(_ shard: inout Shard) throws(CommandError) -> Bool {
        guard let cas = request.cas else { return true }
        try loadVersion(&shard)
        return cas == version && version != 0
    }

    /// A replica gives out no versions.
    private mutating func loadVersion(_ shard: inout Shard) throws(CommandError) {
        guard let found = id, !shard.isReplica else { return }
        guard let versioned = shard.version(of: found) else { throw .outOfMemory }
        (id, version) = (versioned.0, versioned.1)
    }

    private func deadline(_ exptime: Int64?, _ call: borrowing Call) -> UnixMillis? {
        MemcachedProtocol.deadline(
            of: exptime ?? 0, now: call.now.rawValue, lateMillis: Int64(call.lateMillis)
        )
        .map(UnixMillis.init)
    }
}
