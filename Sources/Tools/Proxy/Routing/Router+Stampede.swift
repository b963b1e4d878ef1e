import CacheTables
import Commands
import Reactor
import Synchronization
import Wire

/// A client's reads under `stampede-prefix` that wait, and its output from the first of them on.
final class ReadWaits {
    struct Read {
        let command: [UInt8]
        let key: [UInt8]
        let slot: Slot
        let version: RESPVersion
        let fallback: Request.Fallback
    }

    var reads = WaitingReads<Read>()
    /// In RESP, also for a Memcached client.
    var output = ByteBuffer()
}

/// One thread's waiting reads.
struct ReadRepeats {
    fileprivate var clients: [Int: Client] = [:]
    /// By command, while its key is being loaded: one client asks again after the pause, on behalf of all. At most one per client.
    fileprivate var pauses: [[UInt8]: (end: Instant, millis: UInt64)] = [:]
    /// This thread's part of `ProxyContext.waitingReads`.
    fileprivate var reportedCount = 0
    /// When `advanceWaitingReads` is due.
    fileprivate(set) var next = Instant.never

    fileprivate mutating func wake(at instant: Instant) { next = min(next, instant) }
}

// `stampede-prefix`. A node never makes a shared connection wait: it answers a miss with a `MissReport`. The proxy keeps the reply
// back, and repeats the read over the shared connection at growing intervals. So waiting takes no connection, and follows a slot
// move or a failover as any request does.
extension Router {
    private static let pauseMillisMax: UInt64 = 16

    /// Writes the reply to a client's oldest request, and takes it over if it is a report.
    @inline(__always)
    func write(_ reply: RawSpan, of request: Request, to client: Client) {
        guard !request.state.isSilent else { return }
        if !reply.isEmpty, reply.byte(at: 0) == UInt8(ascii: "*") || request.detailsIfAny != nil,
            takeReport(reply, of: request, to: client)
        {
            return
        }
        if client.readWaits?.reads.awaitsOutput == true { readRepeats.wake(at: now) }
        client.write(reply)
    }

    func write(contentsOf reply: borrowing ByteBuffer, of request: Request, to client: Client) {
        write(reply.bytes, of: request, to: client)
    }

    /// Writes a reply without a copy, and empties it. Does nothing unless it would go straight to an empty output.
    func write(moving reply: inout ByteBuffer, of request: Request, to client: Client) {
        guard client.memcached == nil, client.readWaits == nil, client.output.isEmpty, !request.state.isSilent
        else { return }
        if !takeReport(reply.bytes, of: request, to: client) { swap(&client.output, &reply) }
        reply.clear(keeping: 0)
    }

    /// Whether the reply has given the client a lease, which would be lost if the read ran again.
    func holdsLease(_ request: Request) -> Bool {
        Self.grantsLease(request.reply) && Self.key(ofRead: request.command) != nil
    }

    @inline(never)
    private func takeReport(_ reply: RawSpan, of request: Request, to client: Client) -> Bool {
        if let (keys, verb) = request.detailsIfAny?.multiRead {
            return takeMultiRead(reply, keys, verb: verb, of: request, to: client)
        }
        guard var report = MissReport(reply), let key = Self.key(ofRead: request.command) else {
            return false
        }
        // Each replica grants a lease of its own, so the primary decides who loads.
        if request.state.prefersReplica { report.token = nil }
        let (miss, waits) = (reply.from(report.missStart), client.readWaits ?? ReadWaits())
        let read = ReadWaits.Read(
            command: request.command.array, key: key, slot: request.state.slot,
            version: request.state.version,
            fallback: request.state.fallback)
        let start = waits.output.count
        let isWaiting = waits.reads.add(
            report, miss: start..<start + miss.byteCount, identity: read.command + [read.version.rawValue],
            at: now.millis
        ) { read }
        if isWaiting {
            (client.readWaits, readRepeats.clients[client.id]) = (waits, client)
            readRepeats.wake(at: now)
        }
        client.write(miss)
        if isWaiting, let token = report.token { release(token, of: read, beside: waits, of: client) }
        return true
    }

    private func takeMultiRead(
        _ reply: RawSpan, _ keys: [[UInt8]], verb: [UInt8]?, of request: Request, to client: Client
    ) -> Bool {
        let (known, version) = (knownPrefixes, request.state.version)
        guard keys.contains(where: known.contains) else { return false }
        let onOutage = misses == nil ? Request.Fallback.wait : fallback(for: .get, of: client)
        let waiting = WaitingKeys<ReadWaits.Read>(keyCount: keys.count, form: verb == nil ? .array : .replies)
        {
            let key = keys[$0]
            guard known.contains(key) else { return nil }
            var command = ByteBuffer()
            command.append(words: Stampede.singleRead(of: key, verb: verb))
            let slot = Slot.of(key: key.span.raw)
            return (
                key,
                ReadWaits.Read(
                    command: command.array, key: key, slot: slot, version: version, fallback: onOutage)
            )
        }
        waiting.open(reply)
        let waits = client.readWaits ?? ReadWaits()
        guard !waiting.isAnswered, waits.reads.add(waiting, offset: waits.output.count, at: now.millis) else {
            return false
        }
        (client.readWaits, readRepeats.clients[client.id]) = (waits, client)
        readRepeats.wake(at: now)
        client.write(reply)
        return true
    }

