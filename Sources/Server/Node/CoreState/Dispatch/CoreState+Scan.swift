import Commands
import Hooks
import Keyspace
import Reactor
import Service
import Synchronization
import Wire

// Commands that look into one shard after the other.
extension CoreState {
    /// The next shard may be asked later, so only more of these commands may be in flight with it.
    mutating func beginScan(_ index: ConnectionIndex, _ call: borrowing Call, _ profile: CommandProfile)
        -> Progress
    {
        let isBehindScans =
            clients.connections[index].flags.contains(.hasDependencies) && clients.mayAwaitMore(index, base)
        guard clients.connections[index].order.isEmpty || isBehindScans else {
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
        base.outbox.request(
            call, replacingFirst: cursor.buffer.bytes, of: scanner(index, shardIndex),
            version: clients.connections[index].reply.version, in: .init(CoreID(rawValue: shardIndex)))
        base.outbox.chargeLast(in: .init(CoreID(rawValue: shardIndex)), to: account)
    }

    private mutating func scanner(_ index: ConnectionIndex, _ shard: UInt16) -> Asker {
        .scanning(
            clients.connections[index].socket, ticket: clients.awaitScan(index), shard: shard, goesOn: false,
            isInSlowLog: false)
    }

    /// A shard has answered a step: its cursor becomes the node's. Where it ends and not enough has been found, the next shard is
    /// asked in the same step: who has a few keys gets them all at once.
    mutating func scanned(
        _ socket: SocketID, ticket: UInt32, shard: UInt16, _ index: Int, of body: borrowing HopBatch.Body
    ) {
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
            base.outbox.request(
                call, replacingFirst: start.span.raw,
                of: .scanning(
                    socket, ticket: ticket, shard: shard + 1, goesOn: true,
                    isInSlowLog: body.requests[index].asker.isInSlowLog),
                version: body.requests[index].version, in: .init(CoreID(rawValue: shard + 1)))
            return base.outbox.chargeLast(
                in: .init(CoreID(rawValue: shard + 1)), to: body.charge(at: index)?.account)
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

    /// RANDOMKEY: begins with a shard drawn by chance, and goes on to the next while a shard is empty.
    private mutating func draw(_ index: ConnectionIndex, _ call: borrowing Call) {
        let ticket = clients.awaitScan(index)
        let bits = (base.statistics.chance ^ UInt64(ticket)) &* 0x9E37_79B9_7F4A_7C15
        let first = UInt16(((bits >> 32) * UInt64(base.coreCount)) >> 32)
        base.outbox.request(
            call,
            of: .drawing(
                clients.connections[index].socket, ticket: ticket,
                next: (first + 1) % UInt16(base.coreCount), empty: 0, isInSlowLog: false),
            version: clients.connections[index].reply.version, in: .init(CoreID(rawValue: first)))
    }

    /// A shard has answered RANDOMKEY.
    mutating func drawn(
        _ socket: SocketID, ticket: UInt32, next: UInt16, empty: UInt16, _ request: HopRequest,
        _ reply: RawSpan
    ) {
        // A transaction that holds all keys sees no other's renames.
        let rounds = request.flags.contains(.holdsKeys) ? 1 : 2
        guard Int(empty) + 1 < rounds * base.coreCount,
            case .element(let key) = ReplyElement.read(reply, at: 0),
            key.isNull
        else {
            return fulfil(socket, ticket: ticket, with: reply)
        }
        let goOn = { @Sendable (state: inout CoreState) in
            state.drawNext(socket, ticket: ticket, next: next, empty: empty, request)
        }
        if Int(empty) + 1 != base.coreCount { return goOn(&self) }
        let nothing = reply.copied()
        ifEmpty(request.database) {
            $0.fulfil(socket, ticket: ticket, with: nothing.span.raw)
        } else: {
            goOn(&$0)
        }
    }

    /// Each shard was empty when it was asked. So is the database, unless a key has been renamed meanwhile, from a shard that was
    /// asked late to one that was asked early: all are counted at one moment.
    private mutating func ifEmpty(
        _ database: DatabaseIndex, _ body: @escaping @Sendable (inout CoreState) -> Void,
        else other: @escaping @Sendable (inout CoreState) -> Void
    ) {
        let count = KeyCount()
        beginStepOnAllShards { state in
            count.value.add(state.own.shard.count(in: database), ordering: .relaxed)
        } finish: { state in
            count.value.load(ordering: .relaxed) == 0 ? body(&state) : other(&state)
        }
    }

    /// Asks the next shard for a key.
    private mutating func drawNext(
        _ socket: SocketID, ticket: UInt32, next: UInt16, empty: UInt16, _ request: HopRequest
    ) {
        let name: [UInt8] = Array("RANDOMKEY".utf8)
        let range = [ArgumentRange(offset: 0, length: UInt32(name.count))]
        let call = Call(
            request.command, Arguments(bytes: name.span.raw, ranges: range.span), hash: .none,
            database: request.database, now: base.now, flags: request.flags)
        base.outbox.request(
            call,
            of: .drawing(
                socket, ticket: ticket, next: (next + 1) % UInt16(base.coreCount), empty: empty + 1,
                isInSlowLog: request.asker.isInSlowLog),
            version: request.version, in: .init(CoreID(rawValue: next)))
    }
}

/// Keys of all shards, added up by them.
private final class KeyCount: Sendable {
    let value = Atomic<Int>(0)
}
