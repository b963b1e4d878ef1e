import ClusterProtocol
import Hooks
import Journal
import Links
import Reactor
import ReplicationProtocol

// The source sends keys in rounds: core 0 asks every core for a bounded chunk. One round at a time keeps each key's states in order.
//
// A turn has three steps, because the cluster machine hears the outcome of each and may stop there: `readExport`, `sendLargeKeys`,
// `beginRound`.
extension MigrationState {
    package var isExporting: Bool { export != nil }

    /// Carries out what the cluster machine asks of the connection to the target.
    package mutating func perform(
        _ action: MigrationAction, at moment: Moment, settings: MigrationSettings, links: inout Links,
        journal: Journal
    ) {
        switch action {
        case .connect(let job, let host, let port):
            let link = links.open(host: host, port: port, usesTLS: settings.usesTLS)
            let sender = SlotSender(job: job, link: link, now: moment.millis)
            export = sender
            if !settings.password.isEmpty {
                sender.send(
                    ["AUTH", settings.user.isEmpty ? "default" : settings.user, settings.password], &links)
            }
            // Before a login, a long BEGIN would be refused for its size and not for the missing password.
            sender.send(["SELECT", "0"], &links)
        case .ask(let command):
            guard let sender = export else { return }
            sender.questions.append(sender.commandsSent)
            sender.send(command, &links)
        case .copy(let slots, let bytesPerSecond):
            guard let sender = export else { return }
            (sender.slots, sender.bytesPerSecond) = (slots, bytesPerSecond)
            sender.large.probe()
            actions.request(.beginJournaling(job: sender.job))
        case .disconnect:
            guard let sender = export.take() else { return }
            links.close(sender.link, reason: "the migration has ended")
            sender.large.sender?.cancel()
            if let cursor = sender.journalCursor { journal.close(cursor) }
            actions.request(.endJournaling)
        case .settleWrites, .raiseVersions:
            preconditionFailure("the cluster bus carries out \(action) itself")
        }
    }

    /// The scan starts after the cursor is open, so every write is seen by one of them.
    package func beginScan(job: String, journal: Journal) {
        guard let sender = export, sender.job == job else { return }
        sender.journalCursor = journal.openCursor(for: .migration).cursor
        sender.scanCursors = Array(repeating: 0, count: coreCount)
    }

    /// Reads the target's replies and a slice of the journal. Returns whether keys can be sent.
    package mutating func readExport(at moment: Moment, links: inout Links, journal: Journal) -> Bool {
        guard let sender = export else { return false }
        do throws(ReplicationError) {
            for answer in try sender.takeReplies(&sender.link.input, now: moment.millis) {
                actions.request(.targetReplied(answer))
            }
            try sender.watch(now: moment.millis, &links)
            sender.hasReadJournal = try sender.readChanges(from: journal)
        } catch {
            actions.request(.exportFailed(error.text))
            return false
        }
        guard sender.journalCursor != nil else { return false }
        if !sender.hasReadJournal { actions.request(.stayAwake) }
        return sender.round == nil
    }

    /// Returns what has been sent so far, and how many keys the target lacks: nil while that is unknown.
    package mutating func sendLargeKeys(at moment: Moment, links: inout Links)
        -> (keys: Int, bytes: Int, backlog: Int?)
    {
        guard let sender = export else { return (0, 0, nil) }
        if let next = sender.sendLargeKeys(at: moment, &links) { drive(next, for: .migration) }
        let backlog = sender.hasReadJournal ? sender.backlog : nil
        return (sender.keysSent + sender.large.committedCount, sender.bytesSent, backlog)
    }

    /// Asks the cores for keys, if there are any to send and the link has room.
    /// - Parameter isUrgent: requests for the slots are waiting.
    package mutating func beginRound(at now: Instant, isUrgent: Bool = false) {
        guard let sender = export, sender.hasRoom, let takesPieces = sender.large.isSupported,
            sender.large.purposes.isEmpty
        else { return }
        let changes = sender.takeChanges()
        let mayScan =
            sender.isScanning && !sender.hasManyChanges && now.nanoseconds >= sender.scanResumesAt
            && sender.large.scanned.count < LargeKeyTracker.scannedMax
        let checksReclaiming = sender.awaitsReclaiming && now.nanoseconds >= sender.nextReclaimCheck
        guard mayScan || !changes.isEmpty || checksReclaiming else { return }
        sender.invalidations.beforeRound = sender.invalidations.read
        sender.nextReclaimCheck = now.nanoseconds + 1_000_000
        var chunks = (0..<coreCount).map { SlotChunk(core: $0, scanCursor: sender.scanCursors[$0]) }
        for key in changes { chunks[owner(of: key.span.raw).index].unsent.append(key) }
        // Under a rate limit a round scans about 50 ms worth of keys.
        let share = sender.bytesPerSecond > 0 ? sender.bytesPerSecond / 20 / coreCount + 1 : .max
        let order = SlotChunk.Order(
            job: sender.job, slots: sender.slots, scanBytes: mayScan ? min(share, SlotChunk.bytesMax) : 0,
            isUrgent: isUrgent, tracked: takesPieces ? sender.large.stages : nil)
        sender.round = []
        for chunk in chunks { actions.append(.send(.fill(order, chunk), to: CoreID(chunk.core))) }
    }
}
