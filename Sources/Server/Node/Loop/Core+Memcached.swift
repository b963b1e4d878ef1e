import Buffers
import Hooks
import Memcached
import Reactor
import Wire

// The input of a Memcached client. Plain requests stay in the receive buffer and join the turn's batch, as RESP's do. All others are
// translated into the connection's query buffer, and so is whatever the plain path gives up on, with all that follows it.
extension Core where Ring: ~Copyable {
    @inline(never)
    mutating func receiveMemcached(_ event: Event) {
        let (index, count) = (event.socket.index, Int(event.count))
        var start = 0
        while start < count, state.takesPlainItems(index),
            let client = state.clients.connections[index].memcached
        {
            if client.session.isBetweenRequests {
                return parseItems(event, from: start, isBinary: client.session.speaksBinary)
            }
            let end =
                start + client.session.bytesToGoOn(in: ring.bytes(of: event.buffer, count: count).from(start))
            executeBatch()
            translate(start..<end, of: event)
            start = end
        }
        executeBatch()
        if start < count { translate(start..<count, of: event) }
        ring.recycle(event.buffer)
    }

    private mutating func parseItems(_ event: Event, from start: Int, isBinary: Bool) {
        let (index, count) = (event.socket.index, Int(event.count))
        batch.sources.append(BatchSource(event, from: start, firstRequest: batch.requests.count))
        var base = start
        while base < count {
            base = state.parseItems(
                index, ring.bytes(of: event.buffer, count: count), from: base, isBinary: isBinary,
                into: &batch)
            guard base < count else { break }
            let mayGoOn = batch.isFull
            executeBatch(parsedTo: base)
            if mayGoOn, state.takesPlainItems(index) { continue }
            // The translated requests need the batch.
            batch.removeAll()
            translate(base..<count, of: event)
            return ring.recycle(event.buffer)
        }
        batch.finishSource()
    }

    /// Runs the requests in some received bytes as translated commands, unless the connection has to wait.
    private mutating func translate(_ range: Range<Int>, of event: Event) {
        let index = event.socket.index
        state.queueMemcachedRequests(
            ring.bytes(of: event.buffer, count: range.upperBound).from(range.lowerBound), index)
        guard !state.clients.connections[index].queryBuffer.isEmpty else {
            return state.limitQueryBuffer(index)
        }
        executeBuffered(index)
        resumeMemcached(index)
    }

    /// Executes the plain requests of a receive buffer.
    @inline(never)
    mutating func executeItems(of source: BatchSource) {
        let (index, requests) = (source.connection, Int(source.firstRequest)..<Int(source.requestsEnd))
        guard !requests.isEmpty else { return }
        let bytes = ring.bytes(of: source.buffer, count: Int(source.parsedEnd))
        let stop =
            state.clients.connections[index].mustBuffer
            ? requests.lowerBound : state.runItems(requests, of: batch, in: bytes, copy: &itemCopy)
        guard let stop, stop < requests.upperBound else { return }
        let request = batch.requests[stop]
        var verb = ByteBuffer()
        verb.append(batch.items[Int(request.firstRange)].missingVerb)
        if !verb.isEmpty { state.queueMemcachedRequests(verb.bytes, index) }
        state.queueMemcachedRequests(bytes.from(Int(request.base)), index)
        state.clients.goOn(index)
    }

    /// Before a login, requests are translated and run one at a time. Goes on with those that are left.
    @inline(never)
    mutating func resumeMemcached(_ index: ConnectionIndex) {
        while state.clients.heldMemcachedBytes(index) > 0,
            state.clients.connections[index].queryBuffer.isEmpty,
            state.clients.connections[index].flags.isDisjoint(with: .refusing)
        {
            state.queueMemcachedRequests(RawSpan(), index)
            executeBuffered(index)
        }
    }
}
