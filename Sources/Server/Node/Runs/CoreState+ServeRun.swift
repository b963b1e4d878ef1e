import Commands
import Hooks
import Keyspace
import Reactor
import Wire

// A run on the cores that own its keys.
extension CoreState {
    mutating func perform(_ round: Round, _ part: Part, _ run: Run, of step: Step) -> Outcome {
        guard let batch = part.commands else { preconditionFailure("a part of a run has its shares") }
        switch round {
        case .lock:
            if let transaction = run.transaction, isAborted(transaction) { return .aborted }
            if run.contents.storesFirst {
                return storeFirst(batch.body, as: part, of: step.origin, without: [])
            }
            guard step.isDoneInFirstRound else { break }
            if run.contents.kind == .deletes {
                delete(&batch.body, as: part, of: step.origin)
            } else {
                execute(batch, at: now)
            }
        case .store:
            takeBackStores(batch.body, of: part)
            return storeFirst(batch.body, as: part, of: step.origin, without: run.refused)
        case .apply:
            keepStores(of: part, step)
            if run.contents.storesFirst, effects.isOn { recordStores(batch.body, of: part, at: step.now) }
            execute(batch, at: step.now)
        case .undo: takeBackStores(batch.body, of: part)
        case .read: preconditionFailure("a run reads when it is applied")
        }
        return .done
    }

    /// Executes shares one behind the other, and all at one time.
    mutating func execute(_ batch: HopBatch, at time: UnixMillis) {
        executeAsOne(at: time) { $0.serveAll(&batch.body, of: batch.origin) }
    }

    @inline(__always)
    mutating func executeAsOne(at time: UnixMillis, _ commands: (inout CoreState) -> Void) {
        let realTime = stopTime(at: time)
        let isWholeBlock = effects.isOn && !journaling.isCollecting
        if isWholeBlock {
            effects.noteRemovals(of: &shard, at: now)
            effects.beginTransaction()
        }
        commands(&self)
        if isWholeBlock { effects.endTransaction() }
        letTimePass(from: realTime)
    }

    /// The shares of a run of DELs, which the origin records.
    private mutating func delete(_ shares: inout HopBatch.Body, as part: Part, of origin: CoreID) {
        let (realTime, isRecorded) = (stopTime(at: now), exchange(&effects.isOn, with: false))
        shard.deletedDeadlines = []
        statistics.cyclesMark = Cycles.now()
        for index in shares.requests.indices {
            let (request, changes) = (shares.requests[index], shard.changes)
            serveOne(request, at: index, &shares, of: origin)
            shares.replyEnds.append(shares.replies.buffer.count)
            guard case .share(_, _, let command, _) = request.asker, shard.changes != changes else {
                continue
            }
            part.takeDeadlines(&shard.deletedDeadlines, of: Int(command))
            if isRecorded { part.changedBy.append(Int(command)) }
        }
        (shard.deletedDeadlines, effects.isOn) = (nil, isRecorded)
        letTimePass(from: realTime)
    }

    // MARK: Divided MSETs

    private mutating func storeFirst(
        _ shares: borrowing HopBatch.Body, as part: Part, of origin: CoreID, without refused: Set<Int32>
    )
        -> Outcome
    {
        var outcome = Outcome.done
        part.lacksRoomFor = Array(refused)
        var replaced = exchange(&part.replaced, with: [])
        defer { part.replaced = replaced }
        replaced.reserveCapacity(shares.lockKeys.count)
        for request in shares.requests where request.isServedApart {
            shard.prefetchBucket(request.hash, in: request.database)
        }
        for request in shares.requests where request.isServedApart {
            guard case .share(let client, _, let command, _) = request.asker,
                refused.isEmpty || !refused.contains(command)
            else { continue }
            attributeWrites(to: client, on: origin)
            let share = shares.call(of: request, at: now, tuning)
            guard !storeForNow(share, as: part, appendingTo: &replaced) else { continue }
            part.lacksRoomFor.append(command)
            outcome = .needsRetry
        }
        return outcome
    }

    /// Whether a share is one that `storeFirst` has stored.
    private func isStored(_ request: HopRequest, by part: Part) -> Bool {
        guard request.isServedApart, case .share(_, _, let command, _) = request.asker else { return false }
        return !part.lacksRoomFor.contains(command)
    }

    private mutating func takeBackStores(_ shares: borrowing HopBatch.Body, of part: Part) {
        part.announced = []
        for request in shares.requests.reversed() where !part.replaced.isEmpty && isStored(request, by: part)
        {
            let count = Int(request.rangeCount) / 2
            MultiKey.takeBackPairs(
                part.replaced.suffix(count), of: shares.call(of: request, at: now, tuning), on: &shard)
            part.replaced.removeLast(count)
        }
    }

    private mutating func recordStores(_ shares: borrowing HopBatch.Body, of part: Part, at time: UnixMillis)
    {
        for request in shares.requests where isStored(request, by: part) {
            effects.repeatCall(shares.call(of: request, at: time, tuning))
        }
    }
}
