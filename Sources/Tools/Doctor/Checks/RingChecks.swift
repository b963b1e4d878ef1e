import Configuration
import Reactor

extension Doctor {
    static let ringChecks: [Check] = [
        Check(
            name: "kernel", isForIOUring: true,
            why: "the io_uring backend needs DEFER_TASKRUN and multishot receive, available from Linux 6.1",
            look: kernel),
        Check(
            name: "io_uring", isForIOUring: true,
            why: "io_uring batches each core's network and file I/O into few system calls",
            look: ring),
        Check(
            name: "io_uring sysctl", isForIOUring: true,
            why: "kernel.io_uring_disabled disables io_uring for unprivileged users (1) or for everyone (2)",
            look: ringsDisabled),
        Check(
            name: "seccomp", isForIOUring: true,
            why: "a container's seccomp filter can block io_uring, CPU pinning and NUMA binding",
            look: seccomp),
    ]

    private static func kernel(_ found: Surroundings, _: Settings) -> Verdict {
        guard let release = found.kernelRelease else { return .unknown("the release cannot be read") }
        guard let version = found.kernelVersion else {
            return .unknown("'\(release)' is not a Linux version")
        }
        guard version >= (6, 1) else {
            return .fail("Linux \(release)", remedy: "run Linux 6.1 or newer")
        }
        return .ok("Linux \(release)")
    }

    private static func ring(_ found: Surroundings, _: Settings) -> Verdict {
        switch found.ring {
        case .refused(let cause, let remedy): return .fail(cause, remedy: remedy)
        case .works(let present, let absent):
            let missed = absent.filter { !RingFeatures.optionalNames.contains($0) }
            guard missed.isEmpty else {
                return .warn(
                    "available, but without \(missed.joined(separator: ", "))",
                    remedy: "run a standard Linux 6.1 or newer")
            }
            let newer = absent.isEmpty ? "" : "; a newer kernel adds \(absent.joined(separator: ", "))"
            return .ok("available: \(present.joined(separator: ", "))" + newer)
        }
    }

    private static func ringsDisabled(_ found: Surroundings, _: Settings) -> Verdict {
        switch found.ringsDisabled {
        case nil: .ok("this kernel has no such setting")
        case 0: .ok("kernel.io_uring_disabled = 0")
        case 1:
            .warn(
                "kernel.io_uring_disabled = 1: only privileged users and the group kernel.io_uring_group may use io_uring",
                remedy: "sysctl -w kernel.io_uring_disabled=0")
        case let value?:
            .fail("kernel.io_uring_disabled = \(value)", remedy: "sysctl -w kernel.io_uring_disabled=0")
        }
    }

    private static func seccomp(_ found: Surroundings, _: Settings) -> Verdict {
        guard let mode = found.seccompMode else { return .unknown("the mode cannot be read") }
        if mode == 0 { return .ok("no filter") }
        guard case .refused = found.ring else { return .ok("a filter is active and allows io_uring") }
        return .fail(
            "a filter is active and io_uring is blocked",
            remedy:
                "allow io_uring_setup, io_uring_enter, io_uring_register, sched_setaffinity and mbind in the "
                + "container's profile; for a trial: docker run --security-opt seccomp=unconfined")
    }
}
