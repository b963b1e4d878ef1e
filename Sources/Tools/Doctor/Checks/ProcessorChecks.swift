import Configuration

extension Doctor {
    static let processorChecks: [Check] = [
        Check(
            name: "CPUs",
            why:
                "each core needs a CPU; the node does not start if one that cpus names is not allowed",
            look: cpus
        ),
        Check(
            name: "CPU quota",
            why: "a node that exhausts its CPU quota is throttled until the next period",
            look: quota),
        Check(
            name: "real-time priority",
            why: "with core-realtime yes, a node that may not use it does not start",
            look: realtime),
        Check(
            name: "CPU governor",
            why: "power-saving governors delay the first requests after a pause",
            look: governor),
        Check(
            name: "clock source",
            why:
                "the event loop reads the clock constantly, and slow clock sources need a system call each time",
            look: clock),
    ]

    private static func cpus(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let allowed = found.allowedCPUs else { return .unknown("the affinity cannot be read") }
        let absent = settings.cpus.filter { !allowed.contains($0) && !found.pinnableCPUs.contains($0) }
        guard absent.isEmpty || !settings.cpuPinning else {
            return .fail(
                "cpus names \(CPUList.text(absent)), where this process may not run",
                remedy: "--cpus \(CPUList.text(allowed)), or allow them: taskset, AllowedCPUs=, the cpuset")
        }
        let cores =
            settings.cpus.isEmpty
            ? Array(allowed.prefix(found.cores(settings) ?? allowed.count)) : settings.cpus
        guard cores.count <= 1024 else {
            return .fail("\(cores.count) CPUs; a node has at most 1024 cores", remedy: "--cpus 0-1023")
        }
        let all = found.onlineCPUs.map { " of \($0.count) online" } ?? ""
        return .ok(
            "\(cores.count == 1 ? "a core" : "\(cores.count) cores") on CPU \(CPUList.text(cores))\(all)")
    }

    private static func quota(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let quota = found.processorQuota else { return .ok("none") }
        guard let cores = found.cores(settings) else { return .unknown("the affinity cannot be read") }
        let said = "the cgroup quota is \((quota * 10).rounded() / 10) CPUs"
        if quota >= Double(cores) { return .ok(said) }
        return .warn(
            "\(said) for \(cores) cores",
            remedy:
                "give the node whole CPUs instead of a quota (AllowedCPUs=, docker run --cpuset-cpus), or --cpus for "
                + "\(max(1, Int(quota)))")
    }

    /// Only the permission. Whether the setting suits the host is for `coronet-tune`, which knows the NIC's interrupts.
    private static func realtime(_ found: Surroundings, _ settings: Settings) -> Verdict {
        let said = "core-realtime \(settings.realtime.rawValue)"
        // A shell lacks it even where the service has it.
        guard settings.realtime != .yes || found.has(.raisePriority) || found.realtimePriority?.soft != 0
        else {
            return .unknown(
                "\(said), which this process may not use; outside the packaged service, the node needs ulimit -r 1"
            )
        }
        return .ok("\(said); coronet-tune config says whether yes suits this host")
    }

    private static func governor(_ found: Surroundings, _: Settings) -> Verdict {
        if found.governors.isEmpty {
            return .unknown("no cpufreq interface (normal in a virtual machine)")
        }
        let list = found.governors.joined(separator: ", ")
        return found.governors == ["performance"]
            ? .ok(list) : .warn(list, remedy: "cpupower frequency-set -g performance")
    }

    /// Clocks that a program can read without asking the kernel.
    private static let fastClocks: Set<String> = [
        "tsc", "kvm-clock", "hyperv_clocksource_tsc_page", "arch_sys_counter",
    ]

    private static func clock(_ found: Surroundings, _: Settings) -> Verdict {
        guard let source = found.clockSource else { return .unknown("the clock source cannot be read") }
        return fastClocks.contains(source)
            ? .ok(source)
            : .warn(
                source,
                remedy:
                    "echo tsc > /sys/devices/system/clocksource/clocksource0/current_clocksource, if available_clocksource lists it"
            )
    }
}
