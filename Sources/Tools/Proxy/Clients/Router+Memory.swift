import Reactor
import Synchronization
import Wire

/// One thread's share of `--total-buffer-mb`, and its use at the last count.
///
/// Requests free their memory when a node answers or they time out, so the proxy waits for that by reading less. Unread
/// replies, open transactions and blocked commands may stay for ever, so their clients are disconnected. Each of the two
/// kinds may fill the share.
struct MemoryUse {
    enum Pressure {
        case none
        /// Requests fill half of the share. Clients are served one small request at a time.
        case high
        /// They fill all of it. A client is read only once a tick has found that what it has sent is small.
        case full
    }

    static let smallRequestBytesMax = 4096
    /// What a key counts for while its command is split and the replies are merged.
    static let splitKeyBytes = 64
    /// What the ring can receive in one turn, before any client is paused.
    static let burstBytes = RingConfiguration().bufferCount * RingConfiguration().bufferSize

    let share: Int
    /// A spare request keeps up to 8 KiB.
    let spareRequestsMax: Int
    fileprivate(set) var pressure = Pressure.none
    /// Parsed requests, with their copies in the backends' buffers.
    fileprivate var requestBytes = 0
    /// The part of those that was admitted as small requests under pressure.
    fileprivate var smallRequestBytes = 0
    /// Those of all clients may fill the share too. More are refused, so nobody is disconnected for them.
    var subscriptionBytes = 0
    /// An estimate of what has been added since the last count.
    var growth = 0
    /// This thread's part of `ProxyContext.clientBufferBytes`.
    fileprivate var reportedBytes = 0

    init(_ options: ProxyOptions) {
        // One client may always use its own limit.
        share = max(options.totalBytesMax / (options.cpus?.count ?? 1), options.clientBytesMax)
        spareRequestsMax = min(4096, share / 4 / 8192)
    }

    /// Under pressure, large requests are taken only below this many `requestBytes`. The rest of the share is for small ones.
    fileprivate var largeRequestsMax: Int { share / 4 }

    var isCountDue: Bool { growth > share >> 3 }

    /// Large requests can overshoot the share, so small ones always have a quarter of it.
    private var hasRoomForSmallRequest: Bool {
        requestBytes + growth <= share || smallRequestBytes + growth <= share / 4
    }

    /// Under pressure: admits the client's next request, if it may be parsed with `unparsedBytes` of its input left.
    func admitRequest(of client: Client, unparsedBytes: Int) -> Bool {
        guard client.pending.isEmpty else { return false }
        client.hasSmallRequest = unparsedBytes <= Self.smallRequestBytesMax
        return client.hasSmallRequest ? hasRoomForSmallRequest : requestBytes + growth <= largeRequestsMax
    }

    /// Under pressure: whether the client's socket is read.
    func admitsInput(of client: Client) -> Bool {
        guard !client.isStalled else { return false }
        if client.mayFinishSince != nil { return true }
        guard client.unparsedBytes <= Self.smallRequestBytesMax else { return false }
        return client.appetite == .ready
            ? hasRoomForSmallRequest : client.appetite == .small && pressure == .high
    }
}

extension Router {
    /// At every tick, and whenever the use may have grown by an eighth of the share.
    func limitMemory() {
        var (requests, small, unparsed, kept, spare) = (
            0, 0, 0, awake.restingBytes.kept, awake.restingBytes.spare
        )
        for client in awake.clients where !client.isClosed {
            if client.isStalled { client.mayFinishSince = nil }
            client.isSlowToFinish = client.mayFinishSince.map { now >= $0.advanced(byMillis: 1000) } ?? false
            kept += client.keptBytes
            spare += client.spareBytes
            guard !client.isBlocked else { continue }
            requests += client.requestBytes
            if memory.pressure == .none { client.hasSmallRequest = false }
            // With its copy in a backend's buffer.
            if client.hasSmallRequest { small += 2 * client.requestBytes }
            if !client.isSlowToFinish { unparsed += client.inputCapacity }
        }
        for backend in awake.backends where !backend.isClosed {
            requests += backend.output.count + backend.sending.count + abandonedBytes(on: backend)
            spare += backend.spareBytes
        }
        if kept > memory.share { kept = evictClients(keeping: kept) }
        if spare > memory.share / 4 {
            wakeAll()
            for client in clients.values { client.freeSpareBuffers() }
            for backend in backends.values { backend.freeSpareBuffers() }
        }
        let total = requests + unparsed + kept + memory.subscriptionBytes
        context.clientBufferBytes.add(
            total - exchange(&memory.reportedBytes, with: total), ordering: .relaxed)
        (memory.requestBytes, memory.smallRequestBytes, memory.growth) = (requests, small, 0)
        adjustFlow(waitingBytes: requests + unparsed)
    }

