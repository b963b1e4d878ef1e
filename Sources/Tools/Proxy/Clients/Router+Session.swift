import Commands
import Reactor
import Service
import Synchronization
import Etcd
import Wire

// Commands that the proxy answers itself.
extension Router {
    /// The Redis version that nodes report.
    static let redisVersion = "7.4.0"
    private static let badName = "ERR Client names cannot contain spaces, newlines or special characters."

    /// Returns false if the command is not one of these.
    func answerLocally(_ arguments: Arguments, _ spec: CommandSpec, of client: Client) -> Bool {
        var out = ReplyWriter(version: client.version)
        switch spec.id {
        case .ping: ping(arguments.words, client, &out)
        case .echo: out.bulk(arguments[1])
        case .auth: authenticate(arguments, client, &out)
        case .hello: hello(arguments.words, Self.credentials(in: arguments, .hello), client, &out)
        case .command: CommandReply.write(spec.subcommand, arguments, reply: &out)
        case .role:
            out.array(3)
            out.bulk("master" as StaticString)
            out.integer(0)
            out.emptyArray()
        case .select:
            if arguments[1].spells("0") {
                client.hasRefusedSelect = false
                out.ok()
            } else {
                out.error("ERR SELECT is not allowed in cluster mode")
            }
        case .readonly, .readwrite:
            client.readsFromReplicas = spec.id == .readonly
            out.ok()
        case .quit:
            client.isQuitting = true
            out.ok()
        case .reset:
            releaseBackends(of: client)
            (client.transaction, client.name, client.version) = (nil, [], .v2)
            (client.isAuthenticated, client.readsFromReplicas) = (
                options.password == nil, options.readsFromReplicas
            )
            client.dropsReply = client.replyMode == .skipsNext
            (client.replyMode, client.hasRefusedSelect) = (.on, false)
            endReadWaits(of: client)
            setLogin(login(with: nil), of: client)
            updateRecord(of: client)
            out.simple("RESET")
        // Clients that detect clusters recognise this text.
        case .cluster: out.error("ERR This instance has cluster support disabled")
        case .client where spec.subcommand == .clientID: out.integer(client.id)
        case .client where spec.subcommand == .clientInfo: describe(client, &out)
        case .client where spec.subcommand == .clientList: listClients(arguments, for: client, &out)
        case .client where spec.subcommand == .clientKill: killClients(arguments, for: client, &out)
        case .slowlog: answerSlowLog(arguments, spec, &out)
        case .client where spec.subcommand == .clientSetInfo:
            noteLibrary(arguments, of: client)
            out.ok()
        case .client where spec.subcommand == .clientReply: chooseReplies(arguments[2], client, &out)
        // The proxy follows redirects itself.
        case .client where spec.subcommand == .clientCapa: out.ok()
        case .module where spec.subcommand == .moduleList: out.emptyArray()
        case .client where spec.subcommand == .clientGetName:
            if client.name.isEmpty { out.null() } else { out.bulk(bytes: client.name) }
        case .client where spec.subcommand == .clientSetName:
            if rename(client, to: arguments[2].copied()) { out.ok() } else { out.error(Self.badName) }
        default: return false
        }
        answer(client, bytes: out.buffer.bytes)
        return true
    }

    private func chooseReplies(_ mode: RawSpan, _ client: Client, _ out: inout ReplyWriter) {
        if mode.spells("on") {
            (client.replyMode, client.dropsReply) = (.on, false)
        } else if mode.spells("off") {
            (client.replyMode, client.dropsReply) = (.off, true)
        } else if mode.spells("skip") {
            (client.replyMode, client.dropsReply) = (client.replyMode == .off ? .off : .skipsNext, true)
        } else {
            return out.error("ERR syntax error")
        }
        out.ok()
    }

    static func isReplySkip(_ arguments: Arguments) -> Bool {
        arguments.count == 3 && arguments[0].spells("client") && arguments[1].spells("reply")
            && arguments[2].spells("skip")
    }

