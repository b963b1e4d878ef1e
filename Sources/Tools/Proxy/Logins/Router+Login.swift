import Commands
import Reactor
import Synchronization
import Wire

/// The answer to the question that was asked before a client's next command.
enum Verdict {
    case allowed
    /// A Memcached login names a user that does not exist, and none is needed. The client goes on without a login, as on a node.
    case guest
    case refused(String)
    /// The commands behind it rely on this one, and would run as another user or outside their transaction. The connection ends.
    case fatal(String)
}

// The proxy keeps no users. It asks the nodes about a login, and about the commands that it would otherwise answer unchecked. A client's
// requests go with the credentials that it gave, and it is closed when no node accepts those any more.
extension Router {
    static let wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."

    /// Takes the proxy's password as it is now. Its clients keep the one that they gave.
    func adoptOwnLogin() {
        let credentials = context.login.password.map {
            Credentials(user: Array((options.user ?? "default").utf8), password: Array($0.utf8))
        }
        guard credentials != ownLogin.credentials else { return }
        ownLogin = login(with: credentials)
        hotCopies?.refusals = Refusals()
        // The copies of hot keys are for the clients of `ownLogin` alone.
        for backend in backends.values where backend.key.purpose == .hotKeys {
            close(backend, because: "the password has changed")
        }
    }

    /// Whether the command must wait for a verdict, which is asked for once the client's earlier commands are done.
    func awaitsVerdict(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        guard client.verdict == nil, client.transaction == nil else { return false }
        guard client.inquiry == nil else { return true }
        let login = Self.credentials(in: arguments, spec.id)
        let question = harmlessForm(of: arguments, spec, by: client)
        guard login != nil || question != nil else { return false }
        // Those may be sent again, and must then go as the same user.
        guard client.pending.isEmpty else { return true }
        if let login {
            verify(login, isNamed: spec.id != .auth || arguments.count == 3, for: client)
        } else if let question {
            let isMulti = spec.id == .multi
            inquire(.permission, question, for: client) { Self.verdict(onPermission: $0, isMulti: isMulti) }
        }
        return true
    }

    /// For a command that the proxy runs itself: a call that needs the same permission and changes nothing.
    private func harmlessForm(of arguments: Arguments, _ spec: CommandSpec, by client: Client) -> Inquiry
        .Question?
    {
        let mayBeRestricted = client.login !== ownLogin || options.user != nil
        return switch spec.subcommand {
        case .clientTracking where !arguments[2].spells("off"): .permission([["CLIENT", "TRACKING", "OFF"]])
        case .clientList: .permission([["CLIENT", "LIST", "ID", "1"]])
        case .clientKill: .permission([["CLIENT", "KILL", "ID", "\(Int64.max)"]])
        case .slowlogGet: .permission([["SLOWLOG", "GET", "0"]])
        case .slowlogHelp: .permission([["SLOWLOG", "HELP"]])
        case .slowlogLen: .permission([["SLOWLOG", "LEN"]])
        // The malformed GET aborts the transaction.
        case .slowlogReset: .permission([["MULTI"], ["SLOWLOG", "RESET"], ["GET"], ["EXEC"]], counting: 1)
        case _ where spec.id == .role: .permission([["ROLE"]])
        // Without +multi, a node would run the commands of a transaction one by one.
        case _ where spec.id == .multi && mayBeRestricted: .permission([["MULTI"], ["EXEC"]])
        case _ where spec.id == .info && mayBeRestricted: .permission([["INFO", "server"]])
        default: nil
        }
    }

    private static func verdict(onPermission step: LoginCheck.Step, isMulti: Bool) -> Verdict {
        switch step {
        case .answered(let reply): return errorText(of: reply.span.raw).map { .refused($0) } ?? .allowed
        case .refused(let reply):
            let error = errorText(of: reply.span.raw) ?? ""
            return isMulti || error.firstRange(of: "WRONGPASS") != nil ? .fatal(error) : .refused(error)
        default:
            let error = "CLUSTERDOWN the proxy gave up: no node has checked the user's permissions"
            return isMulti ? .fatal(error) : .refused(error)
        }
    }

    private func verify(_ login: Credentials, isNamed: Bool, for client: Client) {
        guard login.user.count <= Credentials.bytesMax, login.password.count <= Credentials.bytesMax else {
            client.verdict = .refused(Self.wrongPassword)
            return resumeLater(client)
        }
        let isOwn = ownLogin.credentials?.equals(login) == true
        // A proxy with a password may stand before nodes without one. AUTH without a name fails there, so that a guess does not pass.
        let namesUser = options.password == nil ? isNamed : isOwn || login.user != Credentials.defaultUser
        let words = [Array("AUTH".utf8)] + (namesUser ? [login.user] : []) + [login.password]
        let needsNone = options.password == nil && isNamed && login.user == Credentials.defaultUser
        let subject: LoginCheck.Subject =
            isOwn || needsNone
            ? .ownPassword : logins[login]?.isKnown == true ? .knownPassword : .otherPassword
        inquire(subject, .password(words, login), for: client) { [self] step in
            switch step {
            case .admit, .answered: return .allowed
            case .refused(let reply):
                distrust(login)
                return verdict(
                    onLogin: login, refusedWith: Self.errorText(of: reply.span.raw) ?? "", of: client)
            default: return .fatal("CLUSTERDOWN the proxy gave up: no node has checked the login")
            }
        }
    }

