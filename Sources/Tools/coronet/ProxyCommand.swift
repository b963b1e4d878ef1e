import ArgumentParser
import ClusterAdmin
import Configuration
import Etcd
import Proxy
import Service
import Wire

/// `coronet proxy`.
struct ProxyCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "proxy", abstract: "Present a cluster as one server to Redis and Memcached clients.")

    @Option(help: "The port for Redis clients. Optional with --tls-port.")
    var port: UInt16?

    @Option(
        help: ArgumentHelp("A node of the cluster. May be repeated.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var cluster: [NodeAddress] = []

    @Option(
        help: ArgumentHelp(
            "Find the cluster through etcd: client URLs, separated by commas.", valueName: "url"))
    var etcd: String?

    @Option(help: "The etcd key that holds the topology.")
    var etcdKey = EtcdOptions.defaultKey

    @Option(help: "The port for Memcached clients. (default: none)")
    var memcachedPort: UInt16?

    @Option(help: ArgumentHelp("A Unix socket for Memcached clients. (default: none)", valueName: "path"))
    var memcachedUnixsocket: String?

    @Option(
        help: ArgumentHelp("That socket's file mode, octal. (default: as the umask says)", valueName: "mode"))
    var memcachedUnixsocketperm: String?

    private var socketMode: UInt32? { memcachedUnixsocketperm.flatMap { UInt32($0, radix: 8) } }

    @Option(help: "The HTTP port for Prometheus metrics, health checks and the status page. (default: none)")
    var metricsPort: UInt16?

    @Option(help: ArgumentHelp("An address to listen on. May be repeated.", valueName: "address"))
    var bind = ["127.0.0.1"]

    @Option(
        help: ArgumentHelp(
            "Pin one thread to each of these CPUs, such as 0-3,8. (default: one unpinned thread)",
            valueName: "list"))
    var cpus: String?

    @Option(
        help: "The ACL user that reads the topology. Clients log in as their own users. (default: default)")
    var user: String?

    @Option(
        name: [.long, .customShort("a")],
        help: "That user's password. With one, clients must log in too. (default: $REDISCLI_AUTH)")
    var password: String?

    @Option(help: ArgumentHelp("Read that password from a file, and again at SIGHUP.", valueName: "file"))
    var passwordFile: String?

    @Flag(help: "Send reads to replicas, which may return stale data.")
    var readFromReplicas = false

    @Flag(help: "Answer GET of hot keys from local copies, which may briefly lag behind other proxies.")
    var hotKeys = false

    @Flag(
        help:
            "Run a transaction with keys in several slots slot by slot, which is not atomic. Not after WATCH."
    )
    var splitTransactions = false

    @Flag(help: "The same, also after WATCH. The watched slot runs first.")
    var splitWatchedTransactions = false

    @Flag(help: "After a refused SELECT, run a connection's commands in database 0 instead of refusing them.")
    var continueAfterSelect = false

    @Option(
        help: ArgumentHelp(
            "Answer a read as a miss when its shard has not answered for this long. (default: never)",
            valueName: "ms"))
    var missAfterMs: Int?

    @Option(help: "Seconds to hold a request during a failover, and to wait for a silent node.")
    var timeout = ProxyOptions().timeoutSeconds

    @Option(
        parsing: .unconditional,
        help: ArgumentHelp(
            "Keep requests that take this many microseconds for SLOWLOG; -1 for none.", valueName: "us"))
    var slowlogLogSlowerThan = ProxyOptions().slowMicros

    @Option(help: "The largest number of clients.")
    var maxclients = ProxyOptions().clientsMax

    @Option(help: "The limit in MiB on one request, one transaction, and one client's unread replies.")
    var clientBufferMb = ProxyOptions().clientBytesMax >> 20

    @Option(help: "The limit in MiB on the buffers of all clients together. The largest are disconnected.")
    var totalBufferMb = ProxyOptions().totalBytesMax >> 20

    @OptionGroup(title: "TLS for clients") var clientTLS: ProxyTLSFlags
    @OptionGroup(title: "TLS to the nodes") var nodeTLS: TLSFlags

    func validate() throws {
        let tlsPort = clientTLS.tlsPort
        let rules: [(holds: Bool, message: String)] = [
            (cluster.isEmpty != (etcd == nil), "Give either --cluster or --etcd."),
            (port != nil || tlsPort != nil, "Give --port or --tls-port."),
            (
                (port != 0 || tlsPort != nil) && tlsPort != 0 && memcachedPort != 0,
                "A port must be from 1 to 65535."
            ),
            (metricsPort != 0, "--metrics-port must be from 1 to 65535."),
            (
                tlsPort == nil || ![port, memcachedPort].contains(tlsPort),
                "--tls-port must differ from the other ports."
            ),
            (!clientTLS.tlsMemcached || memcachedPort != nil, "--tls-memcached needs --memcached-port."),
            (port == nil || port != memcachedPort, "--port and --memcached-port must differ."),
            (memcachedUnixsocket != "", "--memcached-unixsocket must not be empty."),
            (
                memcachedUnixsocketperm == nil || memcachedUnixsocket != nil && socketMode ?? .max <= 0o777,
                "--memcached-unixsocketperm must be an octal mode up to 777, and needs --memcached-unixsocket."
            ),
            (CPUList.parse(cpus ?? "0")?.isEmpty == false, "--cpus must be a list such as 0-3,8."),
            (
                user == nil || password ?? passwordFile ?? ServiceManager.environment("REDISCLI_AUTH") != nil,
                "--user needs a password."
            ),
            (password == nil || passwordFile == nil, "Give either --password or --password-file."),
            (password != "", "--password must not be empty."),
            ((1...3600).contains(timeout), "--timeout must be from 1 to 3600."),
            (
                missAfterMs.map { $0 >= 1 && $0 / 1000 < timeout } ?? true,
                "--miss-after-ms must be at least 1, and less than --timeout."
            ),
            (
                (-1...3_600_000_000).contains(slowlogLogSlowerThan),
                "--slowlog-log-slower-than must be from -1 to 3600000000."
            ),
            ((1...1_000_000).contains(maxclients), "--maxclients must be from 1 to 1000000."),
            ((1...2048).contains(clientBufferMb), "--client-buffer-mb must be from 1 to 2048."),
            ((1...1_048_576).contains(totalBufferMb), "--total-buffer-mb must be from 1 to 1048576."),
        ]
        if let broken = rules.first(where: { !$0.holds }) { throw ValidationError(broken.message) }
    }

    func run() {
        var options = ProxyOptions()
        (options.port, options.memcachedPort, options.bind) = (port ?? 0, memcachedPort, bind)
        (options.tlsPort, options.isMemcachedTLS) = (clientTLS.tlsPort, clientTLS.tlsMemcached)
        (options.clientTLS, options.nodeTLS) = (clientTLS.options, nodeTLS.options)
        options.memcachedSocket = memcachedUnixsocket
        options.memcachedSocketMode = socketMode == 0 ? nil : socketMode
        options.metricsPort = metricsPort
        options.seeds = cluster
        options.cpus = cpus.flatMap(CPUList.parse)
        options.password = password ?? ServiceManager.environment("REDISCLI_AUTH")
        options.passwordFile = passwordFile
        options.user = user == "default" ? nil : user
        options.readsFromReplicas = readFromReplicas
        options.copiesHotKeys = hotKeys
        options.splitsTransactions = splitTransactions || splitWatchedTransactions
        options.continuesAfterSelect = continueAfterSelect
        options.splitsWatchedTransactions = splitWatchedTransactions
        (options.missAfterMillis, options.slowMicros) = (missAfterMs, slowlogLogSlowerThan)
        (options.timeoutSeconds, options.clientsMax) = (timeout, maxclients)
        options.clientBytesMax = clientBufferMb << 20
        options.totalBytesMax = totalBufferMb << 20
        options.version = "\(coronetVersion)"
        ClusterCommand.perform {
            options.etcd = try etcd.map {
                try EtcdOptions(urls: $0, key: etcdKey, variable: ServiceManager.environment)
            }
            try ProxyProgram.run(options)
        }
    }
}
