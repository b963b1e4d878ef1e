import Buffers
import Commands
import Hooks
import Keyspace
import Wire

extension CoreState {
    /// Parses one request of a connection and puts it into the batch, with its table lines on their way.
    ///
    /// - Parameters:
    ///   - rest: the bytes from the request's first one on.
    ///   - start: where `rest` starts in the source.
    @inline(__always)
    mutating func parseOne(
        _ index: ConnectionIndex, _ rest: RawSpan, at start: Int, into batch: inout RequestBatch
    ) -> RequestParser.Outcome {
        let firstRange = batch.ranges.count
        let isOrdinary =
            clients.connections[index].flags.intersection([.authenticated, .primaryLink]) == .authenticated
        let limits = isOrdinary ? base.tuning.parserLimits : clients.specialLimits(index)
        let outcome = clients.connections[index].parser.next(rest, limits: limits, appendingTo: &batch.ranges)
        switch outcome {
        case .request(let length):
            append(index, rest.extracting(0..<length), start, firstRange, &batch)
        case .inlineRequest:
            // Its ranges lie in the parser's canonical form, not in these bytes: it stays out of the batch until
            // what came before it is executed.
            clients.inlineRanges.removeAll(keepingCapacity: clients.inlineRanges.capacity <= 64)
            clients.inlineRanges.append(contentsOf: batch.ranges[firstRange...])
            batch.ranges.removeSubrange(firstRange...)
        case .incomplete, .failure:
            break
        }
        return outcome
    }

    /// Puts the inline request that was parsed last into the batch, which holds no other; its bytes are `form`.
    mutating func admitInline(_ index: ConnectionIndex, _ form: RawSpan, into batch: inout RequestBatch) {
        precondition(batch.requests.isEmpty, "an inline request shares a batch with requests of other bytes")
        batch.ranges.append(contentsOf: clients.inlineRanges)
        append(index, form, 0, batch.ranges.count - clients.inlineRanges.count, &batch)
    }

    /// Looks the command up, and finds the hash and the slot of its first key. Starts to fetch the bucket of a key of this core.
    @inline(__always)
    private mutating func append(
        _ index: ConnectionIndex, _ bytes: RawSpan, _ start: Int, _ firstRange: Int,
        _ batch: inout RequestBatch
    ) {
        let count = batch.ranges.count - firstRange
        let command = count > 0 ? base.commands.find(batch.argument(firstRange, in: bytes)) : nil
        var (hash, place) = (KeyHash.none, KeyPlace(isLocal: false))
        if let command {
            let first = Int(base.commands.profile(of: command).keys.first)
            if first > 0, first < count {
                let key = batch.argument(firstRange + first, in: bytes)
                (hash, place) = (own.shard.hash(key), KeyPlace(isLocal: true))
                if base.coreCount > 1 {
                    let slot = Slot.of(key: key)
                    place = KeyPlace(slot, isLocal: base.owner(of: slot) == base.id)
                }
                if place.isLocal { own.shard.prefetchBucket(hash, in: clients.connections[index].database) }
            }
        }
        let request = PendingRequest(
            connection: index, base: UInt32(truncatingIfNeeded: start),
            length: UInt32(truncatingIfNeeded: bytes.byteCount),
            firstRange: UInt32(truncatingIfNeeded: firstRange),
            rangeCount: UInt32(truncatingIfNeeded: count), command: command, place: place, hash: hash)
        batch.requests.append(request)
    }
}

// Entries and values of a batch are fetched while the requests before them are executed; their buckets have been since parsing.
extension CoreState {
    /// Before the first request: starts to fetch what the first ones need.
    @inline(__always)
    func beginPrefetch(of batch: borrowing RequestBatch) {
        let count = batch.requests.count
        // One request profits from nothing: its entry is needed at once.
        guard count > 1 else { return }
        let ahead = own.shard.lookahead
        for index in 0..<min(ahead.entry, count) { prefetchEntry(of: batch.requests[index]) }
        for index in 0..<min(ahead.value, count) { prefetchValue(of: batch.requests[index]) }
    }

    /// Before the request at `index` is executed: starts to fetch what those some places behind it need.
    @inline(__always)
    func prefetch(behind index: Int, of batch: borrowing RequestBatch, _ ahead: Lookahead) {
        let count = batch.requests.count
        if let next = ahead.entry(behind: index, of: count) { prefetchEntry(of: batch.requests[next]) }
        if let next = ahead.value(behind: index, of: count) { prefetchValue(of: batch.requests[next]) }
    }

    @inline(__always)
    private func prefetchEntry(of request: PendingRequest) {
        guard request.place.isLocal else { return }
        own.shard.prefetchEntry(request.hash, in: clients.connections[request.connection].database)
    }

    @inline(__always)
    private func prefetchValue(of request: PendingRequest) {
        guard request.place.isLocal else { return }
        own.shard.prefetchValue(request.hash, in: clients.connections[request.connection].database)
    }
}

extension CoreState {
    /// Executes a request for a renamed command; nil if the request names none.
    ///
    /// The core's index lacks those commands, so all others pay nothing. The request is rewritten with the original name,
    /// which is all that transactions, the AOF, replicas, MONITOR and the slow log ever see.
    @inline(never)
    mutating func executeRenamed(_ request: PendingRequest, _ arguments: Arguments) -> Progress? {
        guard !base.node.renames.hidden.isEmpty, arguments.count > 0 else { return nil }
        // A primary has checked and rewritten its commands.
        let original = clients.isPrimaryLink(request.connection) ? CommandTable.find(arguments[0]) : nil
        guard let command = original ?? base.node.renames.find(arguments[0]) else { return nil }
        var resolved = request
        resolved.command = command
        let firstKey = Int(base.commands.profile(of: command).keys.first)
        if firstKey > 0, firstKey < arguments.count { resolved.hash = own.shard.hash(arguments[firstKey]) }
        if original != nil { return execute(resolved, arguments) }
        let copy = RequestCopy(arguments, named: CommandTable.spec(of: command).name)
        return execute(resolved, copy.arguments)
    }
}
