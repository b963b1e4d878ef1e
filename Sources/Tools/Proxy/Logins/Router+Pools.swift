import Reactor

// A user's connections outlive its clients, since an application may connect for each page view. One that a client needs to itself, to
// block, watch or subscribe, goes back to the pool when the client has left or has stopped using it.
extension Router {
    /// Then a connection that no client can use is closed.
    static let poolIdleNanos: UInt64 = 10_000_000_000
    /// Then an unused connection leaves its client.
    private static let ownIdleNanos: UInt64 = 1_000_000_000
    /// For one login. More are closed.
    static let sparesMax = 64
    /// For one thread. Beyond it, the logins that have been without a client for longest are dropped, with their connections.
    static let unusedLoginsMax = 256

    func login(with credentials: Credentials?) -> Login {
        if let known = logins[credentials] { return known }
        serialNumber += 1
        let login = Login(id: serialNumber, credentials: credentials, at: now)
        logins[credentials] = login
        return login
    }

    /// A client has left a login.
    func leave(_ login: Login) { (login.clientCount, login.lastUse) = (login.clientCount - 1, now) }

    /// A spare connection that can serve as `key`.
    func takeSpare(for key: Backend.Key, of login: Login) -> Backend? {
        let index = login.spares.lastIndex {
            ($0.key.purpose, $0.key.version, $0.endpoint) == (key.purpose, key.version, key.endpoint)
        }
        guard let index else { return nil }
        let spare = login.spares.remove(at: index)
        (backends[spare.key], spare.key, spare.lastProgress) = (nil, key, now)
        return spare
    }

    /// Takes a connection from its client. It is closed unless another client can use it.
    func giveBack(_ backend: Backend) {
        let login = backend.login
        guard let owner = backend.owner, isClean(backend, of: owner), !backend.wasRefused, !login.isForgotten,
            login.spares.count < Self.sparesMax
        else { return close(backend, because: "its client no longer needs it") }
        owner.ownBackends.removeAll { $0 === backend }
        serialNumber += 1
        backends[backend.key] = nil
        (backend.key.clientID, backend.key.lane, backend.owner) = (nil, serialNumber, nil)
        (backends[backend.key], backend.lastProgress) = (backend, now)
        login.spares.append(backend)
    }

    /// Whether the node keeps nothing for it that the next client would notice. A first WATCH ends earlier ones.
    private func isClean(_ backend: Backend, of owner: Client) -> Bool {
        guard backend.isReady, backend.requests.isEmpty, backend.sendingSide == .open else { return false }
        return backend.key.purpose == .subscriber
            ? owner.subscriptions.isEmpty && owner.subscriptionMove == nil : backend.key.purpose.isPooled
    }

    /// Every tick. While files are short, no connection is kept only to save making it again.
    func reviewPools() {
        let unused = logins.values.filter { $0.clientCount == 0 && $0 !== ownLogin }
        if unused.count > Self.unusedLoginsMax {
            unused.sorted { $0.lastUse > $1.lastUse }.dropFirst(Self.unusedLoginsMax).forEach(forget)
        }
        let isShort = !hasFileForClient
        for backend in isShort ? Array(backends.values) : awake.backends
        where backend.requests.isEmpty && !backend.isClosed {
            let (idle, login) = (now.nanoseconds(since: backend.lastProgress), backend.login)
            if let owner = backend.owner {
                // A pending request may be about to use it.
                guard isShort || idle > Self.ownIdleNanos, owner.pending.isEmpty, isClean(backend, of: owner),
                    owner.watch?.backend !== backend
                else { continue }
                giveBack(backend)
            } else if backend.key.purpose.isPooled || backend.key.purpose == .logins
                || login.clientCount == 0 && login !== ownLogin,
                isShort || login.isForgotten || idle > Self.poolIdleNanos
            {
                close(backend, because: "it is idle")
            }
        }
    }

    /// No node accepts these credentials any more. Clients that have them go on over the open connections, as on a node.
    func distrust(_ credentials: Credentials) {
        guard let login = logins[credentials] else { return }
        login.isKnown = false
        if login.clientCount == 0, login !== ownLogin { forget(login) }
    }

    private func forget(_ login: Login) {
        login.isForgotten = true
        login.dropBackends()
        logins[login.credentials] = nil
    }
}
