import BasicContainers
import Bounds
import Buffers
import Commands
import Hooks
import Keyspace
import Wire

extension CoreState {
    /// Parses requests of a connection and puts them into the batch, with their table lines on their way.
    ///
    /// - Parameters:
    ///   - rest: the bytes from the first request's first one on.
    ///   - start: where `rest` starts in the source.
    ///   - isSingle: only one is parsed. Otherwise the outcome's length may be that of as many as fill the batch.
    @inline(never)
    mutating func parse(
        _ index: ConnectionIndex, _ rest: RawSpan, at start: Int, isSingle: Bool,
        into batch: inout RequestBatch
    ) -> RequestParser.Outcome {
        let allowed = rest.extracting(first: clients.parserLimits(index, base).wholeBytesMax)
        let (database, countMax) = (
            clients.connections[index].database, isSingle ? 0 : RequestBatch.requestsMax
        )
        var parsed = 0
        if !clients.connections[index].parser.isAmidRequest {
            repeat {
                let bytes = allowed.from(parsed)
                guard let (length, count) = batch.parseWhole(bytes) else { break }
                append(
                    index, bytes, at: start &+ parsed, length: length, argumentCount: count, in: database,
                    to: &batch)
                parsed &+= length
            } while batch.requests.count < countMax && parsed < allowed.byteCount
        }
        return parsed > 0 ? .request(length: parsed) : parseUnusual(index, rest, at: start, into: &batch)
    }

    /// A request that is incomplete, large, inline or broken. An inline one stays out of the batch until what came before it is executed.
    @inline(never)
    private mutating func parseUnusual(
        _ index: ConnectionIndex, _ rest: RawSpan, at start: Int, into batch: inout RequestBatch
    ) -> RequestParser.Outcome {
        if !clients.parsedRanges.isEmpty { clients.parsedRanges.removeAll() }
        let limits = clients.parserLimits(index, base)
        let outcome = clients.connections[index].parser.next(
            rest, limits: limits, appendingTo: &clients.parsedRanges)
        if case .request(let length) = outcome {
            appendParsed(index, rest.extracting(0..<length), at: start, to: &batch)
        }
        return outcome
    }

    /// Puts the inline request that was parsed last into the batch, which holds no other; its bytes are `form`.
    mutating func admitInline(_ index: ConnectionIndex, _ form: RawSpan, into batch: inout RequestBatch) {
        precondition(batch.requests.isEmpty, "an inline request shares a batch with requests of other bytes")
        appendParsed(index, form, at: 0, to: &batch)
    }

    private mutating func appendParsed(
        _ index: ConnectionIndex, _ bytes: RawSpan, at start: Int, to batch: inout RequestBatch
    ) {
        batch.copy(clients.parsedRanges)
        append(
            index, bytes, at: start, length: bytes.byteCount, argumentCount: clients.parsedRanges.count,
            in: clients.connections[index].database, to: &batch)
        clients.parsedRanges.removeAll(
            keepingCapacity: clients.parsedRanges.capacity <= Bound.varied(4096, atLeast: 1))
    }

    /// The request's ranges lie behind those that the batch has in use.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private func append(
        _ index: ConnectionIndex, _ bytes: RawSpan, at start: Int, length: Int, argumentCount count: Int,
        in database: DatabaseIndex,
        to batch: inout RequestBatch
    ) {
        let firstRange = batch.rangeCount
        batch.rangeCount &+= count
        var request = PendingRequest(
            connection: index, base: UInt32(truncatingIfNeeded: start),
            length: UInt32(truncatingIfNeeded: length),
            firstRange: UInt32(truncatingIfNeeded: firstRange), rangeCount: UInt32(truncatingIfNeeded: count),
            command: nil, hash: .none)
        if count > 0 {
            locate(
                &request,
                Arguments(
                    bytes: bytes, ranges: batch.ranges.span.extracting(firstRange..<firstRange &+ count)),
                in: database)
        }
        batch.requests.append(request)
    }

    /// Looks the command up, and finds the hash and the slot of its first key. Starts to fetch the bucket of a key of this core.
    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    func locate(_ request: inout PendingRequest, _ arguments: Arguments, in database: DatabaseIndex) {
        guard let command = base.commands.find(namedBy: arguments) else { return }
        request.command = command
        let first = Int(base.commands.profile(of: command).keys.first)
        guard first > 0, first < arguments.count else { return }
        locate(&request, key: arguments[first], in: database)
    }

    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    func locate(_ request: inout PendingRequest, key: RawSpan, in database: DatabaseIndex) {
        request.place = KeyPlace(isLocal: true)
        if base.coreCount > 1 {
            let slot = Slot.of(key: key)
            request.place = KeyPlace(slot, isLocal: base.owner(of: slot) == base.id)
        }
        request.hash =
            request.place.isLocal ? own.shard.hashAndPrefetch(key, in: database) : own.shard.hash(key)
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
