import ClusterAdmin
import Configuration
import Glibc
import Reactor
import Synchronization
import Wire

/// Carries out a plan. Lives on the calling thread.
package final class Importer {
    private static let pollMicros: UInt32 = 200_000
    /// The source counts as quiet after this long without a write.
    static let quietMillis: UInt64 = 1000
    /// A failover with Redis's default `cluster-node-timeout` takes less.
    private static let failoverMillis: UInt64 = 30_000

    private let plan: ImportPlan
    private let options: ImportOptions
    private let context: ImportContext
    private let report: (ImportEvent) -> Void
    private let source: LayoutReader
    private let target: LayoutReader
    private var history: TargetHistory
    /// Set while the target is in import mode.
    private var keeper: ImportModeKeeper?
    private var workers: [Worker] = []
    private var began = SystemClock.monotonic
    private var answeredAt = SystemClock.monotonic
    private var sourceAnsweredAt = SystemClock.monotonic
    private var isAskedToFinish: () throws -> Bool = { false }
    private var isWaiting = false
    private var wasInFailover = false
    private var hasCaughtUp = false
    private var finishingSince: Instant?
    private var hasWarnedOfWrites = false
    private var evictedCount = 0
    private var mustStartOver = false
    /// The source's open slots.
    private var openSince: [Int: Instant] = [:]
    private var reportedSlot: Int?
    private var copiedLibraries: Set<String> = []

    package init(_ plan: ImportPlan, report: @escaping (ImportEvent) -> Void) {
        (self.plan, options, self.report) = (plan, plan.options, report)
        context = ImportContext(plan.options, source: plan.source, target: plan.target)
        source = LayoutReader(plan.options.source[0], knowing: plan.source)
        target = LayoutReader(plan.options.target, knowing: plan.target)
        history = TargetHistory(plan.target)
    }

    /// - Parameter isAskedToFinish: ends `--follow` once the source is quiet and the target has all of its writes.
    ///   If it throws, the import ends at once.
    package func run(isAskedToFinish: @escaping () throws -> Bool) throws {
        self.isAskedToFinish = isAskedToFinish
        let outcome = Result {
            try copy()
            try compareKeyCounts()
        }
        stop(workers, forgetting: false)
        let wasInImportMode = keeper != nil
        let obstacle = keeper.take()?.end()
        try outcome.get()
        if let obstacle { throw ImportError("keys may lack writes or TTLs, because \(obstacle)") }
        if plan.mustKeepAllKeys {
            // Only now can the target evict.
            if wasInImportMode, context.target.withLock({ $0.mayEvict }) {
                usleep(Self.pollMicros)
                adopt(try target.read())
            }
            if let loss { throw ImportError(loss) }
        }
        report(summary.done(evictedCount: evictedCount, loss: loss))
    }

    /// Begins anew, without import mode.
    private func leaveImportMode(because reason: String) {
        context.note("Copying again, because \(reason).")
        stop(workers)
        _ = keeper.take()?.end()
        context.isInImportMode.store(false, ordering: .relaxed)
        mustStartOver = true
    }

    private func copy() throws {
        // The question may have taken long.
        let layout = try target.read()
        if !options.isFromMemcached, !options.replaces,
            layout.sum({ $0.keyCount(in: options.filledDatabase) }) > 0
        {
            throw ImportError("the target holds keys now; --replace deletes them first")
        }
        if !options.isFromMemcached, let obstacle = ImportPlan.obstacle(toWriting: layout, target) {
            throw ImportError(obstacle)
        }
        history = TargetHistory(layout)
        context.target.withLock { $0 = layout }
        if plan.triesImportMode { keeper = try ImportModeKeeper(options.target, layout) }
        context.isInImportMode.store(keeper != nil, ordering: .relaxed)
        try startAll(emptying: options.replaces)
        while true {
            usleep(Self.pollMicros)
            if try isAskedToFinish(), finishingSince == nil {
                finishingSince = SystemClock.monotonic
                report(
                    ImportEvent(
                        "finishing",
                        "Finishing once the source is quiet and the target has all of its writes. Ctrl-C again aborts."
                    ))
            }
            if mayLeaveImportModeToEvict, workers.contains(where: \.status.lacksMemory) {
                leaveImportMode(because: "the target is full, and evicts no key in import mode")
            }
            let isSteady = try watchBothSides()
            for note in context.notes.withLock({ exchange(&$0, with: []) }) {
                report(ImportEvent("note", note))
            }
            for status in workers.map(\.status) where !(status.lacksMemory && mayLeaveImportModeToEvict) {
                guard let failure = status.failure else { continue }
                let couldEvict =
                    status.lacksMemory && keeper != nil && context.target.withLock { $0.mayEvict }
                throw ImportError(couldEvict ? "\(failure); \(ImportPlan.evictionAdvice)" : failure)
            }
            if try isComplete(isSteady: isSteady) { return }
        }
    }

    // MARK: Evictions

    private var mayLeaveImportModeToEvict: Bool {
        keeper != nil && !plan.mustKeepAllKeys && context.target.withLock { $0.mayEvict }
    }

    /// Takes the target as it is now, and counts what it has evicted since the last look.
    private func adopt(_ layout: Layout) {
        let before = context.target.withLock { exchange(&$0, with: layout) }
        for shard in layout.shards {
            guard let old = before.shards.first(where: { $0.runID == shard.runID }) else { continue }
            evictedCount += max(0, shard.number("evicted_keys") - old.number("evicted_keys"))
        }
    }

    /// Why the target may not keep all keys; nil if it does.
    private var loss: String? {
        let advice = plan.mustKeepAllKeys ? ImportPlan.evictionAdvice : "raise maxmemory to keep all"
        if evictedCount > 0 { return "the target has evicted \(counted(evictedCount, "key")); \(advice)" }
        let isOverfull = context.target.withLock { target in
            target.mayEvict
                && target.shards.contains {
                    (1..<max(1, $0.number("used_memory"))).contains($0.number("maxmemory"))
                }
        }
        return isOverfull ? "the target is above its maxmemory, and will evict keys; \(advice)" : nil
    }

    // MARK: Copiers

    private func stop(_ some: [Worker], forgetting: Bool = true) {
        for worker in some { worker.panel.mustStop.store(true, ordering: .relaxed) }
        for worker in some { worker.stop() }
        if forgetting { workers.removeAll { worker in some.contains { $0 === worker } } }
    }

    private func startAll(emptying: Bool) throws {
        let context = context
        (began, hasCaughtUp) = (SystemClock.monotonic, false)
        guard let layout = context.source.withLock({ $0 }) else {
            workers = try options.source.map { server in
                try Worker(slots: []) { MemcachedCopier(server: server, context, $0) }
            }
            return
        }
        // One flush is much faster than a scan for each shard's slots.
        for shard in context.target.withLock({ $0.shards }) where emptying {
            try Pipe(toTarget: shard.primary, options).run(["FLUSHDB", "ASYNC"], nil) {}
        }
        context.hasFunctionChange.store(true, ordering: .relaxed)
        try start(layout.shards, needsPurge: false)
    }

    private func start(_ shards: [Layout.Shard], needsPurge: Bool) throws {
        let (context, scans) = (context, plan.method == .scan)
        for slots in shards.map(\.slots) {
            workers.append(
                try Worker(slots: slots) {
                    scans
                        ? ShardScanner(slots: slots, needsPurge: needsPurge, context, $0)
                        : ShardFollower(slots: slots, needsPurge: needsPurge, context, $0)
                })
        }
    }

    // MARK: Watching

    /// Returns whether both sides have answered, and neither is in the middle of a change.
    private func watchBothSides() throws -> Bool {
        do {
            // The target comes last: what it had confirmed before must still be there.
            let sourceState = Result { try options.isFromMemcached || watchSource() }
            if case .failure(let error as ImportError) = sourceState { throw error }
            let isTargetSteady = try watchTarget(mayStartOver: (try? sourceState.get()) != nil)
            let isSourceSteady = try sourceState.get()
            var isSteady = isTargetSteady && isSourceSteady
            // Only now, so that a target that has a new primary is not asked at its old one for ever.
            if isSourceSteady, try copyChangedFunctions() { isSteady = try watchTarget() && isSteady }
            (answeredAt, isWaiting) = (SystemClock.monotonic, false)
            return isSteady
        } catch let error as ImportError {
            throw error
        } catch {
            if !exchange(&isWaiting, with: true) { context.note("Waiting: \(error).") }
            guard !options.hasTimedOut(since: answeredAt) else {
                throw ImportError("gave up after \(options.timeoutSeconds) s: \(error)")
            }
            return false
        }
    }

    private func watchSource() throws -> Bool {
        let time = SystemClock.monotonic
        let layout = try source.read { failure in
            // Clients are waiting for the target. Only a source that has answered since the request to finish gets time for a failover.
            let millis =
                finishingSince.map { sourceAnsweredAt > $0 } == true
                ? Self.failoverMillis : 2 * Self.quietMillis
            guard try isAskedToFinish(), SystemClock.monotonic > sourceAnsweredAt.advanced(byMillis: millis)
            else { return }
            throw ImportError(
                "the source does not answer, so the target may lack its last writes: \(failure)")
        }
        sourceAnsweredAt = SystemClock.monotonic
        guard
            Set(layout.shards.map(\.runID)).isDisjoint(
                with: context.target.withLock { $0.shards.map(\.runID) })
        else {
            throw ImportError("the source has become a replica of the target")
        }
        let wasSame =
            context.source.withLock { exchange(&$0, with: layout) }?.shards.map(\.slots)
            == layout.shards.map(\.slots)
        stop(workers.filter { layout.shard(with: $0.slots) == nil })
        for worker in workers {
            if let shard = layout.shard(with: worker.slots) {
                worker.review(shard, at: time, isEvicting: evictedCount > 0)
            }
        }
        try review(openSlots: layout.openSlots, at: time)
        if !exchange(&wasInFailover, with: source.isInFailover), source.isInFailover {
            context.note(
                "Waiting: a former replica of the source is a primary too, as in a Sentinel failover. Without Sentinel, allow the source's user PUBSUB NUMSUB."
            )
        }
        guard wasSame, !layout.isMoving, !source.isInFailover, !mustStartOver else { return false }
        if case let missing = layout.shards.filter({ shard in !workers.contains { $0.slots == shard.slots } }),
            !missing.isEmpty
        {
            context.note(
                "Copying \(counted(missing.count, "shard")) again, because slots of the source have moved.")
            try start(missing, needsPurge: true)
        }
        return true
    }

    /// A migration that was interrupted leaves its slot open for good.
    private func review(openSlots: Set<Int>, at time: Instant) throws {
        openSince = Dictionary(uniqueKeysWithValues: openSlots.map { ($0, openSince[$0] ?? time) })
        guard let (slot, since) = openSince.min(by: { $0.value < $1.value }),
            time > since.advanced(byMillis: 2000)
        else { return }
        let text =
            "slot \(slot) of the source is half moved; `redis-cli --cluster fix` finishes a move that has stopped"
        if exchange(&reportedSlot, with: slot) != slot { context.note("Waiting: \(text).") }
        if options.hasTimedOut(since: since) {
            throw ImportError("gave up after \(options.timeoutSeconds) s: \(text)")
        }
    }

    /// - Parameter mayStartOver: false while the source is away, since the target may then hold the only copy.
    private func watchTarget(mayStartOver: Bool = true) throws -> Bool {
        let (time, layout) = (SystemClock.monotonic, try target.read())
        adopt(layout)
        // The copiers have yet to learn of it.
        let isNews = evictedCount > 0 && !context.isEvicting.exchange(true, ordering: .relaxed)
        if isNews, plan.mustKeepAllKeys {
            context.note(
                "The import will end with status 1, because the target evicts keys; \(ImportPlan.evictionAdvice)."
            )
        }
        if evictedCount == 0 { context.unevictedAt.withLock { $0 = time } }
        if let obstacle = try keeper?.review(layout) { leaveImportMode(because: obstacle) }
        if keeper != nil, layout.hasOtherDatabases, finishingSince == nil {
            leaveImportMode(because: "another database of the target is in use")
        }
        // A server that does not answer is what the verdict is about.
        let verdict = history.judge(layout, at: SystemClock.monotonic) { try? target.info(of: $0) }
        if case .broken(let reason) = verdict {
            context.note("Copying again, because \(reason).")
            stop(workers)
            mustStartOver = true
        }
        guard mustStartOver else { return verdict == .whole && !isNews }
        // A key that is on its way between two primaries could escape the flush.
        guard !layout.isMoving, mayStartOver else { return false }
        stop(workers)
        try startAll(emptying: true)
        mustStartOver = false
        return false
    }

    /// Returns whether there was a change to copy.
    private func copyChangedFunctions() throws -> Bool {
        guard let layout = context.source.withLock({ $0 }),
            context.hasFunctionChange.exchange(false, ordering: .relaxed)
        else { return false }
        do { try copyFunctions(of: layout) } catch {
            context.hasFunctionChange.store(true, ordering: .relaxed)
            throw error
        }
        return true
    }

    /// Gives every primary of the target the source's libraries. Those that the import has brought and the source has deleted go.
    private func copyFunctions(of layout: Layout) throws {
        var libraries: [String: [UInt8]] = [:]
        for shard in layout.shards {
            guard let own = try source.client.libraries(of: shard.primary) else {
                return context.note(
                    "Warning: \(shard.primary) refuses FUNCTION LIST, so no function libraries are copied.")
            }
            libraries.merge(own) { first, _ in first }
        }
        for shard in context.target.withLock({ $0.shards })
        where !libraries.isEmpty || !copiedLibraries.isEmpty {
            let primary = shard.primary
            let present = try target.client.libraries(of: primary) ?? [:]
            let gone = copiedLibraries.filter { libraries[$0] == nil && present[$0] != nil }
            let commands =
                gone.map { ["FUNCTION", "DELETE", $0].map { Array($0.utf8) } }
                + libraries.filter { present[$0.key] != $0.value }.map {
                    ["FUNCTION", "LOAD", "REPLACE"].map { Array($0.utf8) } + [$0.value]
                }
            for case .error(let text) in commands.isEmpty
                ? [] : try target.client.pipeline(commands, on: primary)
            {
                let error = String(decoding: text, as: UTF8.self)
                let failure = Pipe.failure(error, of: "a function library", on: primary)
                throw error.hasPrefix("OOM") && shard.mayRefuseByChance ? LinkError("\(failure)") : failure
            }
        }
        copiedLibraries = Set(libraries.keys)
    }

    // MARK: Finishing

    private var summary: ImportSummary { ImportSummary(plan: plan, context: context, workers: workers) }

    /// Also reports the progress.
    private func isComplete(isSteady: Bool) throws -> Bool {
        let now = SystemClock.monotonic
        if let finishingSince, options.hasTimedOut(since: finishingSince) {
            throw ImportError(
                "the source was not quiet, or the target did not catch up, within \(options.timeoutSeconds) s"
            )
        }
        let coversAll =
            options.isFromMemcached || workers.reduce(0) { $0 + $1.slots.joined().count } == Slot.count
        guard coversAll, !workers.isEmpty, workers.allSatisfy(\.status.hasCopy) else {
            report(summary.copying(forSeconds: Double(now.nanoseconds(since: began)) / 1e9))
            hasCaughtUp = false
            return false
        }
        guard plan.method == .replication else { return isSteady }
        let lag = workers.map { $0.lagSeconds(at: now) }.max() ?? 0
        let completeAt = isSteady ? workers.map { $0.completeAt ?? .past }.min() ?? .past : .past
        guard options.follows else { return completeAt > .past }
        let isCaughtUp = completeAt > .past && lag < 1
        if isCaughtUp { for worker in workers { worker.panel.status.withLock { $0.copyCount = 0 } } }
        if isCaughtUp, !exchange(&hasCaughtUp, with: true) {
            report(summary.caughtUp(lagSeconds: lag, evictedCount: evictedCount))
        }
        report(summary.following(lagSeconds: lag))
        guard let finishingSince, completeAt > finishingSince,
            !context.hasFunctionChange.load(ordering: .relaxed)
        else { return false }
        let isQuiet = workers.allSatisfy {
            $0.status.lastWriteAt.advanced(byMillis: Self.quietMillis) < completeAt
        }
        if !isQuiet, now > finishingSince.advanced(byMillis: 3 * Self.quietMillis),
            !exchange(&hasWarnedOfWrites, with: true)
        {
            report(ImportEvent("note", "Clients still write to the source."))
        }
        return isQuiet
    }

    /// Somebody else may have written to the target, or flushed it.
    private func compareKeyCounts() throws {
        guard options.follows, evictedCount == 0, let source = context.source.withLock({ $0 }) else { return }
        let (target, database) = (context.target.withLock { $0 }, options.database ?? 0)
        let (theirs, ours) = (
            source.sum { $0.keyCount(in: database) }, target.sum { $0.keyCount(in: options.filledDatabase) }
        )
        func lasting(on layout: Layout, in database: Int) -> (least: Int, most: Int) {
            (
                layout.sum { $0.lastingKeyCount(in: database).lowerBound },
                layout.sum { $0.lastingKeyCount(in: database).upperBound }
            )
        }
        let (wanted, kept) = (
            lasting(on: source, in: database), lasting(on: target, in: options.filledDatabase)
        )
        // Deletions may go on, so the counts need not be of one moment.
        guard max(wanted.least - kept.most, kept.least - wanted.most) > wanted.most / 100 + 10 else { return }
        throw ImportError(
            "the target has all writes, but \(counted(ours, "key")) where the source has \(theirs); has another client written to it?"
        )
    }
}
