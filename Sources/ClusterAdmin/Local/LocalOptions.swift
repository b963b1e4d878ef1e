import Configuration

/// The command line of `coronet cluster local`. A nil count or port means the stored one, or else the default.
package struct LocalOptions {
    package var primaries: Int?
    package var replicas: Int?
    package var port: Int?
    package var metricsPort: Int?
    package var directory: String?
    package var password: String?
    package var maxmemory = "256mb"
    /// Directives for every node, written as for `coronet node`.
    package var nodeArguments: [String] = []

    /// Directives that must differ between nodes, or that supervision depends on.
    private static let reserved: Set = [
        "port", "bind", "dir", "cluster-enabled", "cluster-port", "core-port-base", "unixsocket", "daemonize",
        "metrics-port",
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
            let own: [[String]] = [
                ["bind", node.host], ["port", String(node.port)], ["cpus", CPUList.text(ownCPUs)],
                ["core-port-base", String(firstCorePort)],
            ]
            return own + shared
        }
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
