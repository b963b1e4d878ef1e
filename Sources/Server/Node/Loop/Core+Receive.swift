import Buffers
import Commands
import Hooks
import Reactor
import Wire

extension Core where Ring: ~Copyable {
    /// Takes the turn's events: parses what was received, notes what was sent, opens and closes connections.
    mutating func receive() {
        state.base.slice.begin()
        for index in 0..<events.count {
            let event = events[index]
            if Int(event.socket.slot) < state.links.bySlot.count, takeLinkEvent(event) { continue }
            switch event.kind {
            case .received: received(event)
            case .sent: state.sent(event.socket)
            case .sentPart: state.sentPart(event.socket, byteCount: Int(event.count))
            case .accepted: accepted(event)
            case .peerClosed:
                if state.clients.isCurrent(event.socket),
                    state.clients.connections[event.socket.index].flags.contains(.resuming)
                {
                    acceptPacing.noteDeparture(at: state.base.instant)
                }
                state.peerClosed(event.socket)
            case .receiveFailed, .sendFailed:
                state.lost(event.socket, whileSending: event.kind == .sendFailed, errno: event.count)
            case .closed: state.closed(event.socket)
            case .acceptFailed: state.acceptFailed(errno: event.count)
            case .connected, .connectFailed:
                preconditionFailure("only links connect")
            case .woken: state.base.statistics.counters.wakeUps += 1
            case .fileOpened, .fileRead, .fileWritten, .fileSynced, .fileAllocated, .fileCut, .fileClosed,
                .fileRenamed, .fileRemoved:
                state.snapshotFileEvent(event)
                aofFileEvent(event)
            }
            if batch.isFull { executeBatch() }
        }
    }

    private mutating func received(_ event: Event) {
        let index = event.socket.index
        guard state.noteReceived(event.socket, bytes: Int(event.count)) else {
            ring.recycle(event.buffer)
            return
        }
        if state.clients.connections[index].flags.contains(.mayMigrate), migrate(at: event) { return }
        state.clients.connections[index].receiveCount &+= 1
        state.sampler.receivesLeft &-= 1
        if state.sampler.receivesLeft == 0 || !state.sampler.samples.isEmpty { sample(event) }
        if state.clients.connections[index].flags.contains(.memcached) {
            if !state.clients.connections[index].mustBuffer {
                state.clients.connections[index].pipeline.credit.age()
            }
            return receiveMemcached(event)
        } else if state.clients.connections[index].mustBuffer {
            bufferInput(event)
        } else {
            state.clients.connections[index].pipeline.credit.age()
            parse(event, from: 0)
        }
        if !state.clients.connections[index].queryBuffer.isEmpty { receiveLargeArguments(event.socket) }
    }

    @inline(never)
    private mutating func sample(_ event: Event) {
        let index = event.socket.index
        if !state.clients.connections[index].queryBuffer.isEmpty {
            state.sampler.noteLater(byteCount: Int(event.count), of: event.socket)
        }
        guard state.sampler.receivesLeft == 0 else { return }
        let time = ring.now()
        state.sampler.begin(
            of: &state.clients.connections[index], ring.bytes(of: event.buffer, count: Int(event.count)),
            inTurnOf: state.base.instant, at: time)
    }

