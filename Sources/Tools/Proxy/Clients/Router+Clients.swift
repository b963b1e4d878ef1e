import Memcached
import Synchronization
import Wire

// Accepting, reading and closing clients.
extension Router {
    private static let protectedMode = """
        DENIED The cluster is in protected mode, so the proxy accepts only loopback clients. Set a password on the \
        nodes and the proxy, or set 'protected-mode no' on every node.
        """

    func accept(isMemcached: Bool, isLocal: Bool, addresses: (peer: String, local: String)) -> Client {
        let id = context.connectionsReceived.add(1, ordering: .relaxed).newValue
        let client = Client(
            id: id, isMemcached: isMemcached, addresses: addresses, login: login(with: nil), options: options,
            at: now)
        clients[id] = client
        updateRecord(of: client)
        schedule(client)
        let isOverLimit = context.clientCount.add(1, ordering: .relaxed).newValue > options.clientsMax
        let lacksRoom = (isOverLimit || !hasFileForClient) && !dropOldestDeparted()
        if lacksRoom, isOverLimit {
            dismiss(client) { $0.error("ERR max number of clients reached") }
        } else if lacksRoom {
            warn("refused a client: the limit of open files is nearly reached")
            dismiss(client) {
                $0.error("ERR max number of clients reached: the proxy is short of open files")
            }
        } else if !isLocal, options.password == nil, !context.isUnprotected.load(ordering: .relaxed) {
            dismiss(client) { $0.error(Self.protectedMode) }
        } else if memory.pressure != .none {
            client.wantsInput = false
        }
        return client
    }

    /// Closes the connection after the pending replies and this one.
    func dismiss(_ client: Client, _ lastReply: (inout ReplyWriter) -> Void) {
        answer(client, lastReply)
        client.isQuitting = true
        updateFlow(of: client)
    }

    func close(_ client: Client) {
        guard !client.isClosed else { return }
        (client.isClosed, client.isQuitting) = (true, true)
        clients[client.id] = nil
        context.directory.withLock { $0[client.id] = nil }
        context.clientCount.subtract(1, ordering: .relaxed)
        (client.pending, client.transaction, client.publishing) = (RequestQueue(), nil, Publishing())
        client.postponed = []
        for inquiry in [client.inquiry.take(), client.confirmation.take()] { inquiries.cancel(inquiry) }
        leave(client.login)
        releaseBackends(of: client)
        schedule(client)
    }

    func releaseBackends(of client: Client) {
        if client.subscriptions.isEmpty, client.tracking == nil { client.ownBackends.forEach(giveBack) }
        (client.subscriptions, client.watch) = ([:], nil)
        (client.patternSubscriptionCount, client.shardSubscriptionCount) = (0, 0)
        memory.subscriptionBytes -= client.subscriptionBytes
        (client.tracking, client.subscriptionMove, client.subscriptionBytes) = (nil, nil, 0)
        for backend in client.ownBackends { close(backend, because: "the client has left") }
    }

    func receive(_ bytes: RawSpan, from client: Client) {
        guard !client.isQuitting, !client.hasEndedInput else { return }
        (client.lastInput, client.isRecorded) = (now, false)
        if client.memcached != nil {
            translate(bytes, of: client)
        } else if client.input.isEmpty {
            let used = parse(bytes, of: client)
            if used < bytes.byteCount { client.input.append(bytes.from(used)) }
            return updateFlow(of: client)
        } else {
            client.input.append(bytes)
        }
        if !client.isStalled {
            parseInput(of: client)
        } else if client.isWaitingOnNode, client.input.count - client.parsedBytes > options.clientBytesMax {
            warn(
                "closed client \(client.id): its requests behind a blocked command exceed --client-buffer-mb")
            return close(client)
        } else if client.awaitsReader {
            resumeLater(client)
        }
        updateFlow(of: client)
    }

    /// Nothing more is read from the client. It is closed once its requests are answered.
    func endInput(of client: Client) {
        client.hasEndedInput = true
        client.ownBackends.forEach(wake)
        client.ownBackends.forEach(passOnDeparture)
        resumeLater(client)
    }

    /// While the proxy stops: ends the input of the clients that have sent nothing for a second, or of all.
    func endIdleClients(all: Bool) {
        for client in clients.values
        where !client.hasEndedInput && (all || now >= client.lastInput.advanced(byMillis: 1000)) {
            endInput(of: client)
        }
    }

    /// Has `resumeClients` look at the client at the end of the turn.
    @inline(__always)
    func resumeLater(_ client: Client) {
        guard !client.isResumable else { return }
        wake(client)
        client.isResumable = true
        resumable.append(client)
    }

    /// Continues with the deferred and unparsed requests of the clients that got replies in this turn.
    func resumeClients() {
        while let client = resumable.popLast() {
            client.isResumable = false
            if awaitsReset(client) { continue }
            client.awaitsReader = false
            if client.deferredCount > 0, !client.isClosed { releaseDeferred(of: client) }
            if !client.postponed.isEmpty { resumePostponed(of: client) }
            if client.isStalled { parseInput(of: client) }
            updateFlow(of: client)
            if memory.isCountDue { limitMemory() }
        }
    }

