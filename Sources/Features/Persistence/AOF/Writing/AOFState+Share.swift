import Durability
import Journal
import Keyspace
import Reactor
import ReplicationProtocol
import Synchronization

/// Holds the AOF's writer while any core may use it. Shared.
///
/// The file has one running checksum and no holes, so one core at a time writes it. While there are only routine writes and fsyncs,
/// the first core leaves the writer here. A core that finds work at the end of its turn takes it, writes what all cores have
/// appended, and puts it back. A core that finds it taken does not wait: the holder checks for more work after putting it back. A
/// write or fsync through a ring completes on the core that submitted it, which stores the result here.
///
/// The first core takes the writer back for everything else: new files, failures, settings, WAITAOF, a replica's AOF, and shutdown.
final class SharedWriter: Sendable {
    struct Contents: ~Copyable {
        /// Off unless it is shared.
        var writer = AOFWriter()
        var file: SharedFile?
        /// The replication history, without an offset, and the journal's `restartCount` for which it holds.
        var position: SavedPosition?
        var restartCount = 0
    }

    static var noResult: Int32 { -1 }

    private let paddingBefore = SIMD8<UInt64>()
    /// Whether cores may take the writer.
    let isOffered = Atomic<Bool>(false)
    private let paddingBetween = SIMD8<UInt64>()
    let isTaken = Atomic<Bool>(false)
    /// The result of a completed write or fsync (0 or an errno value) until the writer has handled it; otherwise `noResult`.
    let writeResult = Atomic<Int32>(SharedWriter.noResult)
    let syncResult = Atomic<Int32>(SharedWriter.noResult)
    /// The stream's deadline; the largest number if it has none.
    let deadline = Atomic<UInt64>(.max)
    // For INFO.
    let pendingBytes = Atomic<Int>(0)
    let isSyncing = Atomic<Bool>(false)
    let delayedSyncs = Atomic<UInt64>(0)
    private let paddingAfter = SIMD8<UInt64>()
    /// Locked by the core that has set `isTaken`, and by the first core to put the writer in or take it back.
    let contents = Mutex(Contents())

    var hasResults: Bool {
        writeResult.load(ordering: .sequentiallyConsistent) != Self.noResult
            || syncResult.load(ordering: .sequentiallyConsistent) != Self.noResult
    }

    func publish(_ writer: borrowing AOFWriter) {
        deadline.store(writer.stream.deadline ?? .max, ordering: .relaxed)
        pendingBytes.store(Int(writer.end &- writer.base), ordering: .relaxed)
        isSyncing.store(writer.stream.isSyncing, ordering: .relaxed)
        delayedSyncs.store(writer.stream.delayedSyncs, ordering: .relaxed)
    }
}

extension AOFState {
    // MARK: On the first core

    /// Whether this core has the writer to itself.
    package var holdsWriter: Bool { writer.isOn && !isWriterShared }

    /// Whether the first core has to take the writer back, because another has met something that it cannot handle.
    package var isWriterReturned: Bool {
        isWriterShared && !shared.writer.isOffered.load(ordering: .sequentiallyConsistent)
    }

    package var mayShareWriter: Bool {
        coreCount > 1 && holdsWriter && writer.isRoutine && syncWaiters.isEmpty && unreadWaits.isEmpty
    }

    /// Lets any core write from now on.
    /// - Parameter position: the replication history that batches are to record, if any.
    package mutating func shareWriter(_ ring: inout some RingDriver & ~Copyable, position: SavedPosition?) {
        guard let file = ring.share(writer.file) else { return }
        let (place, restartCount) = (shared.writer, journal.restartCount)
        place.publish(writer)
        var moved = writer.standIn
        swap(&moved, &writer)
        place.contents.withLock {
            swap(&$0.writer, &moved)
            ($0.file, $0.position, $0.restartCount) = (file, position, restartCount)
        }
        isWriterShared = true
        place.isOffered.store(true, ordering: .sequentiallyConsistent)
    }

    /// Precedes every change to `writer`. If another core is using it, this waits for that core's batch.
    package mutating func takeWriterBack() {
        guard isWriterShared else { return }
        shared.writer.isOffered.store(false, ordering: .sequentiallyConsistent)
        var moved = AOFWriter()
        shared.writer.contents.withLock { swap(&$0.writer, &moved) }
        writer = moved
        isWriterShared = false
    }

