import Glibc
import Hooks
import Reactor

/// The flushes of one core that no snapshot has yet. The core asks for one snapshot at a time, which serves all that have run by then.
struct UnsavedFlushes {
    /// For each client, the place among its replies up to which it has to be answered before its flush has run on all shards.
    var running: [ClientID: UInt32] = [:]
    /// The clients whose flush has run; nil if none has. A flush may have no client, or have lost it.
    var done: Set<ClientID>?
    /// The same for the snapshot that has been asked for.
    var saving: Set<ClientID>?
}

// With save points, a snapshot follows FLUSHALL and Memcached's `flush_all`, so that no restart brings the keys back.
extension Snapshots {
    /// On the client's core.
    /// - Parameter ticket: that of the reply behind the one to its flush.
    package mutating func noteFlush(of client: ClientID, before ticket: UInt32) {
        flushes.running[client] = ticket
    }

    /// A flush without a client has run.
    package mutating func noteFlush() { flushes.done = flushes.done ?? [] }

    /// The flushes that may not have run yet, as given to `noteFlush`.
    package var runningFlushes: [ClientID: UInt32] { flushes.running }

    /// The clients whose flushes wait for the next snapshot.
    package var doneFlushes: [ClientID] { Array(flushes.done ?? []) }

    /// Asks for a snapshot if a flush needs one. Call it in each turn.
    /// - Parameters:
    ///   - finished: the clients of `runningFlushes` that have got that far, or have left.
    ///   - gone: those of them, and of `doneFlushes`, that have left. They would pile up while a disk stalls.
    package mutating func saveFlushes(finished: [ClientID], gone: [ClientID]) {
        for client in finished { flushes.running[client] = nil }
        if !finished.isEmpty { flushes.done = (flushes.done ?? []).union(finished).subtracting(gone) }
        guard flushes.saving == nil, let done = flushes.done.take() else { return }
        flushes.saving = done
        actions.append(.send(.submit(SnapshotWaiter(purpose: .flush(of: core), client: nil)), to: .first))
    }

    /// On the first core. A snapshot that has failed does no harm if there is no earlier one.
    mutating func answerFlushes(of core: CoreID, after job: SnapshotJob) {
        var failure = job.failure
        do throws(DiskError) {
            if failure != nil { _ = try disk.size(job.path) }
        } catch {
            if error.errno == ENOENT { failure = nil }
        }
        let text = failure.map {
            "The flush has run, but a restart would load the old keys from \(job.path): \($0)"
        }
        if let text { logger.warning("\(text)") }
        actions.append(.send(.flushesSaved(error: text.map { "MISCONF \($0)" }), to: core))
    }

    mutating func flushesSaved(error: String?) {
        for client in flushes.saving.take() ?? []
        where flushes.running[client] == nil && flushes.done?.contains(client) != true {
            actions.request(.releaseFlushReply(client, error: error))
        }
    }
}