    /// Applies backpressure, and closes a client that is finished. In the middle of `parse` a client with requests left can
    /// look finished, so whatever a command may call uses `resumeLater` instead.
    func updateFlow(of client: Client) {
        if client.isQuitting || client.hasEndedInput {
            guard client.pending.isEmpty, client.readWaits == nil, client.isQuitting || !client.isStalled
            else { return }
            client.closesWhenSent = true
            return schedule(client)
        }
        let hasRoom =
            memory.pressure == .none
            ? !client.isStalled || client.unparsedBytes < Client.backlogBytesMax
            : memory.admitsInput(of: client)
        // A hang-up arrives behind all that the client has sent. Until it is seen, a blocked command could pop for nobody.
        let wantsInput = hasRoom || client.isWaitingOnNode || client.awaitsReader
        guard wantsInput != client.wantsInput else { return }
        client.wantsInput = wantsInput
        schedule(client)
    }

    private func translate(_ bytes: RawSpan, of client: Client) {
        guard let memcached = client.memcached else { return }
        let login = MemcachedSession.Login(
            isDone: client.isAuthenticated, hasCommandsLeft: client.input.count > client.parsedBytes)
        memcached.session.namesLaterKeys = knownPrefixes.mayBeOn(at: now)
        memcached.session.translateRequests(
            bytes, valueBytesMax: options.clientBytesMax - 4096, login: login, into: &client.input)
    }

    private func parseInput(of client: Client) {
        parseBuffered(of: client)
        // Before a login, Memcached's requests are translated and run one at a time.
        while let memcached = client.memcached, memcached.session.holdsRequests, client.input.isEmpty,
            !client.isQuitting
        {
            translate(RawSpan(), of: client)
            parseBuffered(of: client)
        }
    }

    private func parseBuffered(of client: Client) {
        var input = ByteBuffer()
        swap(&input, &client.input)
        let used = parse(input.bytes.from(client.parsedBytes), of: client)
        client.parsedBytes += used
        if client.parsedBytes * 2 >= input.count {
            input.removePrefix(exchange(&client.parsedBytes, with: 0))
        }
        if input.isEmpty {
            input.clear()
        } else if used > 0, input.capacity > 4 * max(input.count, Client.backlogBytesMax) {
            // The start of the next request must not keep the memory of a large one.
            var rest = ByteBuffer()
            rest.append(contentsOf: input)
            swap(&input, &rest)
        }
        swap(&input, &client.input)
    }

    /// Routes whole requests until one must wait. Returns the number of bytes used.
    private func parse(_ bytes: RawSpan, of client: Client) -> Int {
        var ranges = exchange(&argumentRanges, with: [])
        defer { if ranges.capacity <= 4096 { argumentRanges = ranges } }
        var used = 0
        let countBefore = commandCount
        defer {
            // Each request is copied, and again into its backend's buffer.
            memory.growth += 2 * used + (commandCount - countBefore) * Client.requestOverheadBytes
            if used > 0 {
                client.mayFinishSince = nil
                client.appetite = bytes.byteCount <= MemoryUse.smallRequestBytesMax ? .small : .unknown
            }
        }
        client.isStalled = false
        while used < bytes.byteCount, !client.isQuitting {
            if client.isPipelineFull || isAheadOfReader(client, unparsedBytes: bytes.byteCount - used)
                || memory.pressure != .none
                    && !memory.admitRequest(of: client, unparsedBytes: bytes.byteCount - used)
            {
                client.isStalled = true
                break
            }
            let limits = RequestParser.Limits(
                maxBulkLength: options.clientBytesMax, maxRequestLength: options.clientBytesMax,
                isAuthenticated: client.isAuthenticated)
            let rest = bytes.from(used)
            ranges.removeAll(keepingCapacity: true)
            switch client.parser.next(rest, limits: limits, appendingTo: &ranges) {
            case .incomplete: return used
            case .failure(let error): dismiss(client) { $0.error(error) }
            case .request(let length):
                guard handle(rest, ranges, of: client) else { return used }
                used += length
            case .inlineRequest(let length):
                let form = client.parser.inlineForm.array
                guard handle(form.span.raw, ranges, of: client) else { return used }
                used += length
            }
        }
        return used
    }

    private func handle(_ bytes: RawSpan, _ ranges: [ArgumentRange], of client: Client) -> Bool {
        guard !ranges.isEmpty else { return true }
        let arguments = Arguments(bytes: bytes, ranges: ranges.span)
        // A web page can make a browser send commands to a loopback port in the body of an HTTP request.
        let name = arguments[0]
        if name.spells("post") || name.spells("host:") {
            close(client)
            return true
        }
        let mode = client.replyMode
        client.dropsReply = mode != .on
        let isRouted = route(arguments, of: client)
        client.dropsReply = false
        if isRouted, mode == .skipsNext, client.replyMode == mode, !Self.isReplySkip(arguments) {
            client.replyMode = .on
        }
        if isRouted, let tracking = client.tracking, client.transaction == nil, !name.spells("client") {
            tracking.hasCachingChoice = false
        }
        if isRouted { commandCount += 1 } else { client.isStalled = true }
        return isRouted
    }
}
