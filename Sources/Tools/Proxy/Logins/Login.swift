import ClusterAdmin
import Reactor
import Wire

struct Credentials: Hashable {
    static let defaultUser = Array("default".utf8)
    static let bytesMax = BeforeLogin.argumentBytesMax

    let user: [UInt8]
    let password: [UInt8]

    /// No early exit: the time taken must not reveal how much of a guess is right.
    func equals(_ guess: Credentials) -> Bool {
        var difference = guess.password.count ^ password.count
        for (index, byte) in guess.password.enumerated() where !password.isEmpty {
            difference |= Int(byte ^ password[index % password.count])
        }
        return difference == 0 && guess.user == user
    }
}

/// The clients of one thread that logged in with the same credentials, and their pool of connections to the nodes. They share those with
/// nobody else, so the nodes apply that user's permissions.
final class Login {
    let id: Int
    /// Nil for the clients that have given none.
    let credentials: Credentials?
    var clientCount = 0
    /// When its last client left.
    var lastUse: Instant
    /// A node accepted the credentials when they were last checked.
    var isKnown = false
    /// The router has dropped it, so no further client can get it.
    var isForgotten = false
    /// A node has refused this user a SCRIPT command that the proxy needed, so the next is first tried with the proxy's own login.
    var prefersOwnLogin = false
    /// Until then SCRIPT EXISTS is not asked, since both logins have been denied it.
    var asksForScriptsFrom = Instant.past
    var recentTotals = RecentTotals()
    /// Shared backends by endpoint index, purpose and RESP version, which saves hashing a key per request.
    var backendCache: [Backend?] = []
    /// Connections that a client has had to itself, and that the next may take.
    var spares: [Backend] = []
    /// By node ID, of those that have refused the credentials.
    private var avoidedUntil: [String: Instant] = [:]

    init(id: Int, credentials: Credentials?, at now: Instant) {
        (self.id, self.credentials, lastUse) = (id, credentials, now)
    }

    /// Whether a request that another node can serve should go there.
    func avoids(_ node: @autoclosure () -> String?, at now: Instant) -> Bool {
        !avoidedUntil.isEmpty && now < node().flatMap { avoidedUntil[$0] } ?? .past
    }

    func avoid(_ node: String, at now: Instant) {
        avoidedUntil = avoidedUntil.filter { $0.value > now }
        avoidedUntil[node] = now.advanced(byMillis: 1000)
    }

    /// A login and its backends hold each other.
    func dropBackends() { (backendCache, spares) = ([], []) }
}
