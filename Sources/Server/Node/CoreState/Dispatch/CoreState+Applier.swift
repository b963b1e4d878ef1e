import Bounds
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
    package mutating func advancePrimaryLink() {
        guard replication.hasLink else { return }
        var outcome: ApplyOutcome?
        if let applier = replication.busyApplier { outcome = takeOutcome(ofApplier: applier.index) }
        withReplication { $0.advanceLink(applied: outcome, &$1) }
        while replication.canContinueBatch { withReplication { $0.continueBatch(&$1) } }
        withReplication { $0.concludeLink(&$1) }
    }

    /// Nil while the applier has commands left. Otherwise discards its replies.
    private mutating func takeOutcome(ofApplier index: ConnectionIndex) -> ApplyOutcome? {
        guard clients.connections[index].flags.isDisjoint(with: [.waiting, .executing]),
            clients.connections[index].queryBuffer.isEmpty,
            clients.connections[index].order.isEmpty
        else { return nil }
        let error = ReplyScan.firstError(in: clients.connections[index].reply.buffer.bytes)
        let isSmall = clients.connections[index].reply.buffer.capacity <= Bound.varied(1 << 20, atLeast: 1)
        clients.connections[index].reply.buffer.removeAll(keepingCapacity: isSmall)
        return ApplyOutcome(firstError: error, database: clients.connections[index].database)
    }

    /// Runs commands of a plain stream like a client's pipeline.
    package mutating func apply(
        _ commands: [Range<Int>], of input: borrowing ByteBuffer, _ index: ConnectionIndex
    ) {
        for range in commands { clients.bufferInput(input.bytes.extracting(range), for: index) }
        clients.goOn(index)
    }

    /// Valkey's CLUSTER FLUSHSLOT, which the primary has sent, runs on all shards as TRIMSLOTS does.
    mutating func flushSlot(_ index: ConnectionIndex, _ call: borrowing Call) -> Progress {
        let trim = Call(
            .trimslots, call.arguments, hash: .none, database: call.database, now: call.now, flags: call.flags
        )
        return routeMany(index, trim, CommandTable.profile(of: .trimslots))
    }

    // MARK: Frames

    /// Executes this core's records of a phase straight from their frames.
    package mutating func apply(_ phase: ApplyPhase, _ index: ConnectionIndex) {
        if phase.isAtomic, canApplyAsStep(phase) { return beginStep(for: phase, index) }
        // What cannot be executed at once, and everything behind it, runs like a client's pipeline.
        var queuedDatabase =
            phase.isSerial || phase.isAtomic ? clients.connections[index].database.number : nil
        for part in phase.parts {
            var records =
                (phase.isAtomic ? Array(part.step.records) : phase.records(of: part, on: base.id.index))[
                    ...]
            if queuedDatabase == nil, !execute(&records, of: part, index) {
                queuedDatabase = clients.connections[index].database.number
            }
            if let database = queuedDatabase {
                queuedDatabase = queue(records, of: part, in: database, index)
            }
        }
        if queuedDatabase != nil { clients.goOn(index) }
        if let outcome = takeOutcome(ofApplier: index) { withReplication { $0.phaseApplied(outcome, &$1) } }
    }

    /// Executes records and removes them. Returns false if the applier has to wait.
    private mutating func execute(
        _ records: inout ArraySlice<Int>, of part: ApplyPhase.Part, _ index: ConnectionIndex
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
            base.statistics.cyclesMark = Cycles.now()
            beginOrder(of: index)
            for request in requests {
                let record = part.frame.records[records[records.startIndex]]
                clients.connections[index].select(DatabaseIndex(number: record.database ?? part.database))
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                let isPlain = base.conditions.isSubset(of: .readOnlyReplica) && !cluster.isOn && isUnhindered
                let done = isPlain ? executePlain(request, arguments, isFromPrimary: true) : nil
                let progress = done ?? execute(request, arguments)
                if progress != .stopBefore { records.removeFirst() }
                guard progress == .goOn, clients.connections[index].flags.isDisjoint(with: .waiting) else {
                    return false
                }
            }
        }
        return true
    }

    private static var prefetchedRecords: Int { Bound.varied(16, atLeast: 1) }

    private func prepare(_ arguments: Arguments, in database: Int, _ index: ConnectionIndex) -> PendingRequest
    {
        var request = PendingRequest(
            connection: index, base: 0, length: UInt32(truncatingIfNeeded: arguments.bytes.byteCount),
            firstRange: 0, rangeCount: UInt32(arguments.count), command: nil, hash: .none)
        locate(&request, arguments, in: DatabaseIndex(number: database))
        return request
    }

    /// Adds records to the applier's query buffer, which ends in `first`. Returns the database that it ends in then.
    private mutating func queue(
        _ records: ArraySlice<Int>, of part: ApplyPhase.Part, in first: Int, _ index: ConnectionIndex
    ) -> Int {
        let array = part.frame.bytes
        let bytes = array.span.raw
        var (selected, joiner) = (first, BlockJoiner())
        let ranges = part.frame.arguments
        for place in records.indices where replication.joinsBlocks {
            let record = part.frame.records[records[place]]
            joiner.note(
                Arguments(
                    bytes: bytes.extracting(record.bytes), ranges: ranges.span.extracting(record.arguments)),
                at: place..<place + 1)
        }
        for place in joiner.remaining(of: [records.indices]).joined() {
            let record = part.frame.records[records[place]]
            let database = record.database ?? part.database
            if database != selected { bufferSelect(database, index) }
            selected = database
            clients.bufferInput(bytes.extracting(record.bytes), for: index)
        }
        return selected
    }

    private mutating func bufferSelect(_ database: Int, _ index: ConnectionIndex) {
        var select = ReplyWriter(version: .v2)
        select.array(2)
        select.bulk("SELECT" as StaticString)
        select.bulk(integer: Int64(database))
        clients.bufferInput(select.buffer.bytes, for: index)
    }

    // MARK: Atomic phases

    /// Monitors and limits of the replica's own have to see each command where its connection is. Keyspace events keep their order only
    /// on one core, and messages their place among invalidations.
    private func canApplyAsStep(_ phase: ApplyPhase) -> Bool {
        monitors.isEmpty && base.tuning.maxMemory == 0 && !isHeard()
            && (!own.shard.observation.tracking.hasClients || phase.parts.allSatisfy(\.step.messages.isEmpty))
    }

    private mutating func beginStep(for phase: ApplyPhase, _ index: ConnectionIndex) {
        let cores = phase.cores.isEmpty ? [base.id] : phase.cores.sorted().map { CoreID($0) }
        let parts = cores.map { Part(core: $0, keyIndices: nil, commands: base.outbox.emptyBatch()) }
        launch(
            Step(
                .applying(phase), flags: .replays, parts: parts, isWrite: true, origin: base.id, at: base.now,
                answering: (clients.connections[index].socket, clients.awaitPlace(index), .v2)))
    }

    /// On each core of the phase, before it asks for its keys: copies its shares out of the frames.
    mutating func takeShares(of phase: ApplyPhase, for part: Part, _ step: Step) {
        guard let batch = part.commands else { preconditionFailure("a part of a phase has a batch") }
        for piece in phase.parts {
            let records = phase.records(of: piece, on: base.id.index)
            takeShares(records, of: piece, from: step.client.socket, into: &batch.body)
        }
    }

    private mutating func takeShares(
        _ records: [Int], of piece: ApplyPhase.Part, from applier: SocketID, into shares: inout HopBatch.Body
    ) {
        let (bytes, ranges) = (piece.frame.bytes, piece.frame.arguments)
        for number in records {
            let record = piece.frame.records[number]
            let arguments = Arguments(
                bytes: bytes.span.raw.extracting(record.bytes),
                ranges: ranges.span.extracting(record.arguments))
            guard let command = CommandTable.find(namedBy: arguments) else {
                preconditionFailure("a record with keys is a known command")
            }
            let (profile, asker) = (base.commands.profile(of: command), Asker.connection(applier, ticket: 0))
            let first = Int(profile.keys.first)
            let call = Call(
                command, arguments, hash: first > 0 ? own.shard.hash(arguments[first]) : .none,
                database: DatabaseIndex(number: record.database ?? piece.database), now: base.now,
                flags: base.tuning.callFlags.union([.replays, .holdsKeys]))
            guard case .eachKey = profile.route else {
                shares.append(call, from: asker, version: .v2)
                continue
            }
            splitKeys(of: call, profile)
            guard let share = ordering.split.part(of: base.id) else {
                preconditionFailure("a core has keys of its records")
            }
            var request = HopRequest(call, of: asker, version: .v2)
            if share > 0 {
                request.asker = .share(applier, number: -1, command: -1, isFirst: false)
                request.hash = own.shard.hash(arguments[ordering.split.firstKeyIndex(of: share)])
            }
            ordering.split.copy(
                part: share, of: arguments, step: Int(profile.keys.step), as: request, to: &shares.requests)
            ordering.split.trim()
        }
    }

    mutating func applyShares(of part: Part) {
        guard let batch = part.commands else { preconditionFailure("a part of a phase has a batch") }
        if snapshots.isWalking { weighHeld() }
        executeAsOne(at: base.clock.time) { $0.serveAll(&batch.body, of: batch.origin, mayWait: false) }
        part.error = ReplyScan.firstError(in: batch.body.replies.buffer.bytes)
    }

    /// On the first core, when all have applied their shares. The applier's reply is the first error, or empty.
    mutating func conclude(_ phase: ApplyPhase, _ step: Step) {
        for part in step.parts { if let batch = part.commands.take() { base.outbox.recycle(batch) } }
        for piece in phase.parts {
            let (bytes, ranges) = (piece.frame.bytes, piece.frame.arguments)
            for number in piece.step.messages {
                let record = piece.frame.records[number]
                let arguments = Arguments(
                    bytes: bytes.span.raw.extracting(record.bytes),
                    ranges: ranges.span.extracting(record.arguments))
                publishReplayed(arguments, isSharded: arguments[0].spells("spublish"))
            }
        }
        var reply = ReplyWriter(version: .v2)
        if let error = step.parts.lazy.compactMap(\.error).first { reply.error(error) }
        fulfil(step.client.socket, ticket: step.client.ticket, with: reply.buffer.bytes)
    }
}