    private func release(_ token: Int64, of read: ReadWaits.Read, beside waits: ReadWaits, of client: Client)
    {
        let release = makeRequest(beside: waits, of: client, read)
        release.command.append(words: [Array("LEASE.RELEASE".utf8), read.key, Array(String(token).utf8)])
        dispatch(release)
    }

    private static func grantsLease(_ reply: borrowing ByteBuffer) -> Bool {
        MissReport(reply.bytes)?.token != nil
    }

    /// Nil unless the command is GET or MCREAD.
    private static func key(ofRead buffer: borrowing ByteBuffer) -> [UInt8]? {
        let command = buffer.bytes
        guard case .element(let header) = ReplyElement.read(command, at: 0), header.parts > 1,
            case .element(let name) = ReplyElement.read(command, at: header.end),
            command.extracting(name.payload).spells("get")
                || command.extracting(name.payload).spells("mcread"),
            case .element(let key) = ReplyElement.read(command, at: name.end)
        else { return nil }
        return command.extracting(key.payload).copied()
    }

    /// A request that has no place among the client's replies.
    private func makeRequest(beside waits: ReadWaits, of client: Client, _ read: ReadWaits.Read) -> Request {
        let request = makeRequest(for: client)
        (request.state.slot, request.state.version) = (read.slot, read.version)
        request.state.isRepeatable = true
        request.details.readWaits = waits
        return request
    }

    /// The reply to a repeat or to a release.
    func receive(_ reply: RawSpan, to request: Request, for waits: ReadWaits, of client: Client) {
        guard client.readWaits === waits else { return }
        guard Self.key(ofRead: request.command) != nil else {
            // A user who may not release the lease would wait for it in vain.
            if Self.errorText(of: reply) != nil { endReadWaits(of: client) }
            return
        }
        let command = request.command.array
        if waits.reads.receive(reply, at: now.millis) {
            if readRepeats.pauses.removeValue(forKey: command) != nil { readRepeats.wake(at: now) }
        } else if readRepeats.pauses[command] == nil {
            readRepeats.pauses[command] = (now.advanced(byMillis: 1), 1)
        }
        for (read, token) in waits.reads.takeUnwantedLeases() {
            release(token, of: read, beside: waits, of: client)
        }
        advanceReads(of: client)
    }

    /// When `readRepeats.next` has come, and at every tick.
    func advanceWaitingReads() {
        readRepeats.next = Instant.never
        for client in readRepeats.clients.values { advanceReads(of: client) }
        let count = readRepeats.clients.values.reduce(0) { $0 + ($1.readWaits?.reads.count ?? 0) }
        context.waitingReads.add(
            count - exchange(&readRepeats.reportedCount, with: count), ordering: .relaxed)
        // A pause that has ended and was not renewed has no reader left.
        if !readRepeats.pauses.isEmpty {
            readRepeats.pauses = readRepeats.pauses.filter { $0.value.end > now }
        }
    }

    private func advanceReads(of client: Client) {
        guard let waits = client.readWaits, !client.isClosed else {
            return readRepeats.clients[client.id] = nil
        }
        let heldBytesMax = min(WaitingReads<ReadWaits.Read>.heldBytesMax, options.clientBytesMax / 2)
        guard !client.hasEndedInput, waits.output.count < heldBytesMax else {
            return endReadWaits(of: client)
        }
        // Many reads may share one large answer, so it is written as fast as the client reads.
        guard client.output.count < Client.backlogBytesMax else {
            return readRepeats.wake(at: now.advanced(byMillis: 5))
        }
        _ = waits.reads.writeAnswers(into: &waits.output)
        guard let count = waits.reads.sendableBytes else { return endReadWaits(of: client) }
        if count > 0 {
            client.send(count, of: waits.output)
            waits.output.removePrefix(count)
            waits.reads.noteSent(count)
            schedule(client)
            readRepeats.wake(at: now)
        }
        guard let (read, deadline) = waits.reads.nextRepeat else { return }
        if let pause = readRepeats.pauses[read.command], now.millis < deadline {
            guard now >= pause.end else { return readRepeats.wake(at: pause.end) }
            let millis = min(2 * pause.millis, Self.pauseMillisMax)
            readRepeats.pauses[read.command] = (now.advanced(byMillis: millis), millis)
        }
        waits.reads.beginRepeat()
        let request = makeRequest(beside: waits, of: client, read)
        request.command.append(read.command)
        request.state.fallback = read.fallback
        dispatch(request)
    }

    /// Reads that still wait keep their misses.
    func endReadWaits(of client: Client) {
        guard let waits = client.readWaits.take() else { return }
        readRepeats.clients[client.id] = nil
        // So that `proxy_waiting_reads` has fallen by the time that the client has its replies.
        readRepeats.wake(at: now)
        client.send(waits.output.count, of: waits.output)
        schedule(client)
        if client.isQuitting || client.hasEndedInput { resumeLater(client) }
    }
}

extension Client {
    fileprivate func send(_ count: Int, of buffer: borrowing ByteBuffer) {
        send(buffer.bytes.extracting(0..<count))
    }

    /// Replies that have been written and not sent.
    var outputBytes: Int { output.count + sending.count + (readWaits?.output.count ?? 0) }
}

extension Instant {
    var millis: Int64 { Int64(nanoseconds / 1_000_000) }
}