    /// Nil if it takes another inquiry, which has begun.
    private func verdict(onLogin login: Credentials, refusedWith error: String, of client: Client) -> Verdict?
    {
        guard options.password == nil else {
            return .refused(error.hasPrefix("ERR AUTH") ? Self.wrongPassword : error)
        }
        guard client.memcached != nil, error.hasPrefix("WRONGPASS"), client.confirmation == nil else {
            return .refused(error)
        }
        inquire(.permission, .permission([["ACL", "USERS"]], usesOwnLogin: true), for: client) { step in
            guard case .answered(let reply) = step, reply.first == ReplyKind.array.rawValue,
                !ReplyMerge.elements(reply).contains(where: { ReplyMerge.value($0) == .bulk(login.user) })
            else { return .refused(Self.wrongPassword) }
            return .guest
        }
        return nil
    }

    private func inquire(
        _ subject: LoginCheck.Subject, _ question: Inquiry.Question, for client: Client,
        judge: @escaping (LoginCheck.Step) -> Verdict?
    ) {
        let inquiry = Inquiry(LoginCheck(subject, loginLimits, at: now), question, for: client) {
            [self] inquiry, step in
            guard let verdict = judge(step) else { return }
            if client.confirmation === inquiry {
                client.confirmation = nil
                guard case .allowed = verdict else { return closeRefused(client) }
            } else {
                if step != .admit { client.inquiry = nil }
                client.verdict = verdict
                resumeLater(client)
            }
        }
        client.inquiry = inquiry
        begin(inquiry)
    }

    /// The command that the verdict was for has been handled.
    func dropVerdict(of client: Client) {
        client.verdict = nil
        if client.inquiry != nil { inquiries.cancel(client.inquiry.take()) }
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

    /// Logs the client in with credentials that have passed `awaitsVerdict`.
    func logIn(_ client: Client, _ credentials: Credentials) {
        client.isAuthenticated = true
        if case .allowed = client.verdict {
            setLogin(login(with: credentials), of: client)
        } else {
            setLogin(login(with: nil), of: client)
        }
        client.confirmation = client.inquiry.take()
    }

    func setLogin(_ login: Login, of client: Client) {
        inquiries.cancel(client.confirmation.take())
        guard login !== client.login, !client.isClosed else { return }
        leave(client.login)
        login.clientCount += 1
        client.login = login
        // The watching connection would run EXEC as the previous user.
        client.watch?.isBroken = true
        closeTrackingBackends(of: client)
        updateRecord(of: client)
    }

    /// A node has refused the credentials of a new connection. Requests that another node can serve go there. The rest fail, once it is
    /// known whether the node only lacks the user. If no node accepts it, their clients are closed, so that their pools log in anew.
    func takeRefusedLogin(on backend: Backend, _ reply: [UInt8]) {
        let (login, owner) = (backend.login, backend.owner)
        let problem = "\(backend.endpoint): \(Self.errorText(of: reply.span.raw) ?? "")"
        let requests = exchange(&backend.requests, with: RequestQueue()).all
        warn(problem)
        if let node = backend.nodeID { login.avoid(node, at: now) }
        close(backend, because: problem)
        var stuck: [Request] = []
        for request in requests {
            if request.detailsIfAny?.takesReply != nil {
                fail(request, Self.refusedPrefix + problem)
            } else if hasAnotherNode(request) {
                hold(request, problem)
            } else {
                stuck.append(request)
            }
        }
        let users = stuck.compactMap(\.client) + [owner].compactMap { $0 }
        guard let asker = users.first, let credentials = login.credentials else { return }
        var check = LoginCheck(.permission, loginLimits, at: now)
        check.note(.refusal(reply), from: backend.nodeID ?? "", at: now)
        let words = [Array("AUTH".utf8), credentials.user, credentials.password]
        let inquiry = Inquiry(check, .password(words, credentials), for: asker) { [self] _, step in
            if case .refused = step {
                for client in users where client.login === login { closeRefused(client) }
                distrust(credentials)
            }
            for request in stuck {
                let isOptional = [.omit, .omitBesideOthers].contains(request.state.fallback)
                if isOptional {
                    complete(request) { _ in }
                } else {
                    fail(request, Self.refusedPrefix + problem)
                }
            }
        }
        begin(inquiry)
    }

    private func hasAnotherNode(_ request: Request) -> Bool {
        request.state.prefersReplica
            || request.state.destination == .anyPrimary && request.state.retries + 1 < map.liveShards.count
    }

    private func closeRefused(_ client: Client) {
        guard !client.isClosed else { return }
        warn("closed client \(client.id): the nodes refuse its user or password")
        close(client)
    }
}
