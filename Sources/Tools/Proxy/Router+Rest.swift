import Reactor

/// The connections that a tick has to look at. Lives on one thread.
///
/// Most connections of a proxy are silent most of the time. One that has nothing under way rests: ticks pass over it until its next event.
/// If it has deadlines of its own, which are seconds apart, it is also woken once a second.
struct AwakeConnections {
    /// Closed ones stay until the end of the next tick.
    fileprivate(set) var clients: [Client] = []
    fileprivate(set) var backends: [Backend] = []
    /// What the resting ones count in `limitMemory`.
    fileprivate(set) var restingBytes = (kept: 0, spare: 0)
    /// By tick, for one second: those to wake then.
    fileprivate var alarms = [[Connection]](repeating: [], count: Int(1000 / Router.tickMillis))
    fileprivate var tick = 0
}

extension Router {
    /// Before anything happens to a connection.
    @inline(__always)
    func wake(_ connection: Connection) { if connection.restingBytes != nil { endRest(of: connection) } }

    @inline(never)
    private func endRest(of connection: Connection) {
        guard let bytes = connection.restingBytes.take() else { return }
        awake.restingBytes.kept -= bytes.kept
        awake.restingBytes.spare -= bytes.spare
        connection.wake(in: self)
    }

    func wakeAll() {
        for client in clients.values { wake(client) }
        for backend in backends.values { wake(backend) }
    }

    /// At the start of a tick.
    func wakeThoseDue() {
        awake.tick = (awake.tick + 1) % awake.alarms.count
        for connection in exchange(&awake.alarms[awake.tick], with: []) {
            connection.hasAlarm = false
            wake(connection)
        }
        // It is the client's review that looks after them.
        for backend in awake.backends where backend.servesTracking { backend.owner.map(wake) }
    }

    /// At the end of a tick.
    func letIdleRest() {
        // While memory is short, a tick decides for each client whether it is read.
        let isCalm = memory.pressure == .none
        awake.clients = awake.clients.filter { client in
            guard !client.isClosed else { return false }
            guard isCalm, client.isIdle else { return true }
            rest(client, keeping: client.keptBytes, hasDeadlines: client.tracking != nil)
            return false
        }
        awake.backends = awake.backends.filter { backend in
            guard !backend.isClosed else { return false }
            guard backend.isIdle else { return true }
            rest(backend, keeping: 0, hasDeadlines: true)
            return false
        }
    }

    private func rest(_ connection: Connection, keeping kept: Int, hasDeadlines: Bool) {
        connection.restingBytes = (kept, connection.spareBytes)
        awake.restingBytes.kept += kept
        awake.restingBytes.spare += connection.spareBytes
        guard hasDeadlines, !connection.hasAlarm else { return }
        connection.hasAlarm = true
        awake.alarms[awake.tick].append(connection)
    }

    func noteAwake(_ client: Client) { awake.clients.append(client) }

    func noteAwake(_ backend: Backend) {
        awake.backends.append(backend)
        // The time for which a command blocks does not count toward `--timeout`.
        if let request = backend.requests.first, request.state.isBlocked { request.state.started = now }
    }
}

extension Connection {
    fileprivate var isQuiet: Bool { isReceiving && !isScheduled && input.isEmpty && output.isEmpty }
}

extension Client {
    /// Only an event can change anything about it.
    fileprivate var isIdle: Bool {
        isQuiet && sending.isEmpty && (pending.isEmpty || isWaitingOnNode) && !isLeaving && unparsedBytes == 0
            && mayFinishSince == nil && subscriptionMove == nil
    }
}

extension Backend {
    fileprivate var isIdle: Bool {
        isQuiet && sending.isEmpty && isReady && requests.first?.state.isBlocked != false
            && owner?.isLeaving != true
    }
}
