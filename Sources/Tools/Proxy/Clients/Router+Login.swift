import Commands
import Synchronization
import Reactor
import Wire

struct Credentials: Hashable {
    static let defaultUser = Array("default".utf8)
    static let bytesMax = 16384

    let user: [UInt8]
    let password: [UInt8]
}

/// The clients of one thread that logged in with the same credentials. They share connections to the nodes with each
/// other and with nobody else, so the nodes apply that user's permissions.
final class Login {
    let id: Int
    let credentials: Credentials
    var clientCount = 0
    /// A node has refused this user a SCRIPT command that the proxy needed, so the next is first tried with the proxy's own login.
    var prefersOwnLogin = false
    /// Until then SCRIPT EXISTS is not asked, since both logins have been denied it.
    var asksForScriptsFrom = Instant.past
    var recentTotals = RecentTotals()
    /// As `Router.backendCache`.
    var backendCache: [Backend?] = []

    init(id: Int, credentials: Credentials) {
        self.id = id
        self.credentials = credentials
    }
}

/// A node's answer to the question that was asked before a client's next command.
enum Verdict {
    case allowed
    /// A Memcached login has failed, but none is needed: the client goes on as one that has not logged in.
    case guest
    case refused(String)
}

// The proxy keeps no users. It asks a node about a login, and about the commands that it would otherwise answer unchecked.
extension Router {
    static let wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."

    /// The credentials of the connections of clients without a `Login`.
    var ownCredentials: Credentials? {
        context.password.withLock { $0 }.map {
            Credentials(user: Array((options.user ?? "default").utf8), password: Array($0.utf8))
        }
    }

    /// Whether the command must wait for a node's verdict, which is asked for once the client's earlier commands are done.
    func awaitsVerdict(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard client.verdict == nil, client.transaction == nil else { return false }
        let login = Self.credentials(in: arguments, spec.id)
        // Without +multi, a node would run the commands of a transaction one by one.
        let isChecked = client.login != nil && [.multi, .info].contains(spec.id)
        let question = Self.harmlessForm(of: arguments, spec)
        guard isChecked || login != nil || question != nil else { return false }
        // Those may be sent again, and must then go as the same user.
        guard client.pending.isEmpty else { return true }
        if let login, isAcceptedLocally(login) != nil { return false }
        let request = makeRequest(for: client)
        request.state.kind = login == nil ? .permission : .login
        (request.state.isRepeatable, request.state.destination) = (true, .anyPrimary)
        if let login {
            // AUTH without a name fails if the default user has no password, so that a guess does not pass as a login.
            let name = login.user == Credentials.defaultUser ? [] : [login.user]
            request.command.append(words: [Array("AUTH".utf8)] + name + [login.password])
        } else if let question {
            request.command.append(texts: question)
        } else if spec.id == .multi {
            request.command.append(texts: ["MULTI"])
            request.command.append(texts: ["EXEC"])
            request.state.leadingReplies = 1
        } else {
            request.command.append(texts: ["INFO", "server"])
        }
        client.enqueue(request, .everything, bytes: request.command.count)
        dispatch(request)
        return true
    }

    /// For a command that the proxy runs itself: a call that needs the same permission and changes nothing.
    private static func harmlessForm(of arguments: Arguments, _ spec: CommandSpec) -> [String]? {
        switch spec.subcommand {
        case .clientTracking where !arguments[2].spells("off"): ["CLIENT", "TRACKING", "OFF"]
        case .clientList: ["CLIENT", "LIST", "ID", "1"]
        default: spec.id == .role ? ["ROLE"] : nil
        }
    }

    /// Keeps a node's reply to the question of `awaitsVerdict`.
    func takeVerdict(_ reply: RawSpan, for client: Client) {
        guard !reply.isEmpty else {
            return client.verdict = .refused("ERR the proxy got no reply from a node")
        }
        guard reply.byte(at: 0) == UInt8(ascii: "-") else { return client.verdict = .allowed }
        let error = reply.extracting(1..<(reply.byteCount - 2)).text
        let isWrongLogin = error.hasPrefix("ERR AUTH") || error.hasPrefix("WRONGPASS")
        if isWrongLogin, client.memcached != nil, options.password == nil { return client.verdict = .guest }
        client.verdict = .refused(error.hasPrefix("ERR AUTH") ? Self.wrongPassword : error)
    }

    /// Those of AUTH, or of HELLO's last AUTH option.
    static func credentials(in arguments: Arguments, _ command: CommandID) -> Credentials? {
        if command == .auth, arguments.count <= 3 {
            let user = arguments.count == 3 ? arguments[1].copied() : Credentials.defaultUser
            return Credentials(user: user, password: arguments[arguments.count - 1].copied())
        }
        guard command == .hello else { return nil }
        var (index, found) = (2, Credentials?.none)
        while index + 2 < arguments.count {
            let isLogin = arguments[index].spells("auth")
            if isLogin {
                found = Credentials(
                    user: arguments[index + 1].copied(), password: arguments[index + 2].copied())
            }
            index += isLogin ? 3 : 2
        }
        return found
    }

    /// Nil if only a node can tell.
    private func isAcceptedLocally(_ login: Credentials) -> Bool? {
        guard login.user.count + login.password.count <= 2 * Credentials.bytesMax else { return false }
        guard login.user == Credentials.defaultUser, options.user == nil else { return nil }
        guard let password = ownCredentials?.password else { return true }
        // No early exit: the time taken must not reveal how much of a guess is right.
        let given = login.password
        var difference = given.count ^ password.count
        for index in given.indices { difference |= Int(given[index] ^ password[index % password.count]) }
        return difference == 0 ? true : nil
    }

    /// Logs the client in. Returns false if the credentials were not accepted.
    /// - Parameter isVerified: a node has accepted them.
    func logIn(_ client: Client, _ credentials: Credentials, isVerified: Bool) -> Bool {
        guard isVerified || isAcceptedLocally(credentials) == true else { return false }
        client.isAuthenticated = true
        guard isVerified, case .allowed = client.verdict else {
            setLogin(nil, of: client)
            return true
        }
        if logins[credentials] == nil {
            loginCount += 1
            logins[credentials] = Login(id: loginCount, credentials: credentials)
        }
        setLogin(logins[credentials], of: client)
        return true
    }

    func setLogin(_ login: Login?, of client: Client) {
        guard login !== client.login, !client.isClosed else { return }
        client.login?.clientCount -= 1
        login?.clientCount += 1
        client.login = login
        // The watching connection would run EXEC as the previous user.
        client.watch?.isBroken = true
        closeTrackingBackends(of: client)
        updateRecord(of: client)
    }

    /// Closes the connections of logins that no client uses any more.
    func forgetUnusedLogins() {
        guard loginCount > 0 else { return }
        for backend in backends.values where backend.login?.clientCount == 0 {
            if backend.requests.isEmpty, backend.owner == nil {
                close(backend, because: "its users have left")
            }
        }
        for login in logins.values where login.clientCount == 0 {
            login.backendCache = []
            logins[login.credentials] = nil
        }
    }
}
