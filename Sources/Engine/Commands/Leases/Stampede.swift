import CacheTables
import Keyspace
import Memcached
import Wire

/// `stampede-prefix` on a shard: a plain read of a missing key takes the key's lease, and any write of the key ends it.
///
/// The client's core marks the reads that take part with `CallFlags.mayBlock`. They never block here: a miss is answered with a
/// `MissReport`, and the waiting is done by `WaitingReads`.
package enum Stampede {
    /// Whether a command is a read of one key whose client can be made to wait. A Memcached client that fetches many keys at once
    /// marks them with `q`. It loads nothing before it has all replies, so they cannot wait one by one.
    package static func isSingleRead(_ command: CommandID, _ arguments: Arguments) -> Bool {
        guard command == .mcread else { return command == .get }
        guard let verb = ItemVerb(arguments[2]), verb != .me else { return false }
        return arguments.count == 3 || !ItemRequest.isQuiet(options: arguments[3])
    }

    /// The keys of an `MGET`, or of a Memcached `get` whose first command this is. Nil for other commands, and for too many keys.
    package static func keys(ofMultiRead command: CommandID, _ arguments: Arguments) -> [[UInt8]]? {
        if command == .mget, arguments.count - 1 <= WaitingKeys<Never>.countMax {
            return (1..<arguments.count).map { arguments[$0].copied() }
        }
        guard command == .mcread, arguments.count == 4, arguments[3].byteCount > 1,
            let verb = ItemVerb(arguments[2]), verb == .get || verb == .gets
        else { return nil }
        let keys = [arguments[1].copied()] + MemcachedSession.laterKeys(options: arguments[3])
        return ItemRequest.isQuiet(options: arguments[3]) && keys.count <= WaitingKeys<Never>.countMax
            ? keys : nil
    }

    /// The command that reads one of several keys by itself.
    /// - Parameter verb: of a Memcached read; nil for `MGET`.
    package static func singleRead(of key: [UInt8], verb: [UInt8]?) -> [[UInt8]] {
        verb.map { [Array("MCREAD".utf8), key, $0] } ?? [Array("GET".utf8), key]
    }

    /// The same read, taking part.
    @_lifetime(copy call)
    package static func marked(_ call: borrowing Call) -> Call {
        Call(
            call.command, call.arguments, hash: call.hash, database: call.database, now: call.now,
            flags: call.flags.union(.mayBlock), random: call.random)
    }

    /// Whether a protected read would be answered like any other, whatever its luck.
    package static func isPlainHit(_ call: borrowing Call, on shard: inout Shard) -> Bool {
        guard let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek) else {
            return false
        }
        return call.now.rawValue < shard.earlyWindow(of: id, call.leaseName)?.start ?? .max
            && !shard.observation.leases.hasStrayValue(call.leaseName, at: call.now.rawValue)
    }

    /// Until when a protected read would be told to wait; nil if it would not. The end of that lease will be reported.
    package static func waitEnd(of call: borrowing Call, on shard: inout Shard) -> UnixMillis? {
        guard let prefix = shard.protectingPrefix(of: call.key), let lease = shard.lease(for: call),
            shard.find(call.key, call.hash, in: call.database, at: call.now, .peek) == nil,
            !shard.observation.leases.hasStrayLoader(call.leaseName, at: call.now.rawValue)
        else { return nil }
        let millis = shard.observation.leases.stampede.waitMillis(for: call.leaseName, prefix: prefix)
        let end = shard.observation.leases.stampede.nextMiss(under: lease, prefix: prefix, waitMillis: millis)
        guard call.now.rawValue < end else { return nil }
        shard.observation.leases.expectEnd(
            of: call.leaseName, slot: call.slot, by: lease.deadline, at: call.now.rawValue)
        return UnixMillis(rawValue: end)
    }

    /// Before a protected read runs. Returns true if the caller is to answer with a miss instead. Either answer may follow the
    /// header of a `MissReport` that has been written here.
    @inline(never)
    static func intercepts(_ call: borrowing Call, on shard: inout Shard, reply: inout ReplyWriter) -> Bool {
        guard let prefix = shard.protectingPrefix(of: call.key) else { return false }
        let (name, now) = (call.leaseName, call.now.rawValue)
        if let id = shard.find(call.key, call.hash, in: call.database, at: call.now, .peek) {
            if missesEarly(id, call, &shard) { return true }
            // Only the reader's side knows whether it has waited. If so, it keeps its miss.
            if shard.observation.leases.hasStrayValue(name, at: now), shard.kind(of: id) == .string {
                MissReport.writeHeader(token: nil, waitMillis: 0, to: &reply)
                // A report is read, so it has to be whole.
                shard.pins = nil
            }
            return false
        }
        var token: Int64?
        let hasStrayLoader = shard.observation.leases.hasStrayLoader(name, at: now)
        let usualMillis = shard.observation.leases.stampede.waitMillis(for: name, prefix: prefix)
        let millisMax = shard.observation.leases.stampede.leaseMillis
        // The reader's clock is another one, and its wait must not end before the load is overdue.
        var waitMillis = hasStrayLoader ? 0 : min(usualMillis + 2, millisMax)
        if let lease = shard.lease(for: call) {
            if hasStrayLoader {
                shard.observation.leases.addLoader(of: name, isOverdue: false, at: now)
            } else if now
                >= shard.observation.leases.stampede.nextMiss(
                    under: lease, prefix: prefix, waitMillis: usualMillis)
            {
                shard.observation.leases.addLoader(of: name, isOverdue: true, at: now)
                shard.observation.leases.stampede.counts.overdueMisses += 1
                _ = shard.read(call)
                waitMillis = 0
            } else {
                if now >= lease.grantedAt + usualMillis { waitMillis = millisMax }
                if !call.isRetry { shard.observation.leases.stampede.counts.waits += 1 }
            }
        } else {
            shard.observation.leases.removeIfExpired(name, at: now)
            guard !shard.observation.leases.stampede.staysUnfilled(name, at: now) else {
                shard.observation.leases.stampede.counts.plainMisses += 1
                return false
            }
            token = grant(.miss, call, &shard)
            guard token != nil else { return false }
            shard.observation.leases.stampede.counts.misses += 1
            // Counts the miss, and notifies it.
            _ = shard.read(call)
        }
        MissReport.writeHeader(token: token, waitMillis: waitMillis, to: &reply)
        return true
    }

    private static func missesEarly(_ id: EntryID, _ call: borrowing Call, _ shard: inout Shard) -> Bool {
        let now = call.now.rawValue
        guard let window = shard.earlyWindow(of: id, call.leaseName), now >= window.start, !call.isRetry,
            let expiry = shard.expiry(of: id)?.rawValue, !shard.isLeased(id, for: call),
            Freshness(softExpiry: nil, loadMillis: window.loadMillis).refreshesEarly(
                at: now, hardExpiry: expiry, beta: 1, random: call.random),
            grant(.earlyMiss, call, &shard) != nil
        else { return false }
        shard.observation.leases.stampede.noteEarlyMiss(of: call.leaseName, expiry: expiry)
        // The copy has stopped answering. The next one answers until the key expires.
        shard.observation.copied.revoke(hash: call.hash.rawValue)
        return true
    }

    private static func grant(_ kind: Lease.Kind, _ call: borrowing Call, _ shard: inout Shard) -> Int64? {
        let token = shard.observation.leases.grant(
            call.leaseName, key: call.key, kind: kind, slot: call.slot,
            millis: shard.observation.leases.stampede.leaseMillis,
            at: call.now.rawValue, random: call.random)
        if token == nil { shard.observation.leases.stampede.counts.overflows += 1 }
        shard.updateObservation()
        return token
    }

    static func write(_ call: borrowing Call) -> StampedeTable.Write {
        if replacesValue(call) { return .replacement }
        return CommandTable.profile(of: call.command).deniesOOM(call.command, call.arguments)
            ? .addition : .other
    }

    /// Whether a write stores a value whether or not the key exists. Only such keys get early misses: after one, `SET NX` and
    /// `add` would store nothing, and `INCR` would count on from a value that its client took for missing.
    private static func replacesValue(_ call: borrowing Call) -> Bool {
        switch call.command {
        case .setex, .psetex, .mset, .tagSet: return true
        case .set:
            for index in 3..<call.arguments.count where call.arguments[index].spells("nx") { return false }
            return true
        case .mcstore:
            guard let request = try? ItemOperation(call).request else { return false }
            return request.mode == .set && request.cas == nil
        default: return false
        }
    }
}

