import Buffers
import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Synchronization
import Wire

// Commands that look into the shards without holding them, and may ask one again.
extension CoreState {
    /// The next shard may be asked later, so only more of these commands may be in flight with it.
    mutating func beginScan(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        guard schedule(index, .scan, hasShards: hasShards(index, for: call, profile)) != .wait else {
            return stopUntilAnswered(index)
        }
        clients.connections[index].lastCommand = StatIndex(call.command)
        if profile.route.merge == .cursor { scan(index, call) } else { draw(index, call) }
        return .goOn
    }

    /// SCAN. The cursor a client sees is the shard's own, packed, times the number of cores, plus the number of the core, so
    /// that 0 begins with the first shard and the last shard ends with 0.
    private mutating func scan(_ index: ConnectionIndex, _ call: borrowing Call) {
        let start = clients.beginReply(index)
        guard let request = ScanRequest(call, reply: &clients.connections[index].reply) else {
            noteExecution(index, of: StatIndex(call.command), replySince: start, call)
            return endReply(index, since: start)
        }
        let shardIndex = UInt16(request.cursor % UInt64(base.coreCount))
        let account = clients.replyAccount(index, base)
        var cursor = ordering.borrowWriter(version: .v2)
        defer { ordering.giveBack(&cursor) }
        Decimal.append(ShardCursor.unpack(request.cursor / UInt64(base.coreCount)), to: &cursor.buffer)
        ask(
            call, cursor: cursor.buffer.bytes, of: scanner(index, shardIndex),
            version: clients.connections[index].reply.version, account: account)
    }

    /// Puts a scan's question to the shard that its asker names. A borrowed shard answers at once.
    /// - Parameter cursor: replaces the first argument, unless it is empty.
    /// - Parameter isRepeated: the shard has paused among its expired keys. It gets mail, so that others are served meanwhile.
    private mutating func ask(
        _ call: borrowing Call, cursor: RawSpan = RawSpan(), of asker: Asker, version: RESPVersion,
        account: OutputAccount? = nil, isRepeated: Bool = false
    ) {
        guard case .scanning(let socket, _, let shard, _, _) = asker else {
            preconditionFailure("a scan asks")
        }
        let core = CoreID(rawValue: shard)
        let isHere = !isRepeated && hasAllShards(for: socket.index)
        let lane = isHere ? base.outbox.stepLane(of: core) : base.outbox.lane(to: core, continuing: asker)
        if cursor.isEmpty {
            base.outbox.request(call, of: asker, version: version, in: lane)
        } else {
            base.outbox.request(call, replacingFirst: cursor, of: asker, version: version, in: lane)
        }
        base.outbox.chargeLast(in: lane, to: account)
        guard isHere, let batch = base.outbox.takeStepParts().first?.commands else { return }
        withShard(of: core) { $0.serveAll(&batch.body, of: $0.base.id, mayWait: false) }
        deliver(batch)
    }

    private mutating func scanner(_ index: ConnectionIndex, _ shard: UInt16) -> Asker {
        .scanning(
            clients.connections[index].socket, ticket: clients.awaitPlace(index), shard: shard, goesOn: false,
            isInSlowLog: false)
    }

    /// A shard has answered a step: its cursor becomes the node's. Where it ends and not enough has been found, the next shard is
    /// asked in the same step: who has a few keys gets them all at once.
    mutating func scanned(
        _ socket: SocketID, ticket: UInt32, shard: UInt16, _ index: Int, of body: borrowing HopBatch.Body
    ) {
        guard body.requests[index].command != .randomkey else {
            return drawn(socket, ticket: ticket, shard: shard, index, of: body)
        }
        let reply = body.reply(index)
        let step = ScanFound.Step(socket: socket, ticket: ticket)
        var found = scans[step].take() ?? ScanFound()
        guard case .element(let header) = ReplyElement.read(reply, at: 0), header.kind == .array,
            case .element(let cursor) = ReplyElement.read(reply, at: header.end),
            let value = Decimal.parseUnsigned(reply.extracting(cursor.payload)),
            case .element(let keys) = ReplyElement.read(reply, at: cursor.end)
        else { return fulfil(socket, ticket: ticket, with: reply) }
        found.count += keys.parts
        let arguments = body.arguments(of: body.requests[index])
        let next = nodeCursor(after: value, on: shard)
        if value == 0, next != 0, found.count < ScanRequest(arguments)?.count ?? 0, clients.isCurrent(socket)
        {
            found.keys =
                found.keys.isEmpty
                ? reply.from(keys.end).copied() : found.keys + reply.from(keys.end).copied()
            scans[step] = found
            let start = [UInt8(ascii: "0")]
            let call = body.call(of: body.requests[index], at: base.now, base.tuning)
            return ask(
                call, cursor: start.span.raw,
                of: .scanning(
                    socket, ticket: ticket, shard: shard + 1, goesOn: true,
                    isInSlowLog: body.requests[index].asker.isInSlowLog),
                version: body.requests[index].version, account: body.charge(at: index)?.account)
        }
        var writer = ordering.borrowWriter(version: .v2)
        defer { ordering.giveBack(&writer) }
        ScanRequest.finish(cursor: next, keys: found.keys.span.raw, found: found.count, reply: &writer)
        writer.raw(reply.from(keys.end))
        fulfil(socket, ticket: ticket, with: writer.buffer.bytes)
    }

