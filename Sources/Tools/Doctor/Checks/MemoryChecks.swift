import Configuration
import Service

extension Doctor {
    static let memoryChecks: [Check] = [
        Check(
            name: "memory limit",
            why:
                "maxmemory must leave headroom, or the OOM killer ends the node when memory runs out",
            look: memoryLimit),
        Check(
            name: "overcommit",
            why:
                "vm.overcommit_memory = 2 counts the shards' reserved address space as used memory",
            look: overcommit),
        Check(
            name: "swap", why: "reading a page back from swap blocks a core and all its clients",
            look: swap),
        Check(
            name: "huge pages",
            why:
                "transparent huge pages reduce TLB misses, which speeds up lookups in large data sets",
            look: hugePages),
        Check(
            name: "NUMA balancing",
            why:
                "shard memory is already NUMA-local, so automatic balancing only adds page faults",
            look: numaBalancing),
        Check(
            name: "memory zeroing",
            why: "init_on_alloc hardens the kernel, and costs CPU time for each socket buffer",
            look: zeroing),
    ]

    /// Beside the data: connections' buffers, the program, the allocator's slack.
    private static let shareForData = 0.9
    /// What docs/memory.md recommends, which also leaves memory for snapshots and the system.
    private static let shareAdvised = 0.75

    private static func memoryLimit(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let machine = found.memoryBytes else { return .unknown("the memory's size cannot be read") }
        let limit = min(machine, found.groupMemoryBytes ?? machine)
        let whose = limit < machine ? "the cgroup allows" : "the machine has"
        let said = "\(whose) \(amount(limit))"
        let wanted = settings.maxMemoryBytes
        let fitting = UInt64(Double(limit) * shareForData)
        let advised = UInt64(Double(limit) * shareAdvised)
        let remedy = "coronet node --maxmemory \(advised >> 20)mb, or that line in redis.conf"
        if wanted == 0 { return .warn("\(said), and maxmemory is not set", remedy: remedy) }
        if wanted > limit { return .fail("\(said), maxmemory is \(amount(wanted))", remedy: remedy) }
        if wanted > fitting {
            return .warn(
                "\(said), maxmemory \(amount(wanted)) leaves less than 10 % headroom", remedy: remedy)
        }
        return .ok("\(said), maxmemory is \(amount(wanted))")
    }

    private static func overcommit(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let mode = found.overcommit else { return .unknown("vm.overcommit_memory cannot be read") }
        guard mode == 2 else { return .ok("vm.overcommit_memory = \(mode)") }
        guard let left = found.commitBytesLeft, let cores = found.cores(settings) else {
            return .unknown("vm.overcommit_memory = 2; the commit limit cannot be read")
        }
        let (needed, overflow) = settings.reservedBytes(coreCount: cores).multipliedReportingOverflow(
            by: UInt64(cores))
        let said = "vm.overcommit_memory = 2 leaves \(amount(left))"
        if !overflow && needed <= left { return .ok("\(said), shards reserve \(amount(needed))") }
        return .fail(
            "\(said), \(cores) shards reserve \(amount(settings.reservedBytes(coreCount: cores))) each",
            remedy:
                "sysctl -w vm.overcommit_memory=0, or --shard-reserve \(max(64, (left / UInt64(max(1, cores)) / 4) >> 20))mb"
        )
    }

    /// Either setting is a sound choice, so this never warns.
    private static func zeroing(_ found: Surroundings, _: Settings) -> Verdict {
        let choice = "the boot option init_on_alloc=0 trades that hardening for faster large replies"
        return switch found.zeroesAllocations {
        case true?: .ok("init_on_alloc is on; \(choice)")
        case false?: .ok("init_on_alloc is off")
        case nil: .ok("init_on_alloc has the kernel's default; if it is on, \(choice)")
        }
    }

    private static func swap(_ found: Surroundings, _: Settings) -> Verdict {
        guard let bytes = found.swapBytes else { return .unknown("the size of the swap cannot be read") }
        if bytes == 0 { return .ok("no swap") }
        guard let swappiness = found.swappiness else {
            return .unknown("\(amount(bytes)); vm.swappiness cannot be read")
        }
        return swappiness <= 10
            ? .ok("\(amount(bytes)), vm.swappiness = \(swappiness)")
            : .warn("\(amount(bytes)), vm.swappiness = \(swappiness)", remedy: "sysctl -w vm.swappiness=1")
    }

    private static func hugePages(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let mode = found.hugePages else { return .unknown("this kernel has no transparent huge pages") }
        let remedy = "echo madvise > /sys/kernel/mm/transparent_hugepage/enabled"
        switch (mode, settings.hugePages) {
        case ("madvise", _): return .ok("transparent huge pages: madvise")
        case ("never", true):
            return .warn("transparent huge pages: never, so huge-pages yes has no effect", remedy: remedy)
        case ("always", false):
            return .warn("transparent huge pages: always, although huge-pages is no", remedy: remedy)
        case ("always", true):
            return .warn(
                "transparent huge pages: always, which wastes memory on stacks and buffers", remedy: remedy)
        default: return .ok(mode)
        }
    }

    private static func numaBalancing(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let nodes = found.numaNodes else { return .unknown("the number of NUMA nodes cannot be read") }
        if nodes == 1 { return .ok("one NUMA node") }
        guard let balancing = found.numaBalancing else { return .ok("\(nodes) NUMA nodes, no balancing") }
        if balancing == 0 { return .ok("\(nodes) NUMA nodes, kernel.numa_balancing = 0") }
        guard settings.numa && settings.cpuPinning else {
            return .ok("\(nodes) NUMA nodes, left to the kernel's balancing, as numa or cpu-pinning is no")
        }
        return .warn(
            "\(nodes) NUMA nodes, kernel.numa_balancing = \(balancing)",
            remedy: "sysctl -w kernel.numa_balancing=0")
    }
}
