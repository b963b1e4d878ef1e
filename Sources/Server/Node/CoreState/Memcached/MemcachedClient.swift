import BasicContainers
import Buffers
import CacheTables
import Caching
import Commands
import Hooks
import Memcached
import Reactor
import Service
import Wire

/// The protocol state of a connection to `memcached-port`. Lives on the connection's core.
///
/// Its requests become commands as they arrive, and their replies are translated as they are sent. In between, the connection is a
/// RESP client like any other. `Core+Memcached.swift` has the short way of the common requests.
package final class MemcachedClient {
    // No access to it calls out of the session. Debug builds, and so the simulation, check that.
    #if DEBUG
        var session = MemcachedSession()
    #else
        @safe @exclusivity(unchecked) var session = MemcachedSession()
    #endif
    /// How far the listing of keys has come that is its next request.
    package var listing: KeyListing?
}

extension CoreState {
    /// Sends a request that a limit has refused to its shard, if it has a `commandOfRefused`.
    mutating func runRefusedItem(_ index: ConnectionIndex, _ command: CommandID, _ arguments: Arguments)
        -> Progress?
    {
        guard !clients.connections[index].flags.contains(.inTransaction),
            let command = ShardOwner.commandOfRefused(command, arguments)
        else { return nil }
        let profile = base.commands.profile(of: command)
        if base.conditions.contains(.synchronous), let progress = holdReplyForReplicas(index) {
            return progress
        }
        let call = Call(
            command, arguments, hash: own.shard.hash(arguments[1]),
            database: clients.connections[index].database,
            now: base.now,
            flags: callFlags(index))
        return route(index, call, profile)
    }

    /// Whether a connection's common requests may be parsed in place, because `executePlain` will probably take them.
    func takesPlainItems(_ index: ConnectionIndex) -> Bool {
        isPlain && !caching.stampedePrefixes.isOn && !base.node.renames.hidesItemCommands
            && clients.connections[index].flags.contains(.authenticated)
            && !clients.connections[index].mustBuffer
    }

    /// Puts the plain requests from `start` on into the batch until that is full, each with all its keys. Returns where they end.
    @inline(never)
    func parseItems(
        _ index: ConnectionIndex, _ received: RawSpan, from start: Int, isBinary: Bool,
        into batch: inout RequestBatch
    ) -> Int {
        let allowed = received.from(start).extracting(first: clients.parserLimits(index, base).wholeBytesMax)
        let database = clients.connections[index].database
        var (parsed, whole, previous) = (0, (bytes: 0, requests: batch.requests.count), PlainRequest?.none)
        while case let bytes = allowed.from(parsed),
            let item = PlainRequest(bytes, isBinary: isBinary, after: previous)
        {
            var request = PendingRequest(
                connection: index, base: UInt32(truncatingIfNeeded: start &+ parsed), length: item.length,
                firstRange: UInt32(truncatingIfNeeded: batch.items.count), rangeCount: 0,
                command: item.access == .read ? .mcread : item.access == .store ? .mcstore : .mcalter,
                hash: .none)
            locate(&request, key: bytes.part(at: item.key.offset, length: item.key.length), in: database)
            batch.items.append(item)
            batch.requests.append(request)
            parsed &+= Int(item.length)
            previous = item.precedesKey ? item : nil
            if item.precedesKey { continue }
            whole = (parsed, batch.requests.count)
            if batch.isFull { break }
        }
        while batch.requests.count > whole.requests { _ = batch.requests.popLast() }
        return start &+ whole.bytes
    }