    private func nodeCursor(after cursor: UInt64, on shard: UInt16) -> UInt64 {
        if cursor != 0 { return ShardCursor.pack(cursor) &* UInt64(base.coreCount) &+ UInt64(shard) }
        return Int(shard) + 1 < base.coreCount ? UInt64(shard) + 1 : 0
    }

    /// RANDOMKEY asks every shard for a key and for its number of keys.
    private mutating func draw(_ index: ConnectionIndex, _ call: borrowing Call) {
        let (socket, ticket) = (clients.connections[index].socket, clients.awaitPlace(index))
        var found = ScanFound()
        found.shardsLeft = base.coreCount
        scans[ScanFound.Step(socket: socket, ticket: ticket)] = found
        let part = Call(
            call.command, call.arguments, hash: .none, database: call.database, now: call.now,
            flags: call.flags.union(.retries))
        for shard in 0..<UInt16(base.coreCount) {
            ask(
                part,
                of: .scanning(
                    socket, ticket: ticket, shard: shard, goesOn: shard > 0, isInSlowLog: shard > 0),
                version: clients.connections[index].reply.version)
        }
    }

    /// A shard has answered RANDOMKEY. Its key takes the place of the one found so far with the chance of its share of the keys.
    private mutating func drawn(
        _ socket: SocketID, ticket: UInt32, shard: UInt16, _ index: Int, of body: borrowing HopBatch.Body
    ) {
        let (request, reply) = (body.requests[index], body.reply(index))
        let step = ScanFound.Step(socket: socket, ticket: ticket)
        guard var found = scans[step], case .element(let header) = ReplyElement.read(reply, at: 0) else {
            preconditionFailure("a shard answers a draw that is under way")
        }
        if header.kind == .integer, clients.isCurrent(socket) {
            return ask(
                body.call(of: request, at: base.now, base.tuning),
                of: .scanning(
                    socket, ticket: ticket, shard: shard, goesOn: true, isInSlowLog: request.asker.isInSlowLog
                ),
                version: request.version, isRepeated: true)
        }
        if header.kind == .array, case .element(let count) = ReplyElement.read(reply, at: header.end) {
            let weight = Int(Decimal.parse(reply.extracting(count.payload)) ?? 0)
            found.count += weight
            var bits =
                (base.statistics.chance ^ UInt64(ticket) << 16 ^ UInt64(shard)) &* 0x9E37_79B9_7F4A_7C15
            bits = (bits ^ bits >> 32) &* 0xD6E8_FEB8_6659_FD93
            if found.count == 0 || bits.multipliedFullWidth(by: UInt64(found.count)).high < weight {
                found.keys = reply.from(count.end).copied()
            }
        }
        found.shardsLeft -= 1
        scans[step] = found.shardsLeft > 0 ? found : nil
        guard found.shardsLeft == 0 else { return }
        // Whoever holds all keys sees no other's renames.
        guard found.keys.isEmpty, header.isNull, !request.flags.contains(.holdsKeys),
            !hasAllShards(for: socket.index)
        else {
            let key = found.keys
            return fulfil(socket, ticket: ticket, with: key.isEmpty ? reply : key.span.raw)
        }
        drawAtOneMoment(socket, ticket: ticket, in: request.database, else: reply.copied())
    }

    /// Each shard was empty when it was asked. So is the database, unless a key has been renamed meanwhile, from a shard that was
    /// asked late to one that was asked early.
    private mutating func drawAtOneMoment(
        _ socket: SocketID, ticket: UInt32, in database: DatabaseIndex, else nothing: [UInt8]
    ) {
        let answer = DrawnKey(nothing)
        beginStepOnAllShards { state in
            let draw = state.own.shard.draw(
                in: database, at: state.base.now, random: state.base.statistics.chance, mayPause: false)
            guard case .found(let id) = draw else { return }
            var writer = ReplyWriter(version: .v2)
            writer.bulk(state.own.shard.key(of: id))
            let bytes = writer.buffer.bytes.copied()
            answer.reply.withLock { $0 = bytes }
        } finish: { state in
            let reply = answer.reply.withLock { $0 }
            state.fulfil(socket, ticket: ticket, with: reply.span.raw)
        }
    }
}

/// The reply to RANDOMKEY, which any shard may replace.
private final class DrawnKey: Sendable {
    let reply: Mutex<[UInt8]>

    init(_ reply: [UInt8]) { self.reply = Mutex(reply) }
}
