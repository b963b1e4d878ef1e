import Configuration
import Service

extension Doctor {
    static let limitChecks: [Check] = [
        Check(
            name: "locked memory", isForIOUring: true,
            why: "some kernels from 6.14 on count a user's io_uring queues against the memlock limit",
            look: lockedMemory),
        Check(
            name: "open files",
            why: "each client needs a file descriptor; clients beyond the limit are refused",
            look: openFiles),
    ]

    private static func lockedMemory(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let limit = found.lockedMemory, let cores = found.cores(settings) else {
            return .unknown("the limit cannot be read")
        }
        if let version = found.kernelVersion, version < (6, 14) {
            return .ok("not counted before Linux 6.14")
        }
        let needed = UInt64(settings.lockedBytesPerCore) * UInt64(cores)
        let need = "\(cores) rings take \(amount(needed))"
        guard let soft = limit.soft else { return .ok("no limit; \(need)") }
        if found.has(.lockMemory) {
            return .ok("\(amount(soft)), not enforced for this user (CAP_IPC_LOCK); \(need)")
        }
        if case .works = found.ring, soft < smallestRingBytes {
            return .ok("\(amount(soft)); not counted by this kernel")
        }
        if soft >= needed { return .ok("\(amount(soft)); \(need)") }
        let remedy = "ulimit -l \(needed >> 10 + 1), or LimitMEMLOCK=infinity in the systemd unit"
        switch found.ringsFit {
        case true?: return .ok("\(amount(soft)); enough for \(cores) rings on this kernel")
        case false?: return .fail("\(amount(soft)), but \(need)", remedy: remedy)
        case nil: return .warn("\(amount(soft)); \(need) if this kernel counts their queues", remedy: remedy)
        }
    }

    /// Three pages. Where a ring can be had with less, the kernel does not count.
    private static var smallestRingBytes: UInt64 { 12 << 10 }

    private static func openFiles(_ found: Surroundings, _ settings: Settings) -> Verdict {
        guard let limit = found.openFiles, let cores = found.cores(settings) else {
            return .unknown("the limit cannot be read")
        }
        let needed = UInt64(settings.descriptorsNeeded(coreCount: cores))
        let need = "maxclients \(settings.maxClients) on \(cores) cores needs \(needed)"
        if let most = found.openFilesMax, most < needed {
            return .warn("fs.nr_open is \(most); \(need)", remedy: "sysctl -w fs.nr_open=\(needed)")
        }
        // A node raises its own soft limit, and with the privilege the hard one too.
        let reachable = found.has(.raiseLimits) ? nil : limit.hard
        guard let reachable, reachable < needed else { return .ok("enough; \(need)") }
        return .warn(
            "the limit is \(reachable); \(need)",
            remedy: "ulimit -Hn \(needed), or LimitNOFILE=\(needed) in the unit; or maxclients "
                + "\(reachable > needed - UInt64(settings.maxClients) ? reachable - (needed - UInt64(settings.maxClients)) : 1)"
        )
    }

    /// `23.4 GiB`.
    static func amount(_ bytes: UInt64) -> String { Banner.size(bytes) }
}
