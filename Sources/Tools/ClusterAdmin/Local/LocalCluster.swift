import Configuration
import Glibc
import Reactor
import Service
import Wire

/// `coronet cluster local`: runs a cluster of child processes on loopback until it is told to stop.
///
/// A node that dies is not restarted, so that the user can watch the cluster deal with the loss.
package final class LocalCluster {
    private struct Interrupted: Error {}

    private static let timeoutSeconds = 120
    /// Where Linux's default `ip_local_port_range` begins.
    private static let ephemeralPortMin: UInt16 = 32768

    private let options: LocalOptions
    private let directory: LocalDirectory
    private let say: (String) -> Void
    private var layout: LocalLayout
    /// In the order of the nodes; 0 for none.
    private let metricsPorts: [UInt16]
    /// The nodes whose end has not been reported yet.
    private var children: [NodeAddress: ChildProcess] = [:]
    /// False under nohup(1). A blocked signal is still delivered to `Signals.next` while it is ignored.
    private let stopsOnHangUp = signal(SIGHUP, SIG_IGN) == nil

    /// Returns after SIGINT, SIGTERM or SIGHUP. Whether it returns or throws, all nodes have ended.
    package static func run(_ options: LocalOptions, say: @escaping (String) -> Void) throws {
        Signals.block()
        let cluster = try LocalCluster(options, say: say)
        var failures: [String] = []
        do {
            try cluster.start()
            try cluster.supervise()
        } catch is Interrupted {
            say("Stopping the cluster...")
        } catch {
            failures = ["\(error)"] + cluster.startFailures
        }
        failures += cluster.stop()
        guard failures.isEmpty else { throw AdminError(failures.joined(separator: "\n")) }
        say("Stopped.")
    }

    /// Checks the options and ports before it creates any file.
    private init(_ options: LocalOptions, say: @escaping (String) -> Void) throws {
        guard options.directory != "" else { throw AdminError("--dir must not be empty") }
        let stored = try options.directory.flatMap { try LocalDirectory.storedLayout(in: $0) }
        let layout = try LocalLayout(options, stored: stored)
        _ = try options.settings()
        for node in layout.nodes {
            if stored == nil, let path = options.directory, LocalDirectory.exists("\(path)/\(node.port)") {
                throw AdminError(
                    "\(path)/\(node.port) exists and is not part of a local cluster; use another --dir")
            }
            for port in [node.port, node.port + LocalLayout.busPortOffset] {
                do {
                    try Listener.requireFree(host: node.host, port: port)
                } catch {
                    let advice = stored == nil ? "choose another --port" : "is this cluster already running?"
                    let role = port == node.port ? "" : " (the bus port of \(node))"
                    let hint =
                        port < Self.ephemeralPortMin
                        ? ""
                        : "\nAn outgoing connection can also hold a port from \(Self.ephemeralPortMin) up, until a minute after it closes."
                    throw AdminError("\(error)\(role); \(advice)\(hint)")
                }
            }
        }
        metricsPorts = try options.metricsPorts(for: layout)
        self.options = options
        self.layout = layout
        self.say = say
        directory = try LocalDirectory(options.directory)
    }

    private func start() throws {
        let nodes = layout.nodes
        say(
            "\(layout.isCreated ? "Restarting" : "Starting") \(counted(nodes.count, "node")) in \(directory.path)"
        )
        try directory.store(layout)
        let configurations = try options.directives(for: layout, cpus: Affinity.allowedCPUs().map(\.number))
        for (node, (directives, metricsPort)) in zip(nodes, zip(configurations, metricsPorts)) {
            try directory.configure(node, with: directives + [["metrics-port", String(metricsPort)]])
        }
        for node in nodes {
            children[node] = try ChildProcess(command(for: node), log: directory.logFile(of: node))
        }

        let client = AdminClient(password: options.effectivePassword, tls: options.tls) {
            try self.pauseDuringStart()
        }
        for node in nodes {
            try client.wait(for: "the nodes to start", seconds: Self.timeoutSeconds) {
                do {
                    let isOurs =
                        try client.state(of: node).number("process_id") == children[node].map { Int($0.id) }
                    return isOurs ? nil : "another process answers at \(node)"
                } catch {
                    return "\(error)"
                }
            }
        }
        if !layout.isCreated {
            try ClusterCreation(nodes: nodes, replicas: layout.replicas, client: client)
                .apply(timeoutSeconds: Self.timeoutSeconds) { _ in }
            layout.isCreated = true
            try directory.store(layout)
        }
        try announce(settledStatus(client))
    }

    /// A restarted cluster may have been changed by hand. It keeps running with its problems, so they can be repaired.
    private func settledStatus(_ client: AdminClient) throws -> ClusterStatus {
        let deadline = SystemClock.monotonic.advanced(byMillis: 30_000)
        while true {
            do {
                let status = try ClusterStatus(asking: layout.nodes[0], client: client)
                if status.problems.isEmpty || SystemClock.monotonic > deadline { return status }
            } catch is NodeIsLoading {
                // The first node is a replica in its full sync.
            }
            try pauseDuringStart()
        }
    }

    private func announce(_ status: ClusterStatus) throws {
        let settings = try options.settings()
        let first = layout.nodes[0]
        let rows = status.entries.map {
            [$0.label, $0.role, $0.slotsText, $0.state?.info["process_id"] ?? "-"]
        }
        let bytes = Int(settings["maxmemory"]) ?? 0
        let limit = bytes > 0 ? FixedText.size(bytes) : "unlimited"
        let isKept = options.directory != nil && (settings["save"] != "" || settings["appendonly"] == "yes")
        let environment = layout.hasPassword ? "REDISCLI_AUTH=PASSWORD " : ""
        let files = options.tlsFiles.map { " \($0.option) \(Self.shellWord($0.path))" }.joined()
        let tls = options.tls == nil ? "" : " --tls" + files
        var lines = [""] + tableLines([["NODE", "ROLE", "SLOTS", "PID"]] + rows)
        lines += [
            "", "Each node: maxmemory \(limit), \(settings["maxmemory-policy"]).",
            isKept ? "Data is saved when the cluster stops." : "Data is discarded when the cluster stops.",
            "",
            "Connect:  \(environment)redis-cli -c -p \(first.port)\(tls)",
            "Status:   \(environment)\(Self.shellWord(CommandLine.arguments[0])) cluster status \(first)\(tls)",
            "Live:     \(environment)\(Self.shellWord(CommandLine.arguments[0])) top \(first)\(tls)",
        ]
        if metricsPorts[0] != 0 { lines.append("Browser:  http://\(first.host):\(metricsPorts[0])/") }
        lines.append("")
        lines += status.problems.map { "Problem: \($0)" }
        lines.append("Cluster \(status.servesAllSlots ? "ready" : "down"). Press Ctrl-C to stop it.")
        say(lines.joined(separator: "\n"))
    }

    /// Reports nodes that end, and what becomes of their slots. While all nodes run, it sends them nothing.
    private func supervise() throws {
        let client = AdminClient(password: options.effectivePassword, tls: options.tls)
        var watches: [FailoverWatch] = []
        while true {
            try pause()
            for node in layout.nodes {
                guard let child = children[node], !child.isRunning else { continue }
                children[node] = nil
                say("\(node) (PID \(child.id)) \(child.outcome). Its log: \(directory.logFile(of: node))")
                watches.append(FailoverWatch(node: node, since: SystemClock.monotonic))
            }
            guard let survivor = children.keys.randomElement() else {
                throw AdminError("all nodes have ended")
            }
            if watches.isEmpty { continue }
            // This node may be failing too. The next round asks another, and each watch has a time limit.
            let view = try? client.view(from: survivor)
            for index in watches.indices.reversed() {
                guard let outcome = watches[index].outcome(in: view, now: SystemClock.monotonic) else {
                    continue
                }
                let node = watches.remove(at: index).node
                say(
                    "\(outcome) To bring \(node) back:\n  \(command(for: node).map(Self.shellWord).joined(separator: " "))"
                )
            }
            if watches.isEmpty { client.disconnect() }
        }
    }

    /// Ends all nodes and returns what went wrong. Another Ctrl-C, or the time-out, kills those that are left.
    private func stop() -> [String] {
        let running = children.filter(\.value.isRunning).sorted { $0.key < $1.key }
        for (_, child) in running {
            child.send(SIGTERM)
            child.send(SIGCONT)
        }
        let start = SystemClock.monotonic
        while running.contains(where: \.value.isRunning) {
            let request = Signals.next(withinNanos: 20_000_000)
            let seconds = SystemClock.monotonic.nanoseconds(since: start) / 1_000_000_000
            // Wrappers such as timeout(1) and sudo(8) can deliver one Ctrl-C twice.
            if (request == .stop(isInterrupt: true) && seconds >= 1) || seconds >= Self.timeoutSeconds {
                for (_, child) in running { child.send(SIGKILL) }
            }
        }
        var failures = running.filter(\.value.hasFailed).map {
            "\($0.key) \($0.value.outcome) while stopping:\(directory.logTail(of: $0.key))"
        }
        do { try directory.removeIfTemporary() } catch { failures.append("\(error)") }
        return failures
    }

    private func pause() throws {
        switch Signals.next(withinNanos: 100_000_000) {
        case .stop: throw Interrupted()
        case .reopenLog where stopsOnHangUp: throw Interrupted()
        default: break
        }
    }

    private func pauseDuringStart() throws {
        try pause()
        guard startFailures.isEmpty else { throw AdminError("the cluster did not start") }
    }

    private var startFailures: [String] {
        children.filter { !$0.value.isRunning }.map {
            "\($0.key) \($0.value.outcome) while starting:\(directory.logTail(of: $0.key))"
        }.sorted()
    }

    private func command(for node: NodeAddress) -> [String] {
        [ProcessReport.executable, "node", directory.configFile(of: node)]
    }

    private static func shellWord(_ word: String) -> String {
        if word.allSatisfy({ $0.isLetter || $0.isNumber || "/._-".contains($0) }) { return word }
        return "'" + word.map { $0 == "'" ? "'\\''" : String($0) }.joined() + "'"
    }
}
