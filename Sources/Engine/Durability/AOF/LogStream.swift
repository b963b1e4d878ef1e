/// When written bytes are put on the disk.
@usableFromInline package enum SyncPolicy: String, Sendable, CaseIterable {
    /// Before the reply: group commit, one sync for everything that came meanwhile.
    case always
    /// Every second, in the background.
    case everySecond = "everysec"
    /// When the kernel likes.
    case never = "no"
}

/// Decides when one core's log is written and synced, and which replies may go. A pure machine: the loop tells it what
/// has been appended and what has ended, and does what `step` says. Positions count the stream's bytes over all of its
/// files; times are nanoseconds of the monotonic clock.
///
///     synced ≤ written ≤ appended
///     ──────────┬────────┬────────┐
///      on disk  │ kernel │ memory │
///
/// **How it writes.** On ext4 every buffered write through the ring is handed to a worker thread; into the page cache
/// of a healthy disk a plain write costs a fraction of that. So it writes in place (`writeNow`), and through the ring
/// while a sync is under way, or has been found slow: a write that the disk holds up must not hold up the core.
///
/// **How it commits.** Under `always` a commit is a write and a sync, or one write with O_DSYNC, whichever the disk does
/// faster. O_DSYNC is for what fits into the file's room (`LogRoom`) alone: what makes the file grow is synced with all of
/// its new room, once a block.
///
/// **Which replies may go.** Under `always` what is synced; else what is written, so that a process that is killed loses
/// nothing that it has acknowledged. With `everysec`, if the oldest byte not synced is older than two seconds, replies
/// wait for the disk as under `always`: so a power cut costs two seconds at most, however slow the disk is.
///
/// **What fails.** The file has room ahead of its records (`LogRoom`). Where the disk has no more to give, writes are
/// refused while what has been executed already still fits. A write that fails all the same is tried again from the last
/// whole batch, with writes refused meanwhile. A sync that fails is never tried again on that file: the kernel may have
/// dropped the pages, and would not say so again.
package struct LogStream: Sendable {
    /// What the loop has to do now.
    package enum Step: Equatable, Sendable {
        /// Nothing until something ends, is appended, or `deadline` comes.
        case rest
        /// Write all that is appended, in this call.
        case writeNow
        /// Write all that is appended, through the ring; `durable`: with O_DSYNC.
        case write(durable: Bool)
        /// Set space aside behind the file's records: `gotRoom` or `roomFailed`.
        case makeRoom
        /// Sync what is written.
        case sync
        /// Stop the node: nothing more can be promised.
        case giveUp(errno: Int32)
    }

    /// What the log can promise at the moment.
    package enum Condition: Equatable, Sendable {
        /// All of it.
        case good
        /// All of it, for what fits into the file as it is: the disk gives it no more room.
        case lacksRoom(errno: Int32)
        /// Writing fails; it is tried again.
        case writeFails(errno: Int32)
        /// A sync has failed: until a rewrite has made new files, nothing is certain.
        case syncFailed(errno: Int32)
    }

    /// `appendfsync`.
    package var policy: SyncPolicy
    /// No syncs while a rewrite is under way (`no-appendfsync-on-rewrite`).
    package var isSyncSuspended = false
    /// Whether a commit is one O_DSYNC write instead of a write and a sync: what this disk does faster (`CommitProbe`).
    package var commitsByWrite = false

    /// False if every write goes through the ring, also that of the room.
    package var writesInPlace = true

    /// The end of what has been appended.
    package private(set) var appended: UInt64 = 0
    /// The end of what the kernel has taken.
    package private(set) var written: UInt64 = 0
    /// The end of what is on the disk.
    package private(set) var synced: UInt64 = 0
    /// What it can promise.
    package private(set) var condition = Condition.good
    /// Syncs that had to wait for another, or made replies wait: `aof_delayed_fsync`. May be set to zero.
    package var delayedSyncs: UInt64 = 0

    /// Where the file's room ends: as written, as a sync under way covers it, and on the disk.
    private var roomEnd: UInt64 = 0
    private var syncingRoomEnd: UInt64 = 0
    private var syncedRoomEnd: UInt64 = 0
    private var roomRetryAt: UInt64 = 0
    /// With less room than this ahead of the records, `step` asks for more.
    package var reserveBytes: UInt64
    private var writingTo: UInt64?
    private var isWritingDurably = false
    private var syncingTo: UInt64?
    private var syncBegan: UInt64 = 0
    /// When the oldest byte was written that no sync under way covers; and that the one under way covers.
    private var oldestUnsynced: UInt64?
    private var oldestSyncing: UInt64?
    private var isLate = false
    private var slowUntil: UInt64 = 0
    /// A write has failed: not before then is it tried again.
    private var retryAt: UInt64?
    /// Somebody wants everything synced whatever the policy (WAITAOF, a switch of files).
    private var wantedSync: UInt64 = 0

    /// Between two syncs of `everysec`.
    static let syncNanos: UInt64 = 1_000_000_000
    /// Older than this, and replies wait.
    static let lateNanos: UInt64 = 2_000_000_000
    /// A write in place that takes longer shows a slow disk.
    static let slowNanos: UInt64 = 5_000_000
    /// How long it is then taken for slow.
    static let slowForNanos: UInt64 = 1_000_000_000
    /// Between two attempts to write.
    static let retryNanos: UInt64 = 200_000_000

    /// A stream at its beginning, with room of so many bytes at least ahead of the records.
    package init(policy: SyncPolicy, reserveBytes: UInt64 = LogRoom.reserveBytes) {
        self.policy = policy
        self.reserveBytes = reserveBytes
    }

    // MARK: What to do

    /// What to do now. Call it until it says `rest`.
    package mutating func step(appended end: UInt64, now: UInt64) -> Step {
        appended = end
        noteLateness(now)
        if case .syncFailed(let errno) = condition, policy == .always { return .giveUp(errno: errno) }
        // First, or under load there would never be a moment for it.
        if mustMakeRoom(now) { return .makeRoom }
        if writingTo == nil, written < appended, mayTry(now: now), let step = beginWrite(now) {
            retryAt = nil
            return step
        }
        if mustSync(now) {
            syncingTo = written
            syncBegan = now
            syncingRoomEnd = roomEnd
            (oldestSyncing, oldestUnsynced) = (oldestUnsynced, nil)
            return .sync
        }
        return .rest
    }

    private mutating func beginWrite(_ now: UInt64) -> Step? {
        if policy == .always {
            // One commit at a time: what comes meanwhile shares the next.
            guard syncingTo == nil else { return nil }
            // O_DSYNC covers the bytes of its own write only: what is older has to be on the disk already.
            if commitsByWrite, !isSyncSuspended, synced == written, appended <= syncedRoomEnd {
                (writingTo, isWritingDurably) = (appended, true)
                return .write(durable: true)
            }
            if writesInPlace { return .writeNow }
        }
        guard mayBlock(now: now) else {
            writingTo = appended
            return .write(durable: false)
        }
        return .writeNow
    }

    /// Also beside a sync and on a slow disk, or the records would outrun their room. A file without records needs none, unless
    /// there was none for the one before it.
    private func mustMakeRoom(_ now: UInt64) -> Bool {
        guard writingTo == nil, !hasFailed, now >= roomRetryAt else { return false }
        if case .lacksRoom = condition { return isIdle && now >= slowUntil }
        return reserveBytes > 0 && roomEnd > 0 && roomEnd < max(appended, written &+ reserveBytes)
            && (isIdle || policy != .always)
    }

    /// Whether the disk may be called on the core's thread: not while it could hold up the core.
    package func mayBlock(now: UInt64) -> Bool { writesInPlace && syncingTo == nil && now >= slowUntil }

    /// Whether records up to here leave less than half of the reserve, although the disk has not refused more.
    package func isRoomRunningOut(at end: UInt64) -> Bool {
        condition == .good && reserveBytes > 0 && roomEnd > 0 && roomEnd < end &+ reserveBytes / 2
    }

    private func mustSync(_ now: UInt64) -> Bool {
        guard maySync, syncingTo == nil, writingTo == nil, synced < written else { return false }
        if wantedSync > synced { return true }
        guard !isSyncSuspended else { return false }
        switch policy {
        case .always: return true
        case .everySecond: return now >= syncBegan &+ Self.syncNanos
        case .never: return false
        }
    }

    /// A disk that takes no more still keeps what it has. After a sync that failed there is nothing to be had from another.
    private var maySync: Bool { if case .syncFailed = condition { false } else { true } }

    private mutating func noteLateness(_ now: UInt64) {
        guard policy == .everySecond, !isSyncSuspended, let oldest = oldestSyncing ?? oldestUnsynced else {
            isLate = false
            return
        }
        let wasLate = isLate
        isLate = now > oldest &+ Self.lateNanos
        if isLate, !wasLate { delayedSyncs += 1 }
    }

    /// When `step` should be asked again even if nothing happens; nil: no matter when.
    package var deadline: UInt64? {
        guard case .lacksRoom = condition, isIdle else { return recordsDeadline }
        let next = max(roomRetryAt, slowUntil)
        return min(next, recordsDeadline ?? next)
    }

    private var recordsDeadline: UInt64? {
        if let retryAt, policy != .always || syncingTo == nil { return retryAt }
        // What is under way ends with an event; only that it has become late is to be noticed before.
        if writingTo != nil || isLate && syncingTo != nil { return nil }
        guard maySync else { return nil }
        if syncingTo == nil, synced < written, wantedSync > synced { return 0 }
        guard policy == .everySecond, !isSyncSuspended else { return nil }
        if syncingTo != nil { return oldestSyncing.map { $0 &+ Self.lateNanos &+ 1 } }
        return synced < written ? syncBegan &+ Self.syncNanos : nil
    }

    // MARK: What has happened

    /// The room that `step` has asked for is written through the ring. Nothing else is written until `roomWriteEnded`.
    package mutating func roomWriteBegan() { writingTo = written }

    /// `gotRoom` or `roomFailed` follows.
    package mutating func roomWriteEnded() { writingTo = nil }

    /// The file goes on with room up to here, filled with nothing yet.
    package mutating func gotRoom(upTo end: UInt64) {
        roomEnd = end
        if case .lacksRoom = condition { condition = .good }
    }

    /// The disk has no more room to give. What the file has is still written to.
    package mutating func roomFailed(_ errno: Int32, now: UInt64) {
        roomRetryAt = now &+ Self.retryNanos
        // A sync that ran beside it may have failed.
        if maySync { condition = .lacksRoom(errno: errno) }
    }

    /// The file was cut to its records, or another one begins.
    package mutating func lostRoom() { (roomEnd, syncingRoomEnd, syncedRoomEnd) = (0, 0, 0) }

    /// The write in this call has taken everything.
    package mutating func wroteNow(from began: UInt64, to now: UInt64) {
        noteDuration(from: began, to: now)
        noteWritten(to: appended, now)
    }

    /// What was written in this call, records or room, has taken so long.
    package mutating func noteDuration(from began: UInt64, to now: UInt64) {
        if now > began &+ Self.slowNanos { slowUntil = now &+ Self.slowForNanos }
    }

    /// The write through the ring has taken everything.
    package mutating func wrote(now: UInt64) {
        guard let end = writingTo else { preconditionFailure("a write ended that never began") }
        writingTo = nil
        if isWritingDurably {
            isWritingDurably = false
            if case .writeFails = condition { condition = .good }
            (written, synced) = (end, end)
        } else {
            noteWritten(to: end, now)
        }
    }

    private mutating func noteWritten(to end: UInt64, _ now: UInt64) {
        if case .writeFails = condition { condition = .good }
        written = end
        roomEnd = max(roomEnd, end)
        if oldestUnsynced == nil { oldestUnsynced = now }
    }

    /// A write has failed; the file ends where it did before.
    package mutating func writeFailed(_ errno: Int32, now: UInt64) {
        let wasDurable = isWritingDurably
        (writingTo, isWritingDurably) = (nil, false)
        retryAt = now &+ Self.retryNanos
        // An O_DSYNC write may have failed at the sync. Full disks say so before anything is written.
        if wasDurable, !Self.isShortage(errno) { return syncFailed(errno) }
        if case .syncFailed = condition { return }
        condition = .writeFails(errno: errno)
    }

    /// The next file is open. One that cannot be opened counts as a write that fails.
    package mutating func opened() {
        retryAt = nil
        if case .writeFails = condition { condition = .good }
    }

    /// Whether what has failed may be tried again.
    package func mayTry(now: UInt64) -> Bool { now >= retryAt ?? 0 }

    /// What a later attempt may mend: the disk is full, or a limit reached.
    static func isShortage(_ errno: Int32) -> Bool {
        // ENOSPC, EDQUOT, EFBIG, ENOMEM, EAGAIN
        [28, 122, 27, 12, 11].contains(errno)
    }

    /// The sync is over.
    package mutating func synced(now: UInt64) {
        guard let end = syncingTo else { preconditionFailure("a sync ended that never began") }
        syncingTo = nil
        synced = max(synced, end)
        syncedRoomEnd = syncingRoomEnd
        oldestSyncing = nil
        noteLateness(now)
    }

    /// A sync has failed.
    package mutating func syncFailed(_ errno: Int32) {
        syncingTo = nil
        oldestSyncing = nil
        condition = .syncFailed(errno: errno)
    }

    /// Everything up to there is to be synced soon, whatever the policy.
    package mutating func wantSync(upTo end: UInt64) { wantedSync = max(wantedSync, end) }

    /// Whether nothing is under way: only then may the file be switched or cut.
    package var isIdle: Bool { writingTo == nil && syncingTo == nil }

    /// Whether a sync is under way.
    package var isSyncing: Bool { syncingTo != nil }

    /// Everything that was appended is in the kernel's hands, and nothing is under way.
    package var isDrained: Bool { isIdle && written == appended }

    /// A base holds all that is before `start`, where the present file begins: whatever became of the files before it. What the
    /// file has got since is synced soon.
    package mutating func beginAnew(from start: UInt64, now: UInt64) {
        precondition(isIdle, "files are switched between operations")
        condition = .good
        synced = min(max(synced, start), written)
        (oldestUnsynced, oldestSyncing, isLate, retryAt) = (synced < written ? now : nil, nil, false, nil)
        syncBegan = now
        wantSync(upTo: written)
    }

    // MARK: Replies

    /// Replies whose effects end here or before may go.
    package var acknowledged: UInt64 {
        switch policy {
        // Whoever suspends syncs during a rewrite wants the promise of `never` meanwhile, and no replies that wait for its end.
        case .always: isSyncSuspended ? written : synced
        case .everySecond where isLate: synced
        default: written
        }
    }

    /// The errno value because of which writes are refused; 0: they are not.
    package var refusal: Int32 {
        switch condition {
        case .good: 0
        case .lacksRoom(let errno), .writeFails(let errno), .syncFailed(let errno): errno
        }
    }

    /// Whether what has been appended can get to the disk at the moment.
    package var hasFailed: Bool {
        switch condition {
        case .good, .lacksRoom: false
        case .writeFails, .syncFailed: true
        }
    }
}