    // MARK: On any core

    private var hasInput: Bool { isJournalAhead || shared.writer.hasResults }

    private var isWriterFree: Bool {
        shared.writer.isOffered.load(ordering: .sequentiallyConsistent) && !hasFinished
            && !shared.writer.isTaken.load(ordering: .sequentiallyConsistent)
    }

    /// Whether the first core has to be woken, because there is work that only it can do.
    package var needsFirstCore: Bool {
        !shared.writer.isOffered.load(ordering: .sequentiallyConsistent) && hasInput
    }

    /// When this core must next call the writer, if its writes go to the AOF. Read after the core has announced that it will sleep.
    package var writeDeadline: Instant? {
        if holdsWriter { return hasUnreadJournal ? .past : nil }
        guard isWriterFree else { return nil }
        if hasInput { return .past }
        let due = shared.writer.deadline.load(ordering: .relaxed)
        return due == .max ? nil : Instant(nanoseconds: due)
    }

    /// Does what `readJournal` and `write` do, if the writer is shared, is free and has work.
    /// - Returns: whether cores with held replies must be woken: `AOFStatus` has changed, or there is work left for them.
    package mutating func writeShared(
        to ring: inout some RingDriver & ~Copyable, at now: inout Instant, isBesideSnapshot: Bool
    ) -> Bool {
        guard !holdsWriter, let due = writeDeadline, due <= now,
            !shared.writer.isTaken.exchange(true, ordering: .sequentiallyConsistent)
        else { return false }
        let place = shared.writer
        let hasChanged = place.contents.withLock { contents in
            guard place.isOffered.load(ordering: .relaxed), let file = contents.file else { return false }
            // The core that last used the writer may have seen a later time than this turn's `now`.
            now = ring.now()
            let (ownersFile, wasShared) = (contents.writer.file, isWriterShared)
            swap(&writer, &contents.writer)
            (writer.file, isWriterShared) = (ring.borrow(file), false)
            let isRead = readJournal(naming: contents.position, restartCount: contents.restartCount, &ring)
            let hasChanged = write(to: &ring, at: &now, isBesideSnapshot: isBesideSnapshot)
            place.publish(writer)
            if !isRead || !writer.isRoutine {
                place.isOffered.store(false, ordering: .sequentiallyConsistent)
                actions.append(.send(.takeWriterBack, to: .first))
            }
            ring.closeFile(writer.file)
            (writer.file, isWriterShared) = (ownersFile, wasShared)
            swap(&writer, &contents.writer)
            return hasChanged
        }
        place.isTaken.store(false, ordering: .sequentiallyConsistent)
        return hasChanged || writeDeadline.map { $0 <= now } == true
    }

    /// False if the replication history has changed since the writer was shared.
    private mutating func readJournal(
        naming history: SavedPosition?, restartCount: Int, _ ring: inout some RingDriver & ~Copyable
    ) -> Bool {
        guard hasUnreadJournal else { return true }
        let tip = journal.tip
        guard journal.restartCount == restartCount else { return false }
        var position = history
        position?.position.offset = tip.offset
        let millis = settings.marksTime ? Int64(ring.wallClockNanos() / 1_000_000) : 0
        readJournal(
            upTo: tip.position, position: position, keyCountAtStop: nil, at: UnixMillis(rawValue: millis))
        return true
    }
}

extension AOFWriter {
    /// Whether there is nothing to do but to write and sync the present file.
    fileprivate var isRoutine: Bool {
        standing == .open && cursor != nil && switches.isEmpty && !isEnding && !awaitsBase && !isBacklogged
            && stream.condition == .good && !isWriteHeld && !isSyncHeld
    }

    /// The placeholder that the first core keeps while the writer is shared: just enough state to show that the AOF is on.
    fileprivate var standIn: AOFWriter {
        var copy = AOFWriter()
        (copy.standing, copy.cursor, copy.switchedOffBefore) = (standing, cursor, switchedOffBefore)
        return copy
    }
}
