import Configuration
import TLS

/// The command line of `coronet cluster local`. A nil count or port means the stored one, or else the default.
package struct LocalOptions {
    package var primaries: Int?
    package var replicas: Int?
    package var port: Int?
    package var metricsPort: Int?
    package var directory: String?
    package var password: String?
    /// One certificate for the nodes and for their administration. With it, the nodes have no plain port.
    package var tls: TLSSource?
    package var maxmemory = "256mb"
    /// Directives for every node, written as for `coronet node`.
    package var nodeArguments: [String] = []

    /// Directives that must differ between nodes, or that supervision depends on.
    private static let reserved: Set = [
        "port", "bind", "dir", "cluster-enabled", "cluster-port", "core-port-base", "unixsocket", "daemonize",
        "metrics-port", "tls-port", "tls-core-port-base",
    ]

    package init() {}

    var effectivePassword: String? { password == "" ? nil : password }

    /// The configuration of each node, one directive with its values per element.
    func directives(for layout: LocalLayout, cpus: [Int]) throws -> [[[String]]] {
        let nodes = layout.nodes
        let coreCount = min(max(cpus.count / nodes.count, 1), 4)
        let shared = try sharedDirectives()
        let chosenCoreCount = CPUList.parse(try settings()["cpus"])?.count ?? 0
        return nodes.enumerated().map { index, node in
            let ownCPUs = (0..<coreCount).map { cpus[(index * coreCount + $0) % cpus.count] }
            let firstCorePort = layout.port + nodes.count + index * max(coreCount, chosenCoreCount)
            var own: [[String]] = [
                ["bind", node.host], ["port", String(tls == nil ? node.port : 0)],
                ["cpus", CPUList.text(ownCPUs)],
                ["core-port-base", String(firstCorePort)],
            ]
            if tls != nil {
                own += [
                    ["tls-port", String(node.port)], ["tls-cluster", "yes"], ["tls-replication", "yes"],
                ]
            }
            return own + shared
        }
    }

    /// The TLS files, each with its directive and its option. The paths are absolute, because nodes run in their own directories.
    var tlsFiles: [(directive: String, option: String, path: String)] {
        guard let files = tls?.context.options else { return [] }
        return [
            ("tls-ca-cert-file", "--cacert", files.caFile),
            ("tls-ca-cert-dir", "--cacertdir", files.caDirectory),
            ("tls-cert-file", "--cert", files.certificateFile), ("tls-key-file", "--key", files.keyFile),
        ].filter { !$0.2.isEmpty }.map { ($0.0, $0.1, absolutePath($0.2)) }
    }

    /// The settings that all nodes share. Throws what a node would refuse.
    func settings() throws -> SettingsStore {
        let arguments = try sharedDirectives().flatMap { ["--" + $0[0]] + $0.dropFirst() }
        return try ConfigLoad.run(CommandLineOptions(arguments))
    }

    private func sharedDirectives() throws -> [[String]] {
        var directives: [[String]] = [
            ["cluster-enabled", "yes"], ["cluster-node-timeout", "2000"],
            ["cluster-require-full-coverage", "no"],
            ["maxmemory", maxmemory], ["maxmemory-policy", "allkeys-lru"],
            // The nodes share their CPUs with each other and with the clients.
            ["cpu-pinning", "no"], ["core-realtime", "no"],
        ]
        if directory == nil { directives.append(["save", ""]) }
        if let password = effectivePassword {
            directives += [["requirepass", password], ["masterauth", password]]
        }
        directives += tlsFiles.map { [$0.directive, $0.path] }
        if let password = tls?.context.options.keyPassword, !password.isEmpty {
            directives.append(["tls-key-file-pass", password])
        }
        let extra = try CommandLineOptions(nodeArguments)
        guard extra.file == nil, extra.switches.isEmpty else {
            throw AdminError("only directives may follow --, such as: -- --appendonly yes")
        }
        for option in extra.options {
            let name = option.name.lowercased()
            if name == "requirepass" {
                throw AdminError("use --password instead of the directive requirepass")
            }
            if Self.reserved.contains(name) {
                throw AdminError("the directive \(name) cannot be changed in a local cluster")
            }
            directives.append([name] + option.values)
        }
        return directives
    }
}