    static func keyword(_ word: [UInt8]) -> String {
        String(decoding: word.prefix(64), as: UTF8.self).lowercased()
    }

    private func ping(_ words: [[UInt8]], _ client: Client, _ out: inout ReplyWriter) {
        guard words.count <= 2 else { return out.error("ERR wrong number of arguments for 'ping' command") }
        if client.isInSubscriberMode {
            return out.buffer.append(words: [Array("pong".utf8), words.count == 2 ? words[1] : []])
        }
        if words.count == 2 { out.bulk(bytes: words[1]) } else { out.pong() }
    }

    private static func isName(_ name: [UInt8]) -> Bool { name.allSatisfy { (33...126).contains($0) } }

    private func rename(_ client: Client, to name: [UInt8]) -> Bool {
        guard Self.isName(name) else { return false }
        client.name = name
        updateRecord(of: client)
        return true
    }

    private func authenticate(_ arguments: Arguments, _ client: Client, _ out: inout ReplyWriter) {
        guard let credentials = Self.credentials(in: arguments, .auth) else {
            return out.error("ERR syntax error")
        }
        logIn(client, credentials)
        out.ok()
    }

    private func hello(
        _ words: [[UInt8]], _ credentials: Credentials?, _ client: Client, _ out: inout ReplyWriter
    ) {
        let versions: [String: RESPVersion] = ["2": .v2, "3": .v3]
        guard let version = words.count > 1 ? versions[Self.keyword(words[1])] : client.version else {
            return out.error("NOPROTO unsupported protocol version")
        }
        var name = client.name
        var rest = words.dropFirst(2)
        while let option = rest.popFirst().map(Self.keyword) {
            if option == "auth", rest.count >= 2 {
                rest.removeFirst(2)
            } else if option == "setname", let given = rest.popFirst() {
                guard Self.isName(given) else { return out.error(Self.badName) }
                name = given
            } else {
                return out.error("ERR Syntax error in HELLO option")
            }
        }
        if let credentials { logIn(client, credentials) }
        guard client.isAuthenticated else {
            return out.error("NOAUTH HELLO needs its AUTH option or an earlier AUTH")
        }
        client.name = name
        updateRecord(of: client)
        // The watching connection would answer EXEC in the old protocol.
        if version != client.version { client.watch?.isBroken = true }
        client.version = version
        out.version = version
        out.map(7)
        for text in ["server", "redis", "version", Self.redisVersion, "proto"] { out.bulk(text) }
        out.integer(version == .v2 ? 2 : 3)
        out.bulk("id" as StaticString)
        out.integer(client.id)
        for text in ["mode", "standalone", "role", "master", "modules"] { out.bulk(text) }
        out.emptyArray()
    }

    /// The fields of Memcached's `stats` that describe the proxy. The others are sums over the primaries.
    var ownMemcachedStatistics: [String: String] {
        let (clients, threads) = (context.clientCount.load(ordering: .relaxed), options.cpus?.count ?? 1)
        let time = ProcessReport.processTime
        let numbers = [
            "pid": Int(ProcessReport.processID), "time": Int(SystemClock.wallNanos / 1_000_000_000),
            "uptime": Int(SystemClock.monotonic.nanoseconds(since: context.startedAt) / 1_000_000_000),
            "threads": threads, "num_threads": threads, "tcpport": Int(options.memcachedPort ?? 0),
            "max_connections": options.clientsMax, "maxconns": options.clientsMax,
            "curr_connections": clients, "connection_structures": clients,
            "total_connections": context.connectionsReceived.load(ordering: .relaxed),
            "accepting_conns": clients < options.clientsMax ? 1 : 0,
        ]
        let times = ["rusage_user": time.user, "rusage_system": time.system].mapValues(ProxyContext.seconds)
        return numbers.mapValues { String($0) }.merging(times) { own, _ in own }
    }
}
