import Configuration

extension Doctor {
    static let networkChecks: [Check] = [
        Check(
            name: "accept queue",
            why:
                "net.core.somaxconn caps tcp-backlog; connections that overflow the queue are delayed by a second",
            look: acceptQueue),
        Check(
            name: "NIC queues",
            why:
                "one CPU handles all packets of a receive queue, so too few queues become a bottleneck",
            look: queues),
    ]

    private static func acceptQueue(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let most = found.acceptQueueMax else { return .unknown("net.core.somaxconn cannot be read") }
        let said = "net.core.somaxconn = \(most), tcp-backlog \(settings.tcpBacklog)"
        return most >= settings.tcpBacklog
            ? .ok(said) : .warn(said, remedy: "sysctl -w net.core.somaxconn=\(settings.tcpBacklog)")
    }

    private static func queues(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let devices = found.devices, let cores = found.cores(settings) else {
            return .unknown("the network devices cannot be read")
        }
        if devices.isEmpty { return .unknown("no physical NIC is up") }
        let said = devices.map {
            "\($0.name) has \($0.receiveQueues) RX queue(s)\($0.spreadsPackets ? " and RPS" : "")"
        }
        .joined(separator: ", ")
        for device in devices where !device.spreadsPackets {
            let needed = queuesNeeded(by: device, cores: cores, found, settings)
            guard device.receiveQueues < needed else { continue }
            return .warn(
                "\(said); \(cores) cores",
                remedy:
                    "follow coronet-cpu-layout and coronet-tune; or ethtool -L \(device.name) combined \(needed), "
                    + "or if the NIC has no more queues, enable RPS: "
                    + "echo \(mask(cores)) > /sys/class/net/\(device.name)/queues/rx-0/rps_cpus"
            )
        }
        return .ok("\(said); \(cores) cores")
    }

    /// How many cores one CPU can serve if it only handles interrupts. `tuning/tuner/layout.py` has the same number.
    private static let coresPerInterruptCPU = 16

    /// The fewest receive queues that suit the node. Interrupts stay on the NIC's NUMA node, so only the cores there
    /// count. Each needs a queue, unless the node leaves CPUs of that NUMA node free to handle interrupts.
    private static func queuesNeeded(
        by device: Surroundings.NetworkDevice, cores: Int, _ found: Surroundings, _ settings: Settings
    ) -> Int {
        let used = Set(settings.cpus.isEmpty ? Array((found.allowedCPUs ?? []).prefix(cores)) : settings.cpus)
        let online = Set(found.onlineCPUs ?? [])
        let near = used.isDisjoint(with: device.localCPUs) ? online.union(used) : Set(device.localCPUs)
        let nearCores = near.intersection(used).count
        let hasFreeCPUs = !near.intersection(online).isSubset(of: used)
        return hasFreeCPUs ? max(1, nearCores / coresPerInterruptCPU) : nearCores
    }

    /// The first `count` CPUs as the kernel writes masks: groups of 32 bits, the highest first.
    static func mask(_ count: Int) -> String {
        var groups: [String] = []
        var rest = count
        while rest > 0 {
            let bits = min(32, rest)
            groups.append(String(UInt64(1) << UInt64(bits) - 1, radix: 16))
            rest -= bits
        }
        return groups.reversed().joined(separator: ",")
    }
}
