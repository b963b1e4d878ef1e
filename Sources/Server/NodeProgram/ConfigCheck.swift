import Configuration
import Glibc
import Hooks
import Keyspace
import Node
import Persistence
import Reactor
import Service

/// `--check-config`: takes the steps of a start that can fail, in the node's directory. It writes nothing, and may run beside the
/// node that the configuration is for. Main thread.
package struct ConfigCheck {
    /// What would stop the start.
    package private(set) var problems: [String] = []
    /// What would stop a start now and from this process, but need not stop a restart by a service manager.
    package private(set) var notes: [String] = []

    private let store: SettingsStore
    private let settings: Settings
    private let cpus: [CPU]
    /// Ports and files that are taken, presumably by the node that is to be restarted.
    private var inUse: [String] = []

    package init(_ store: SettingsStore) {
        self.store = store
        settings = Settings(store)
        cpus = NodeProgram.chosenCPUs(settings)
        if let obstacle = NodeProgram.obstacle(to: store) { problems.append("on this machine: \(obstacle)") }
        do { _ = try TLSContexts(store) } catch { fail(error.directive, error.reason) }
        checkPorts()
        checkPaths()
        checkResources()
        problems += NodeHandle.obstacles(to: settings)
        if let path = NodeHandle.lockedFile(settings) { inUse.append(path) }
        checkData()
        guard !inUse.isEmpty else { return }
        notes.append(
            "in use: \(inUse.joined(separator: ", ")). The start fails unless that is the node to be restarted. "
                + "The contents of the data files were not checked.")
    }

    private mutating func checkData() {
        var unfinished: String?
        let obstacle = StartCheck.obstacle(settings, isInUse: !inUse.isEmpty) { [settings] trial in
            switch NodeProgram.load(trial, databases: settings.databases) {
            case .refused(let reason): return reason
            case .unfinished(let reason): unfinished = reason
            case .loaded: break
            }
            return nil
        }
        if let obstacle { problems.append(obstacle) }
        if let unfinished { notes.append("The data files were not loaded to their end: \(unfinished)") }
    }

    private mutating func fail(_ directive: String, _ text: String) {
        problems.append(store.complaint(about: directive, text))
    }

    // MARK: Ports

    private var ports: [(directive: String, port: Int)] {
        func perCore(_ directive: String, from base: UInt16) -> [(directive: String, port: Int)] {
            base == 0 ? [] : cpus.indices.map { (directive, Int(base) + $0) }
        }
        let hasPlainCorePorts = settings.corePorts && settings.tls.allowsPlainCorePorts
        let single: [(directive: String, port: Int)] = [
            ("port", Int(settings.port)), ("tls-port", Int(settings.tls.port)),
            ("cluster-port", settings.cluster.isOn ? Int(settings.cluster.busPort ?? 0) : 0),
            ("memcached-port", Int(settings.memcachedPort)),
            ("metrics-port", Int(settings.monitoring.metricsPort)),
        ]
        return single.filter { $0.port != 0 }
            + perCore("core-port-base", from: hasPlainCorePorts ? settings.corePortBase : 0)
            + perCore("tls-core-port-base", from: settings.tls.corePortBase)
    }

    private mutating func checkPorts() {
        var users: [Int: String] = [:]
        for (directive, number) in ports {
            guard let port = UInt16(exactly: number) else {
                return fail(directive, "core port \(number) is above 65535")
            }
            if let other = users.updateValue(directive, forKey: number) {
                return fail(directive, "port \(port) is also used by \(other)")
            }
            var (usable, isTaken) = (0, false)
            for address in settings.bind {
                do throws(Listener.Failure) {
                    try Listener.requireFree(host: address.host, port: port)
                    usable += 1
                } catch {
                    if error.errno == EADDRINUSE {
                        (isTaken, usable) = (true, usable + 1)
                    } else if !NodeListeners.mayGoWithout(address, errno: error.errno) {
                        return fail(
                            [0, EADDRNOTAVAIL].contains(error.errno) ? "bind" : directive, "\(error)")
                    }
                }
            }
            if isTaken { inUse.append("port \(port)") }
            guard usable > 0 || settings.bind.isEmpty else {
                return fail("bind", "this machine has none of the bind addresses")
            }
        }
    }

    // MARK: Files

    private mutating func checkPaths() {
        if !settings.logFile.isEmpty, let reason = Self.refusal(toWrite: settings.logFile) {
            fail("logfile", "can't open \(settings.logFile): \(reason)")
        }
        for (directive, path) in [
            ("unixsocket", settings.unixSocket), ("memcached-unixsocket", settings.memcachedSocket),
        ] where !path.isEmpty {
            if path.utf8.count >= 108 {
                fail(directive, "the path is longer than 107 bytes")
            } else if let reason = Self.refusal(toCreate: path) {
                fail(directive, "cannot listen on \(path): \(reason)")
            }
        }
        if settings.cluster.isOn, let reason = Self.refusal(toCreate: settings.cluster.fileName) {
            fail("cluster-config-file", "cannot write \(absolutePath(settings.cluster.fileName)): \(reason)")
        }
        if settings.log.isOn, let reason = Self.refusal(toAccess: settings.log.folderName, W_OK),
            errno != ENOENT || Self.refusal(toCreate: settings.log.folderName) != nil
        {
            fail("appenddirname", "cannot write to \(absolutePath(settings.log.folderName)): \(reason)")
        }
    }

    private static func refusal(toWrite path: String) -> String? {
        if refusal(toAccess: path + "/.", F_OK) == nil { return errorName(EISDIR) }
        return refusal(toAccess: path, F_OK) == nil ? refusal(toAccess: path, W_OK) : refusal(toCreate: path)
    }

    private static func refusal(toCreate path: String) -> String? {
        refusal(toAccess: parentFolder(of: absolutePath(path)) + "/.", W_OK)
    }

    private static func refusal(toAccess path: String, _ mode: Int32) -> String? {
        // Safe: access reads the path during the call only.
        unsafe access(path, mode) == 0 ? nil : errorName(errno)
    }

    // MARK: What a core needs

    private mutating func checkResources() {
        let wanted = settings.descriptorsNeeded(coreCount: cpus.count)
        let granted = ProcessReport.raiseDescriptorLimit(to: wanted)
        if granted <= wanted - UInt(settings.maxClients) {
            fail(
                "maxclients", "the system allows \(granted) open files, too few for any client: see ulimit -n"
            )
        }
        do {
            _ = try StartGate(coreCount: 1).backend.makeRing(
                settings.ringConfiguration, settings.ioBackend, for: .first)
        } catch {
            fail("io-backend", error.description)
        }
        guard let cpu = cpus.first else { return }
        var memory = settings.shardConfiguration(seed: (0, 0), coreCount: cpus.count, cpu: cpu)
        (memory.hugePages, memory.numaNode) = (false, nil)
        if case .none = Shard(memory) {
            fail("shard-reserve", CoreFailure.noAddressSpace(bytes: memory.arenaBytes).description)
        }
        guard settings.realtime == .yes else { return }
        let refusal = Affinity.runThisThreadFirst()
        Affinity.shareProcessorOfThisThread()
        if refusal != 0 { notes.append("in this process: \(CoreFailure.notRealtime(errno: refusal))") }
    }
}
