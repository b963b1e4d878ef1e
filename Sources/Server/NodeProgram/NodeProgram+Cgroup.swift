import Configuration
import Logging
import Reactor
import Service

extension NodeProgram {
    /// One CPU per core: those of `cpus`, or as many of the allowed ones as the cgroup's CPU quota covers.
    static func chosenCPUs(_ settings: Settings) -> [CPU] {
        guard settings.cpus.isEmpty else { return settings.cpus.map { CPU(number: $0) } }
        let allowed = Affinity.allowedCPUs()
        let count = ControlGroups.coreCount(allowed: allowed.count, quota: ControlGroups.current.processors)
        return Array(allowed.prefix(count))
    }

    /// Whether each core is held to its NUMA node instead of one CPU. A node that was given no CPUs may share its host, and a core that
    /// cannot move would preempt the program on its CPU, often its own client, at every wake-up.
    static func letsCoresMove(_ store: SettingsStore, _ settings: Settings) -> Bool {
        settings.cpuPinning && settings.cpus.isEmpty && !store.wasGiven("cpu-pinning")
            && settings.io.steering == .no
            && settings.io.busyPollMicros == 0 && settings.realtime != .yes
    }

    /// The settings that the cores start with inside this process's cgroup. Logs what its limits mean for the node.
    static func settingsInCgroup(_ store: SettingsStore, coreCount: Int, _ logger: Logger) -> Settings {
        var settings = Settings(store)
        let allowed = Affinity.allowedCPUs().count
        if settings.cpus.isEmpty, coreCount < allowed {
            // Otherwise every such container of a host would pin itself to the same first CPUs.
            if !store.wasGiven("cpu-pinning") { settings.cpuPinning = false }
            if !settings.cpuPinning { settings.numa = false }
            let placement = settings.cpuPinning ? "" : ", without pinning"
            logger.notice(
                "cgroup CPU quota: using \(coreCount) of \(allowed) CPUs\(placement); set cpus to override")
        }
        if let limit = ControlGroups.current.memoryBytes, limit < MachineMemory.bytes,
            case let most = maxMemory(within: limit, settings, coreCount: coreCount),
            settings.maxMemoryBytes == 0 || settings.maxMemoryBytes > most
        {
            let found = settings.maxMemoryBytes == 0 ? "not set" : Banner.size(settings.maxMemoryBytes)
            let advised = min(limit / 4 * 3, most) >> 20
            let remedy = advised > 0 ? "set maxmemory \(advised)mb" : "raise the limit or use fewer cores,"
            logger.warning(
                "the cgroup memory limit is \(Banner.size(limit)) and maxmemory is \(found): \(remedy) or the kernel may kill the node"
            )
        }
        return settings
    }

    /// The largest `maxmemory` that leaves room for the program, its cores and features, and the gaps between values.
    private static func maxMemory(within limit: UInt64, _ settings: Settings, coreCount: Int) -> UInt64 {
        let cores = UInt64(coreCount)
        var megabytes = 30 + 2 * cores
        if settings.values.compression.isOn { megabytes += 8 + cores }
        if settings.log.isOn { megabytes += 16 }
        return (limit - min(limit, megabytes << 20)) / 11 * 10
    }
}
