import ArgumentParser
import ClusterAdmin
import Service
import Wire

/// `coronet cluster`: the administration commands.
struct ClusterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "cluster",
        abstract: "Create, inspect, configure, resize, restart, back up, fill or try out a cluster.",
        subcommands: [
            ClusterCreateCommand.self, ClusterStatusCommand.self, ClusterCheckCommand.self,
            ClusterConfigCommand.self, ClusterUserCommand.self,
            ClusterAddCommand.self, ClusterRemoveCommand.self, ClusterRebalanceCommand.self,
            ClusterReplaceCommand.self, ClusterRestartCommand.self, ClusterBackupCommand.self,
            ClusterRestoreCommand.self, ClusterImportCommand.self, ClusterRestoreTTLsCommand.self,
            ClusterLocalCommand.self,
            ClusterPublishCommand.self,
        ])

    /// Runs a subcommand. An error is printed, and the exit status is 1.
    static func perform<Value>(_ body: () throws -> Value) -> Value {
        // One connection per node.
        _ = ProcessReport.raiseDescriptorLimit(to: 2048)
        do { return try body() } catch { Terminal.fail("\(error)") }
    }
}

struct ClusterLogin: ParsableArguments {
    @Option(help: "The user to log in as.")
    var user: String?
    @Option(name: [.long, .customShort("a")], help: "The password of the nodes. (default: $REDISCLI_AUTH)")
    var password: String?
    @OptionGroup var file: PasswordFileOption
    @OptionGroup(title: "TLS") var tls: TLSFlags

    var effectivePassword: String? { file.password(or: password) }
    var client: AdminClient { AdminClient(file.login(user: user, password: password, tls: tls.source)) }

    /// The options that redis-cli and the tools have in common. They leave out the password, which both read from $REDISCLI_AUTH.
    var sharedOptions: [String] {
        let values = [
            ("user", user), ("cacert", tls.cacert), ("cacertdir", tls.cacertdir), ("cert", tls.cert),
            ("key", tls.key), ("sni", tls.sni),
        ]
        return (tls.tls ? ["--tls"] : []) + (tls.insecure ? ["--insecure"] : [])
            + values.flatMap { name, value in value.map { ["--\(name)", $0] } ?? [] }
    }

    var redisCLIOptions: [String] {
        sharedOptions
            + (effectivePassword == ServiceManager.environment("REDISCLI_AUTH") ? [] : ["--askpass"])
    }

    func validate() throws {
        try file.validate(password: password)
        if user != nil && effectivePassword == nil { throw ValidationError("--user needs a password.") }
    }
}

struct ClusterCreateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Join empty nodes into a new cluster.",
        discussion: """
            The nodes must run with cluster-enabled yes. Slots are placed in proportion to each \
            primary's cluster-weight. Replicas go to another host and availability-zone than their primary where possible. \
            If the command is interrupted, run it again.
            """)

    @Argument(
        help: ArgumentHelp("The nodes.", valueName: "host:port"), transform: { try NodeAddress(parsing: $0) })
    var nodes: [NodeAddress]
    @Option(help: "Replicas per primary.")
    var replicas = 0
    @Option(
        help:
            "Place slots by a consistent-hash ring, or in few ranges for clients that fetch the slot map often, as PHP's do."
    )
    var placement = SlotLayout.ring
    @Flag(help: "Check the nodes and print the plan, but change nothing.")
    var dryRun = false
    @Option(help: "Seconds to wait for the nodes to meet, and again for them to become ready.")
    var timeout = 60
    @OptionGroup var login: ClusterLogin

    func validate() throws {
        guard (1...86400).contains(timeout) else {
            throw ValidationError("--timeout must be from 1 to 86400.")
        }
    }

    func run() {
        ClusterCommand.perform {
            let creation = try ClusterCreation(
                nodes: nodes, replicas: replicas, layout: placement, client: login.client)
            for line in creation.planLines { Terminal.say(line) }
            if dryRun { return Terminal.say("Dry run: nothing was changed.") }
            try creation.apply(timeoutSeconds: timeout, say: Terminal.say)
        }
    }
}

struct ClusterStatusCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "status", abstract: "Print each node's role, slots, keys, memory and replication lag.",
        discussion: "Exits with 0 if every slot is served, and with 1 otherwise.")

    @Argument(
        help: ArgumentHelp("Any node of the cluster.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress
    @OptionGroup var login: ClusterLogin

    func run() throws {
        let client = login.client
        var status = ClusterCommand.perform { try ClusterStatus(asking: node, client: client) }
        status.compareMembers(client: client)
        for line in status.lines { Terminal.say(line) }
        if !status.servesAllSlots { throw ExitCode.failure }
    }
}

struct ClusterLocalCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "local", abstract: "Run a whole cluster on this machine until Ctrl-C.",
        discussion: """
            The nodes listen on 127.0.0.1 and evict the least recently used keys at maxmemory. Kill a primary to watch its \
            replica take over.
            """)

    @Option(help: "The number of primaries. (default: 3)")
    var primaries: Int?
    @Option(help: "Replicas per primary. (default: 1)")
    var replicas: Int?
    @Option(help: "The first node's port; the others follow. (default: 7000)")
    var port: Int?
    @Option(
        help:
            "The first node's metrics port; the others follow. 0 for none. (default: --port + 500, or any free ports)"
    )
    var metricsPort: Int?
    @Option(
        help:
            "Keep the cluster and its data here, and restart it from here. (default: a temporary directory)",
        completion: .directory)
    var dir: String?
    @Option(help: "The memory limit of each node.")
    var maxmemory = LocalOptions().maxmemory
    @Option(name: [.long, .customShort("a")], help: "Require this password from clients.")
    var password: String?
    @Argument(
        parsing: .postTerminator, help: "Directives for every node, after two hyphens: -- --appendonly yes")
    var directives: [String] = []
    @OptionGroup(title: "TLS, with one certificate for the nodes and their clients") var tls: TLSFlags

    func validate() throws {
        if tls.tls, tls.cert == nil || (tls.cacert ?? tls.cacertdir) == nil {
            throw ValidationError("--tls needs --cacert, --cert and --key.")
        }
    }

    func run() {
        var options = LocalOptions()
        (options.primaries, options.replicas, options.port) = (primaries, replicas, port)
        (options.directory, options.maxmemory, options.password) = (dir, maxmemory, password)
        options.metricsPort = metricsPort
        options.nodeArguments = directives
        options.tls = tls.source
        ClusterCommand.perform { try LocalCluster.run(options, say: Terminal.say) }
    }
}
