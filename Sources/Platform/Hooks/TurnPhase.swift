/// What a core spends the time of a turn on.
package enum TurnPhase: Int, CaseIterable, Sendable {
    /// The kernel's work in the turn's one system call: the last turn's sends, and the receives of this one.
    case network
    /// Parsing requests, and opening and closing connections.
    case receive
    case commands
    case eviction
    case snapshot
    case replication
    case aof
    /// Expiry, the cluster bus and whatever else nobody has asked for.
    case background
    /// Handing replies to the ring, and mail to other cores.
    case replies
    /// The thread did not run while it wrote the AOF.
    case diskWait
    /// It did not run in another phase: the CPU went to another thread, or to the host.
    case offCPU

    package var name: String {
        switch self {
        case .diskWait: "disk-wait"
        case .offCPU: "off-cpu"
        default: "\(self)"
        }
    }
}