extension Shard {
    /// A passive region's clients cannot fill a key, so they do not wait for each other.
    fileprivate func protectingPrefix(of key: RawSpan) -> Int? {
        observation.leases.refusal == nil ? observation.leases.stampede.prefixes.index(of: key) : nil
    }

    fileprivate func protects(_ key: RawSpan) -> Bool { protectingPrefix(of: key) != nil }

    fileprivate mutating func earlyWindow(of id: EntryID, _ name: LeaseName) -> (
        start: Int64, loadMillis: Int64
    )? {
        guard let expiry = expiry(of: id), kind(of: id) == .string else { return nil }
        return observation.leases.stampede.earlyWindow(of: name, expiry: expiry.rawValue)
    }

    /// What a copy of a string, or with nil of the key's absence, may answer.
    package mutating func copyTerms(of id: EntryID?, key: RawSpan, _ name: LeaseName, at now: UnixMillis)
        -> CopyTerms
    {
        guard let id else {
            let isPlain = !protects(key) || observation.leases.stampede.staysUnfilled(name, at: now.rawValue)
            return CopyTerms(readsUntil: isPlain ? .max : now.rawValue, freshUntil: now.rawValue)
        }
        let freshness = tag(of: id).freshness
        let isFresh = !isStale(id, at: now) && !isPlaceholder(id)
        let window = protects(key) ? earlyWindow(of: id, name) : nil
        return CopyTerms(
            readsUntil: window?.start ?? .max,
            freshUntil: isFresh ? freshness?.softExpiry ?? .max : now.rawValue,
            loadMillis: freshness?.loadMillis ?? 0)
    }
}