    /// `run` for plain requests. Returns the first that `executePlain` has not taken, and that the translator gets.
    @inline(never)
    mutating func runItems(
        _ requests: Range<Int>, of batch: borrowing RequestBatch, in received: RawSpan, copy: inout ByteBuffer
    ) -> Int? {
        let index = batch.requests[requests.lowerBound].connection
        guard beginRun(of: index), isPlain,
            let client = clients.connections[index].memcached
        else {
            return requests.lowerBound
        }
        let ahead = own.shard.lookahead
        var ranges = [5 of ArgumentRange](repeating: ArgumentRange(offset: 0, length: 0))
        // The request before is a key of a `get`, has run here, and has written its reply in its own protocol.
        var followsGet = false
        for place in requests {
            prefetch(behind: place, of: batch, ahead)
            let request = batch.requests[place]
            let (item, bytes) = (
                batch.items[Int(request.firstRange)], received.part(at: request.base, length: request.length)
            )
            var (offered, progress) = (ReplyFraming.memcachedText, Progress?.some(.goOn))
            let isGet = if case .get = item.kind { true } else { false }
            if !followsGet || !isGet
                || !getLaterKey(request, bytes.part(at: item.key.offset, length: item.key.length))
            {
                offered =
                    clients.connections[index].order.isEmpty
                    ? client.session.framing(
                        for: item, bytes, behind: clients.connections[index].reply.buffer.count) : .resp
                clients.connections[index].reply.framing = offered
                let (count, isCopy) = item.layOut(bytes, as: &ranges, copy: &copy)
                progress = executeItem(
                    request, ranges.span.extracting(first: count), in: bytes, or: copy, isCopy: isCopy)
            }
            let wasBare = clients.connections[index].reply.framing != offered
            followsGet = wasBare && isGet
            clients.connections[index].reply.framing = .resp
            guard let progress, progress != .stopBefore else { return place }
            if wasBare {
                client.session.finish(item, bytes, in: &clients.connections[index].reply.buffer)
            } else {
                client.session.expectReply(to: item, bytes)
            }
            if progress == .stopAfter { return place + 1 }
        }
        return nil
    }

    /// The keys of consecutive `get`s are admitted together, like those of an MGET. False if this one needs more than that: another core, a lock,
    /// or a check of its slot or of the user's keys.
    @inline(__always)
    private mutating func getLaterKey(_ request: PendingRequest, _ key: RawSpan) -> Bool {
        let index = request.connection
        guard request.place.isLocal, own.locks.isIdle, !cluster.isOn,
            clients.connections[index].flags.intersection(.diverting) == .authenticated
        else { return false }
        let (start, database) = (
            clients.connections[index].reply.buffer.count, clients.connections[index].database
        )
        clients.connections[index].reply.framing = .memcachedText
        guard
            Executor.getLaterItem(
                key, request.hash, in: database, at: base.now, on: &own.shard,
                reply: &clients.connections[index].reply)
        else { return false }
        _ = base.statistics.noteCall(StatIndex(.mcread), tracksLatency: base.tuning.tracksLatency)
        if own.shard.pins != nil { attachLaterKey(to: index, since: start) }
        if clients.connections[index].mayHaveLargeOutput { endReply(index, since: start) }
        return true
    }

    @inline(never)
    private mutating func attachLaterKey(to index: ConnectionIndex, since start: Int) {
        attachPins(to: index, since: start, isSingleRead: false)
    }

    #if compiler(>=6.3)
        @inline(always)
    #else
        @inline(__always)
    #endif
    private mutating func executeItem(
        _ request: PendingRequest, _ ranges: Span<ArgumentRange>, in bytes: RawSpan,
        or copy: borrowing ByteBuffer,
        isCopy: Bool
    ) -> Progress? {
        let copied = copy.bytes
        let source = isCopy ? copied : bytes
        return executePlain(request, Arguments(bytes: source, ranges: ranges))
    }

