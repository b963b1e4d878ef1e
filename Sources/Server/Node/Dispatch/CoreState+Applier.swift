import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Replication
import ReplicationProtocol
import Wire

// A replica executes its primary's commands on an internal connection, the applier. Replication says what and when.
extension CoreState {
    /// Works off what the primary has sent. Called after a turn's commands, and again with the background work.
    @inline(never)
    mutating func advancePrimaryLink() {
        guard replication.hasLink else { return }
        var outcome: ApplyOutcome?
        if let applier = replication.busyApplier { outcome = takeOutcome(ofApplier: applier.index) }
        withReplication { $0.advanceLink(applied: outcome, &$1) }
        while replication.canContinueBatch { withReplication { $0.continueBatch(&$1) } }
        withReplication { $0.concludeLink(&$1) }
    }

    /// Nil while the applier has commands left. Otherwise discards its replies.
    private mutating func takeOutcome(ofApplier index: ConnectionIndex) -> ApplyOutcome? {
        guard connections[index].flags.isDisjoint(with: [.waiting, .executing]),
            connections[index].carry.isEmpty,
            connections[index].order.isEmpty
        else { return nil }
        let error = ReplyScan.firstError(in: connections[index].reply.buffer.bytes)
        let isSmall = connections[index].reply.buffer.capacity <= 1 << 20
        connections[index].reply.buffer.removeAll(keepingCapacity: isSmall)
        return ApplyOutcome(firstError: error, database: connections[index].database)
    }

    /// Runs commands of a plain stream like a client's pipeline.
    mutating func apply(_ commands: [Range<Int>], of input: borrowing ByteBuffer, _ index: ConnectionIndex) {
        for range in commands { carry(input.bytes.extracting(range), for: index) }
        goOn(index)
    }

    /// Valkey's CLUSTER FLUSHSLOT, which the primary has sent, runs on all shards as TRIMSLOTS does.
    mutating func flushSlot(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        guard connections[index].order.isEmpty else { return stopUntilAnswered(index) }
        let trim = Call(
            .trimslots, call.arguments, hash: .none, database: call.database, now: call.now, flags: call.flags
        )
        return routeMany(index, trim, CommandTable.profile(of: .trimslots))
    }

    // MARK: Frames

    /// Executes this core's records of a round straight from their frames.
    mutating func apply(_ round: ApplyRound, _ index: ConnectionIndex) {
        // What cannot be executed at once, and everything behind it, runs like a client's pipeline.
        var queuedDatabase = round.isSerial ? connections[index].database.number : nil
        for part in round.parts {
            var records = round.records(of: part, on: id.index)[...]
            if queuedDatabase == nil, !execute(&records, of: part, index) {
                queuedDatabase = connections[index].database.number
            }
            if let database = queuedDatabase {
                queuedDatabase = queue(records, of: part, in: database, index)
            }
        }
        if queuedDatabase != nil { goOn(index) }
        if let outcome = takeOutcome(ofApplier: index) { withReplication { $0.roundApplied(outcome, &$1) } }
    }

    /// Executes records and removes them. Returns false if the applier has to wait.
    private mutating func execute(
        _ records: inout ArraySlice<Int>, of part: ApplyRound.Part, _ index: ConnectionIndex
    )
        -> Bool
    {
        let (bytes, ranges) = (part.frame.bytes, part.frame.arguments)
        var requests: [PendingRequest] = []
        requests.reserveCapacity(min(records.count, Self.prefetchedRecords))
        while !records.isEmpty {
            requests.removeAll(keepingCapacity: true)
            for number in records.prefix(Self.prefetchedRecords) {
                let record = part.frame.records[number]
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                requests.append(prepare(arguments, in: record.database ?? part.database, index))
            }
            statistics.cyclesMark = Cycles.now()
            for request in requests {
                let record = part.frame.records[records[records.startIndex]]
                connections[index].database = DatabaseIndex(number: record.database ?? part.database)
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                let progress = execute(request, arguments)
                if progress != .stopBefore { records.removeFirst() }
                guard progress == .goOn, connections[index].flags.isDisjoint(with: .waiting) else {
                    return false
                }
            }
        }
        return true
    }

    private static var prefetchedRecords: Int { 16 }

    /// Looks the command up, hashes the first key and starts to fetch its bucket.
    private func prepare(_ arguments: Arguments, in database: Int, _ index: ConnectionIndex) -> PendingRequest
    {
        let command = commands.find(arguments[0])
        var hash = KeyHash.none
        if let command {
            let first = Int(commands.profile(of: command).keys.first)
            if first > 0, first < arguments.count {
                hash = shard.hash(arguments[first])
                shard.prefetchBucket(hash, in: DatabaseIndex(number: database))
            }
        }
        return PendingRequest(
            connection: index, base: 0, length: UInt32(truncatingIfNeeded: arguments.bytes.byteCount),
            firstRange: 0, rangeCount: UInt32(arguments.count), command: command, hash: hash)
    }

    /// Adds records to the applier's query buffer, which ends in `first`. Returns the database that it ends in then.
    private mutating func queue(
        _ records: ArraySlice<Int>, of part: ApplyRound.Part, in first: Int, _ index: ConnectionIndex
    ) -> Int {
        let array = part.frame.bytes
        let bytes = array.span.raw
        var selected = first
        for number in records {
            let record = part.frame.records[number]
            let database = record.database ?? part.database
            if database != selected { carrySelect(database, index) }
            selected = database
            carry(bytes.extracting(record.bytes), for: index)
        }
        return selected
    }

    private mutating func carrySelect(_ database: Int, _ index: ConnectionIndex) {
        var select = ReplyWriter(version: .v2)
        select.array(2)
        select.bulk("SELECT" as StaticString)
        select.bulk(integer: Int64(database))
        carry(select.buffer.bytes, for: index)
    }
}
