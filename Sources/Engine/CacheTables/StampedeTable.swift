import Wire

/// The keys under `stampede-prefix`.
package struct StampedePrefixes: Equatable, Sendable {
    /// A waiting read keeps a copy of its key, so longer keys are left out.
    package static var keyBytesMax: Int { 1024 }

    private let prefixes: [[UInt8]]
    /// Stored, because every request reads it.
    package let isOn: Bool

    package init(_ prefixes: [String] = []) {
        self.prefixes = prefixes.map { Array($0.utf8) }.sorted { $0.count > $1.count }
        isOn = !prefixes.isEmpty
    }

    var count: Int { prefixes.count }

    package func contains(_ key: RawSpan) -> Bool { index(of: key) != nil }

    /// Of the longest prefix that the key has.
    package func index(of key: RawSpan) -> Int? {
        for (index, prefix) in prefixes.enumerated() where prefix.count <= key.byteCount {
            if key.extracting(0..<prefix.count).isEqual(to: prefix.span.raw) {
                return key.byteCount <= Self.keyBytesMax ? index : nil
            }
        }
        return nil
    }
}

/// The `stampede_*` counters of `INFO`.
package struct StampedeCounts: Sendable {
    package var misses = 0
    package var earlyMisses = 0
    package var waits = 0
    package var fills = 0
    package var unfilled = 0
    package var plainMisses = 0
    package var overdueMisses = 0
    package var overflows = 0

    package init() {}
}