    /// While a connection is in the middle of a large argument, receives the rest straight into its query buffer and runs the request.
    /// So a pipeline of large requests passes through one warm buffer, and what cannot run yet stays in the socket.
    @inline(never)
    private mutating func receiveLargeArguments(_ socket: SocketID) {
        let index = socket.index
        guard state.clients.connections[index].awaitsLargeArgument else { return }
        executeBatch()
        if state.clients.flight.isOn { state.limitQueryBuffer(index) }
        var total = 0
        while state.clients.connections[index].awaitsLargeArgument, total < BulkInput.turnBytesMax {
            let wanted = min(state.clients.connections[index].bytesToEndRequest, BulkInput.receiveBytesMax)
            let count = state.clients.receive(upTo: wanted, from: socket, &ring)
            if count < 0 { state.lost(socket, whileSending: false, errno: Int32(-count)) }
            guard count > 0, state.noteReceived(socket, bytes: count) else { return }
            state.clients.connections[index].receivedLargeArgument()
            noteSituation("mail has come while a large request was received", if: !state.base.office.isEmpty)
            // These bytes may have been sent after the turn began, by a client that knows of mail which has come since.
            // That mail may be younger than the latest look at the clock.
            state.base.followTime(to: Cycles.now())
            state.drainOlderMail()
            guard state.clients.isCurrent(socket) else { return }
            executeBuffered(index)
            if count < wanted || state.base.slice.isOver { return }
            total += count
        }
    }

    /// Bytes for a connection that is in the middle of a request, or has to wait: they join what it has buffered.
    private mutating func bufferInput(_ event: Event) {
        let index = event.socket.index
        // What it asked before, in this turn, comes first; that may also block it or send it away. Blocked, it
        // begins its query buffer anew with what was not executed: only then may these bytes follow.
        executeBatch()
        let (count, head) = (Int(event.count), state.clients.connections[index].bytesToEndRequest)
        var taken = 0
        if head < count - CoreTuning.inputWorthPooling {
            // Only the end of the request is copied. What follows is parsed in place, unless the connection has to wait.
            state.clients.bufferInput(ring.bytes(of: event.buffer, count: head), for: index)
            executeBuffered(index)
            if let unparsed = state.clients.dropQueryBuffer(
                ifEndOf: ring.bytes(of: event.buffer, count: head), for: index, state.base)
            {
                return parse(event, from: head - unparsed)
            }
            taken = head
        }
        if !state.clients.connections[index].isLeaving {
            state.clients.bufferInput(ring.bytes(of: event.buffer, count: count).from(taken), for: index)
        }
        ring.recycle(event.buffer)
        executeBuffered(index)
    }

    /// Parses a receive buffer in place. When the batch is full in the middle of it, the batch is executed and
    /// parsing goes on behind it.
    private mutating func parse(_ event: Event, from start: Int) {
        let (index, buffer, count) = (event.socket.index, event.buffer, Int(event.count))
        batch.sources.append(BatchSource(event, from: start, firstRequest: batch.requests.count))
        var base = start
        while base < count {
            let outcome = state.parse(
                index, ring.bytes(of: buffer, count: count).from(base), at: base,
                isSingle: state.clients.mustParseSingly(index), into: &batch)
            switch outcome {
            case .request(let length):
                base += length
                guard batch.isFull || state.clients.mustParseSingly(index) else { continue }
                executeBatch(parsedTo: base)
            case .inlineRequest(let length):
                executeBatch(parsedTo: base)
                if !state.clients.connections[index].mustBuffer, executeInline(index) {
                    base += length
                    // Where it blocks the connection and nothing follows, the source must not hold it any more.
                    batch.sources[batch.sources.count - 1].parsedStart = Int32(base)
                }
            case .incomplete:
                state.clients.bufferInput(ring.bytes(of: buffer, count: count).from(base), for: index)
                base = count
            case .failure(let error):
                executeBatch(parsedTo: base)
                if !state.clients.connections[index].mustBuffer { state.refuse(index, error) }
            }
            if base < count, state.clients.connections[index].mustBuffer {
                leaveUnparsed(index, buffer: buffer, from: base, count: count)
                base = count
            }
        }
        batch.finishSource()
    }

    /// The connection was blocked or sent away in the middle of a buffer: what was not parsed waits, or is dropped.
    private mutating func leaveUnparsed(
        _ index: ConnectionIndex, buffer: BufferID, from base: Int, count: Int
    ) {
        batch.leaveSource()
        guard !state.clients.connections[index].isLeaving else { return }
        state.clients.bufferInput(ring.bytes(of: buffer, count: count).from(base), for: index)
    }