    /// Appends the commands for received bytes to the connection's query buffer.
    mutating func queueMemcachedRequests(_ bytes: RawSpan, _ index: ConnectionIndex) {
        guard !clients.connections[index].isLeaving, let client = clients.connections[index].memcached else {
            return
        }
        var commands = bufferForCommands(of: client, index, receiving: bytes.byteCount)
        client.session.namesLaterKeys = caching.stampedePrefixes.isOn
        let login = MemcachedSession.Login(
            isDone: clients.connections[index].flags.contains(.authenticated),
            hasCommandsLeft: !clients.connections[index].queryBuffer.isEmpty)
        client.session.translateRequests(
            bytes, valueBytesMax: base.tuning.parserLimits.maxBulkLength, login: login, into: &commands)
        clients.recycle(buffered: client.session.takeSpentBuffer(), base)
        own.shard.itemCounts.tooLarge &+= client.session.takeTooLargeCount()
        if clients.connections[index].queryBuffer.isEmpty, !commands.isEmpty {
            clients.connections[index].queryBuffer = QueryBuffer(commands, from: 0)
        } else {
            if !commands.isEmpty { clients.bufferInput(commands.bytes, for: index) }
            if RequestBuffers.owns(commands) {
                clients.recycle(buffered: commands, base)
            } else {
                clients.bufferPool.takeBack(commands, bytesMax: base.tuning.pooledBytesMax)
            }
        }
        guard client.session.pendingBytes > base.tuning.queryBufferLimit else { return }
        base.statistics.counters.queryBufferLimitDisconnections += 1
        requestClose(clients.connections[index].socket)
    }

    /// A large request gets two of `requestBuffers`: one to arrive in, and with its last bytes one for its command.
    private mutating func bufferForCommands(
        of client: MemcachedClient, _ index: ConnectionIndex, receiving count: Int
    ) -> ByteBuffer {
        let length = client.session.arrivingLength
        guard RequestBuffers.sizes.contains(length) else {
            return clients.bufferPool.lend() ?? ByteBuffer()
        }
        let mayWait = clients.mayWaitForRoom(index)
        client.session.preparePending {
            clients.requestBuffers.prepare(&$0, for: count, of: $1, mayWait: mayWait)
        }
        var commands = ByteBuffer()
        if case let all = client.session.pendingBytes + count, all >= length {
            clients.requestBuffers.prepare(&commands, for: all + 1024, of: length)
        }
        return commands
    }

    /// Translates the replies that are about to be sent. False if nothing is left to send (`noreply`).
    @inline(never)
    mutating func translateMemcachedReplies(_ index: ConnectionIndex) -> Bool {
        guard let client = clients.connections[index].memcached else { return true }
        let count = clients.connections[index].inFlight.count
        let final = client.session.takeFinalBytes(of: count)
        guard final < count else { return true }
        var buffer =
            count - final < OutputSize.worthChecking
            ? clients.bufferPool.lend() ?? ByteBuffer() : clients.lendBuffer(holding: count - final)
        if clients.connections[index].pins.sendingBytes == 0 {
            client.session.translateReplies(
                clients.connections[index].inFlight.bytes.from(final), into: &buffer)
        } else {
            translateAroundPins(index, of: client, from: final, into: &buffer)
        }
        if final == 0 {
            swap(&buffer, &clients.connections[index].inFlight)
        } else {
            clients.connections[index].inFlight.truncate(to: final)
            clients.connections[index].inFlight.append(buffer.bytes)
        }
        clients.bufferPool.takeBack(buffer, bytesMax: base.tuning.pooledBytesMax)
        guard clients.connections[index].inFlight.isEmpty else { return true }
        // The flush list is being walked and is emptied afterwards, so `sent` must not add to it.
        _ = clients.connections[index].enterFlushList()
        sent(clients.connections[index].socket)
        clients.connections[index].leaveFlushList()
        closeIfDone(index)
        return false
    }

    /// Translates the frames of pinned values, and moves the values to their places in the result.
    private mutating func translateAroundPins(
        _ index: ConnectionIndex, of client: MemcachedClient, from start: Int, into text: inout ByteBuffer
    ) {
        let pinned = clients.connections[index].pins.sending
        var values = pinned.map { OmittedValue(offset: $0.offset - start, byteCount: $0.pin.byteCount) }
        client.session.translateReplies(
            clients.connections[index].inFlight.bytes.from(start), omitting: &values, into: &text)
        var (kept, dropped): ([PinnedValue], [PinnedValue]) = ([], [])
        for (value, place) in zip(pinned, values) {
            if let offset = place.offset {
                kept.append(value.moved(by: start + offset - value.offset))
            } else {
                dropped.append(value)
            }
        }
        clients.connections[index].pins.replaceSending(with: kept)
        own.endPins(of: dropped, &base)
    }
}
