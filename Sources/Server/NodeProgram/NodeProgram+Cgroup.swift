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
            settings.maxMemoryBytes == 0 || settings.maxMemoryBytes >= limit
        {
            let found = settings.maxMemoryBytes == 0 ? "not set" : Banner.size(settings.maxMemoryBytes)
            let remedy = "set maxmemory \((limit / 4 * 3) >> 20)mb or the kernel may kill the node"
            logger.warning(
                "the cgroup memory limit is \(Banner.size(limit)) and maxmemory is \(found): \(remedy)")
        }
        return settings
    }
}