    /// The requests on a slow connection that no client accounts for any more.
    private func abandonedBytes(on backend: Backend) -> Int {
        guard let first = backend.requests.first, now.nanoseconds(since: first.state.started) > 50_000_000
        else { return 0 }
        return backend.requests.all.reduce(0) {
            $1.client?.isClosed == false ? $0 : $0 + $1.command.count + Client.requestOverheadBytes
        }
    }

    /// Disconnects the largest clients until the rest fit. Returns what those keep.
    private func evictClients(keeping bytes: Int) -> Int {
        var kept = bytes
        for client in clients.values.sorted(by: { $0.keptBytes > $1.keptBytes }) where kept > memory.share {
            kept -= client.keptBytes
            warn("closed client \(client.id): all clients' buffers together exceed --total-buffer-mb")
            context.evictedClients.add(1, ordering: .relaxed)
            close(client)
            client.output.clear(keeping: 0)
        }
        return kept
    }

    private func adjustFlow(waitingBytes: Int) {
        let pressure: MemoryUse.Pressure =
            waitingBytes > memory.share + MemoryUse.burstBytes
            ? .full : waitingBytes > memory.share / 2 ? .high : .none
        guard exchange(&memory.pressure, with: pressure) != .none || pressure != .none else { return }
        if pressure != .none {
            warn("reading less from clients: waiting requests fill half of --total-buffer-mb")
            letRequestsFinish()
        }
        for client in clients.values { resumeLater(client) }
    }

    /// Requests that have arrived in part free nothing until the rest is read. So the oldest clients may finish theirs, as far as
    /// there is room. One that takes over a second no longer holds up the others.
    private func letRequestsFinish() {
        // A request and its copy.
        var room = (memory.largeRequestsMax - memory.requestBytes) / 2
        var waiting: [Client] = []
        for client in clients.values where !client.isStalled && client.unparsedBytes > 0 {
            if client.mayFinishSince != nil {
                if !client.isSlowToFinish { room -= client.expectedBytes }
            } else {
                waiting.append(client)
            }
        }
        for client in waiting.sorted(by: { $0.id < $1.id }) where room > 0 {
            client.mayFinishSince = now
            room -= client.expectedBytes
        }
    }
}

extension Connection {
    /// What its empty buffers keep for their next use.
    var spareBytes: Int {
        (input.isEmpty ? input.capacity : 0) + (output.isEmpty ? output.capacity : 0)
            + (sending.isEmpty ? sending.capacity : 0)
    }

    fileprivate func freeSpareBuffers() {
        if input.isEmpty { input.clear(keeping: 0) }
        if output.isEmpty { output.clear(keeping: 0) }
        if sending.isEmpty { sending.clear(keeping: 0) }
    }
}

extension Client {
    var unparsedBytes: Int { input.count - parsedBytes + (memcached?.session.pendingBytes ?? 0) }

    fileprivate var inputBytes: Int { input.count + (memcached?.session.pendingBytes ?? 0) }

    /// With the room to grow, which a heap in use has mostly touched already.
    fileprivate var inputCapacity: Int { inputBytes + (input.isEmpty ? 0 : input.capacity - input.count) }

    /// The size of its unfinished request, as far as that is known. Memcached clients seldom store more than 1 MiB.
    fileprivate var expectedBytes: Int {
        memcached == nil
            ? unparsedBytes + parser.missingBytes(after: unparsedBytes) : max(unparsedBytes, 1 << 20)
    }

    fileprivate var requestBytes: Int { pendingBytes + pending.count * Self.requestOverheadBytes }

    /// Its requests may wait for any length of time: for its reader, or behind one that blocks.
    fileprivate var isBlocked: Bool {
        if awaitsReader { return true }
        guard let first = pending.first else { return false }
        guard let details = first.detailsIfAny else { return first.state.mayBlock }
        return first.state.mayBlock || details.poll != nil || details.parts.first?.state.mayBlock == true
    }

    /// For CLIENT LIST.
    var totalBytes: Int {
        unreadBytes + requestBytes + inputCapacity + spareBytes + (transaction?.commands.count ?? 0)
            + subscriptionBytes
    }

    /// What only the client itself can free.
    var keptBytes: Int {
        unreadBytes + (transaction?.commands.count ?? 0)
            + (isBlocked ? requestBytes + inputBytes : isSlowToFinish ? inputBytes : 0)
    }
}