    /// Executes what a connection has buffered, as far as it is complete and the connection is not blocked.
    /// The batch must be empty: buffered bytes have a batch of their own.
    mutating func executeBuffered(_ index: ConnectionIndex) {
        precondition(batch.requests.isEmpty, "buffered requests would overtake parsed ones")
        guard state.clients.connections[index].flags.isDisjoint(with: .waiting) else {
            return state.limitQueryBuffer(index)
        }
        // Taken out of the connection while its requests are executed, which may change the connection.
        var buffered = ByteBuffer()
        var base = state.clients.connections[index].queryBuffer.moveOut(to: &buffered)
        var isComplete = true
        while isComplete, base < buffered.count {
            let outcome = state.parse(
                index, buffered.bytes.from(base), at: base, isSingle: true, into: &batch)
            switch outcome {
            case .request(let length):
                base += length
                let isLarge = length >= max(HopBatch.adoptedBytesMin, buffered.count - base)
                guard batch.isFull || isLarge || state.clients.mustParseSingly(index) else { continue }
                let request = base - length..<base
                if isLarge, buffered.capacity <= min(4 * length, HopBatch.bytesMax) {
                    state.base.outbox.offered = BytesIdentity(buffered.bytes.extracting(request))
                }
                isComplete = executeBufferedBatch(index, buffered, parsedTo: &base)
                if state.base.outbox.endOffer(of: request, in: &buffered) { base = 0 }
                if isComplete, isLarge, length >= ByteBuffer.mappedMin {
                    // Before the next request, which may be the EXEC that makes another copy.
                    buffered.releasePrefix(base)
                    base = 0
                }
            case .inlineRequest(let length):
                isComplete = executeBufferedBatch(index, buffered, parsedTo: &base)
                guard isComplete else { continue }
                if executeInline(index) { base += length }
                isComplete = state.clients.connections[index].flags.isDisjoint(with: .refusing)
            case .incomplete: isComplete = false
            case .failure(let error):
                if executeBufferedBatch(index, buffered, parsedTo: &base),
                    state.clients.connections[index].flags.isDisjoint(with: .refusing)
                {
                    state.refuse(index, error)
                }
                state.clients.connections[index].parser = RequestParser()
                isComplete = false
            }
        }
        _ = executeBufferedBatch(index, buffered, parsedTo: &base)
        keepBuffered(index, buffered, from: base)
    }

    /// Executes the requests parsed from buffered bytes. Returns false, with `base` set back to the first request
    /// that was not executed, if the connection was blocked or sent away.
    private mutating func executeBufferedBatch(
        _ index: ConnectionIndex, _ buffered: borrowing ByteBuffer, parsedTo base: inout Int
    ) -> Bool {
        defer { batch.removeAll() }
        state.beginPrefetch(of: batch)
        let all = 0..<batch.requests.count
        let stop = state.run(all, of: batch, in: buffered.bytes)
        if stop ?? all.count > 0,
            state.clients.connections[index].flags.contains(anyOf: [.hasRoom, .awaitsRoom]),
            !state.clients.connections[index].flags.contains(.inTransaction)
        {
            state.clients.useRoom(index)
        }
        guard let stopped = stop else {
            if !all.isEmpty { state.clients.connections[index].ranWithoutBlocking() }
            return true
        }
        if stopped < all.upperBound { base = Int(batch.requests[stopped].base) }
        // What was parsed ahead of the stop is parsed again later.
        state.clients.connections[index].parser = RequestParser()
        return false
    }

    /// Puts back what is left of the buffered bytes.
    private mutating func keepBuffered(
        _ index: ConnectionIndex, _ buffered: consuming ByteBuffer, from base: Int
    ) {
        if state.clients.connections[index].isLeaving || base == buffered.count {
            state.clients.recycle(buffered: buffered, state.base)
        } else {
            state.clients.connections[index].queryBuffer = QueryBuffer(buffered, from: base)
        }
        state.limitQueryBuffer(index)
    }
}
