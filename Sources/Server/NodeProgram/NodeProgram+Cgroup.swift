import Configuration
import Logging
import Reactor
import Service

extension NodeProgram {
    /// The CPUs of a node without `cpus`.
    package static var defaultCPUs: [Int] { chosenCPUs(Settings(SettingsStore())).map(\.number) }

    /// One CPU per core: those of `cpus`, or as many of the allowed ones as the cgroup's CPU quota and memory limit cover.
    static func chosenCPUs(_ settings: Settings) -> [CPU] {
        guard settings.cpus.isEmpty else { return settings.cpus.map { CPU(number: $0) } }
        let allowed = Affinity.allowedCPUs()
        let limits = ControlGroups.current
        let count = ControlGroups.coreCount(
            allowed: allowed.count, quota: limits.processors, memoryBytes: limits.memoryBytes)
        return Array(allowed.prefix(count))
    }

    /// Whether each core is held to its NUMA node instead of one CPU. A node that was given no CPUs may share its host, and a core that
    /// cannot move would preempt the program on its CPU, often its own client, at every wake-up.
    static func letsCoresMove(_ store: SettingsStore, _ settings: Settings) -> Bool {
        settings.cpuPinning && settings.cpus.isEmpty && store["cpu-pinning"] == "auto"
            && settings.io.steering == .no
            && settings.io.busyPollMicros == 0 && settings.realtime != .yes
    }

    /// The settings that the cores start with inside this process's cgroup. Logs what its limits mean for the node.
    static func settingsInCgroup(_ store: SettingsStore, coreCount: Int, _ logger: Logger) -> Settings {
        var settings = Settings(store)
        let allowed = Affinity.allowedCPUs().count
        if settings.cpus.isEmpty, coreCount < allowed {
            // Otherwise every such container of a host would pin itself to the same first CPUs.
            if store["cpu-pinning"] == "auto" { settings.cpuPinning = false }
            let placement = settings.cpuPinning ? "" : ", without pinning"
            logger.notice(
                "cgroup limits: using \(coreCount) of \(allowed) CPUs\(placement); set cpus to override")
        }
        return settings
    }
}