/// What one shard has learned about the keys under `stampede-prefix`: how long they take to load, and which are never filled. Times
/// are milliseconds since 1970.
///
/// Bound: `countMax` keys, in two generations. A key that is looked at moves to the young one, and the old one is dropped when the
/// young one is full. So a flood of cold keys does not displace the busy ones.
package struct StampedeTable {
    package enum Write {
        /// Stores a value whether or not the key exists.
        case replacement
        /// Stores a value in a missing key, as `SET NX` does.
        case addition
        /// Stores nothing, as `DEL` does.
        case other
    }

    private enum History {
        /// `refreshed` is the expiry for which an early miss has been given, or `.max` if the key is to get none.
        case filled(at: Int64, loadMillis: Int32, refreshed: Int64)
        /// The lease ran out, and nothing has written the key. The last miss was at `since`.
        case unfilled(since: Int64, until: Int64)
    }

    /// A key whose lease ran out stays a plain miss until it is written, or has not been read for this long.
    package static var unfilledMillis: Int64 { 60_000 }
    /// Early misses begin so many load times before the expiry, where XFetch gives one read in 150 a miss.
    private static var windowLoads: Int64 { 5 }
    /// A faster load counts as this long: scheduling delays would otherwise outlast the whole window.
    private static var loadMillisMin: Int64 { 10 }
    /// Before a prefix has a load time, a lease lasts so many waits. They let at most 16 readers of a herd load; see `nextMiss`.
    private static var coldWaits: Int64 { 5 }

    package private(set) var prefixes = StampedePrefixes()
    package var leaseMillis: Int64 = 5000
    /// A read waits for so many load times; with 0, for `leaseMillis`.
    package var waitFactor: Int64 = 3
    /// Also the limit of the leases that plain reads take.
    package var countMax = 50_000
    package var counts = StampedeCounts()
    /// Some key may be unfilled, so writes have to be looked at.
    private(set) var hasUnfilled = false
    private var unfilledUntil = Int64.min
    /// By prefix.
    private var loadTimes: [LoadTimes] = []
    private var young: [LeaseName: History] = [:]
    private var old: [LeaseName: History] = [:]

    package var count: Int { young.count + old.count }
    var byteCount: Int { (young.capacity + old.capacity) * MemoryLayout<(LeaseName, History)>.stride * 4 / 3 }

    /// Whether a missing key answers as a plain miss. Asking prolongs that.
    package mutating func staysUnfilled(_ name: LeaseName, at now: Int64) -> Bool {
        guard hasUnfilled, case .unfilled(_, let until) = history(of: name), now < until else {
            return false
        }
        markUnfilled(name, since: now, at: now)
        return true
    }

    /// How long a read of the key waits for a load that is not overdue. A key that is known to load slowly gets more time.
    package mutating func waitMillis(for name: LeaseName, prefix: Int) -> Int64 {
        guard waitFactor > 0 else { return leaseMillis }
        guard var millis = loadTimes[prefix].typical else { return max(1, leaseMillis / Self.coldWaits) }
        if case .filled(_, let own, _) = history(of: name) { millis = max(millis, Int64(own)) }
        return min(leaseMillis, waitFactor * max(millis, Self.loadMillisMin))
    }

    /// From when the next read of a leased key gets a miss although the lease lasts.
    ///
    /// A load that is overdue may never be stored, or the database may have become slow. If a later load has ended in time, the
    /// database is well and nobody waits on. Otherwise one reader gets a miss, after another wait two more, then four, and so on.
    package func nextMiss(under lease: Lease, prefix: Int, waitMillis: Int64) -> Int64 {
        let isWell = loadTimes[prefix].lastTimelyStart > lease.grantedAt
        let waits = isWell ? 1 : Int64.bitWidth - (Int64(lease.overdueMisses) + 1).leadingZeroBitCount
        return waitMillis < leaseMillis
            ? min(lease.deadline, lease.grantedAt + Int64(waits) * waitMillis) : lease.deadline
    }

    /// From when a reader of the key may get an early miss, and the load time for XFetch. Nil if the load time is unknown, or this
    /// expiry has had its early miss. A value is safe for the first half of its life, however hot and slow it is.
    package mutating func earlyWindow(of name: LeaseName, expiry: Int64) -> (start: Int64, loadMillis: Int64)?
    {
        guard case .filled(let filledAt, let millis, let refreshed) = history(of: name), refreshed != expiry,
            refreshed != .max
        else { return nil }
        let loadMillis = max(Int64(millis), Self.loadMillisMin)
        return (expiry - min(Self.windowLoads * loadMillis, (expiry - filledAt) / 2), loadMillis)
    }

    package mutating func noteEarlyMiss(of name: LeaseName, expiry: Int64) {
        guard case .filled(let filledAt, let millis, _) = history(of: name) else { return }
        store(.filled(at: filledAt, loadMillis: millis, refreshed: expiry), for: name)
        counts.earlyMisses += 1
    }

    /// A write has stored a value.
    /// - Parameter lease: nil if none is live. The write of a slow loader still tells its load time.
    mutating func noteFill(
        of name: LeaseName, prefix: Int, under lease: Lease?, replacesValue: Bool, at now: Int64
    ) {
        var began = lease?.loadBegan
        if began == nil, hasUnfilled, case .unfilled(let since, _) = history(of: name),
            now - since <= 4 * leaseMillis
        {
            began = since
        }
        guard let began else { return noteWrite(of: name) }
        let isTimely = lease?.overdueMisses == 0 && now - began <= waitMillis(for: name, prefix: prefix)
        loadTimes[prefix].add(began: began, isTimely: isTimely, at: now)
        store(
            .filled(at: now, loadMillis: Int32(clamping: now - began), refreshed: replacesValue ? 0 : .max),
            for: name)
    }

    /// Any other write: the key is not unfilled any more.
    mutating func noteWrite(of name: LeaseName) {
        if hasUnfilled, case .unfilled = history(of: name) { young[name] = nil }
    }

    mutating func markUnfilled(_ name: LeaseName, since: Int64, at now: Int64) {
        (hasUnfilled, unfilledUntil) = (true, now + Self.unfilledMillis)
        store(.unfilled(since: since, until: unfilledUntil), for: name)
    }

    mutating func sweep(at now: Int64) {
        if now >= unfilledUntil { hasUnfilled = false }
        if count > countMax { old = exchange(&young, with: [:]) }
    }

    /// Forgets all keys.
    mutating func reset(prefixes: StampedePrefixes) {
        (self.prefixes, young, old, hasUnfilled) = (prefixes, [:], [:], false)
        loadTimes = Array(repeating: LoadTimes(), count: prefixes.count)
    }

    private mutating func history(of name: LeaseName) -> History? {
        if let history = young[name] { return history }
        guard !old.isEmpty, let history = old[name] else { return nil }
        store(history, for: name)
        return history
    }

    private mutating func store(_ history: History, for name: LeaseName) {
        if young.updateValue(history, forKey: name) != nil { return }
        old[name] = nil
        guard young.count > max(1, countMax / 2) else { return }
        young[name] = nil
        old = exchange(&young, with: [name: history])
    }
}
