import CShims
import Glibc

/// The setup flags that we would like, and the order in which we do without them.
struct RingSetup: OptionSet, Sendable {
    let rawValue: UInt32
    /// SQEs are taken in ring order: one cache line less per submission. Linux 6.6.
    static let noIndexArray = RingSetup(rawValue: UInt32(coronet_setup_no_sqarray))
    /// Completions come into being only while we are in enter: no interrupted computation, better batches. 6.1.
    static let deferredTaskRun = RingSetup(rawValue: IORING_SETUP_DEFER_TASKRUN)
    /// One thread submits: no locks inside. 6.0.
    static let singleIssuer = RingSetup(rawValue: IORING_SETUP_SINGLE_ISSUER)
    /// No interrupt to run task work; a flag says that there is some. 5.19.
    static let cooperativeTaskRun = RingSetup(rawValue: IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG)
    /// A bad submission does not stop those behind it. 5.18.
    static let submitAll = RingSetup(rawValue: IORING_SETUP_SUBMIT_ALL)

    /// Newest first: the order of `peel`. Deferred task run needs the single issuer, so it goes before it.
    static let peelOrder: [(RingSetup, name: String)] = [
        (.noIndexArray, "no index array"), (.deferredTaskRun, "deferred task run"),
        (.singleIssuer, "single issuer"),
        (.cooperativeTaskRun, "cooperative task run"), (.submitAll, "submit all"),
    ]

    /// All of them.
    static let best: RingSetup = [
        .noIndexArray, .deferredTaskRun, .singleIssuer, .cooperativeTaskRun, .submitAll,
    ]

    /// For io_uring_setup.
    var flags: UInt32 { rawValue }

    /// Gives up the newest flag that is left. False if there is none.
    mutating func peel() -> Bool {
        for (flag, _) in Self.peelOrder where contains(flag) {
            remove(flag)
            return true
        }
        return false
    }
}

/// What this kernel grants a ring: logged at start, shown in INFO.
package struct RingFeatures: Sendable, CustomStringConvertible {
    /// The kernel's release.
    package let kernel: String
    let setup: RingSetup
    /// The backend in use; never `.auto`.
    package let backend: IOBackend
    /// Registered buffers use up a limit that this user's other rings need in order to start.
    package internal(set) var sharesLockedMemory = false
    /// Enter finds the ring by index.
    package internal(set) var registeredRing = false
    /// Waiting does not count as waiting for a disk.
    package internal(set) var noIOWait = false
    /// Writes may come from memory that the kernel has mapped once.
    package internal(set) var registeredBuffers = false

    /// A wait for several completions may end with fewer after a while; see `Coalescing`.
    package internal(set) var minimumWaits = false

    /// A send may report nothing but its failure; see `IORing+Send`.
    package internal(set) var silentSends = true

    /// The notification of a zero-copy send says whether the kernel copied after all.
    var reportsCopies = false

    /// The options that were asked for, and whether each is active.
    private var options: [(name: String, present: Bool)] = []

    mutating func note(_ option: String, isActive: Bool) { options.append((option, isActive)) }

    init(kernel: String, setup: RingSetup, backend: IOBackend = .ioUring) {
        self.backend = backend
        self.kernel = kernel
        self.setup = setup
    }

    /// Operations without which there is no loop, and what they are called in a message.
    static let neededOperations = [
        (IORING_OP_ACCEPT.rawValue, "accepting through the ring"),
        (IORING_OP_RECV.rawValue, "receiving through the ring"),
        (IORING_OP_SEND.rawValue, "sending through the ring"),
        (IORING_OP_ASYNC_CANCEL.rawValue, "cancelling operations"),
        (IORING_OP_CLOSE.rawValue, "closing through the ring"),
        (IORING_OP_MSG_RING.rawValue, "messages between rings"),
        (IORING_OP_OPENAT.rawValue, "opening files through the ring"),
        (IORING_OP_READ.rawValue, "reading files through the ring"),
        (IORING_OP_WRITE.rawValue, "writing files through the ring"),
        (IORING_OP_WRITE_FIXED.rawValue, "writing registered memory"),
        (IORING_OP_FSYNC.rawValue, "syncing files through the ring"),
    ]

    /// Those that kernels newer than the oldest we run on have added: good to have, nothing to repair.
    package static let optionalNames: Set = [
        "no index array", "no iowait", "minimum waits", "silent sends",
    ]

    /// The features that are there, in words.
    package var names: String { vector.filter(\.present).map(\.name).joined(separator: ", ") }

    /// Every feature by name with whether it is there, in a fixed order.
    package var vector: [(name: String, present: Bool)] {
        if backend == .epoll { return [("file I/O on worker threads", true)] + options }
        return RingSetup.peelOrder.reversed().map { (name: $0.name, present: setup.contains($0.0)) } + [
            ("registered ring", registeredRing), ("no iowait", noIOWait),
            ("minimum waits", minimumWaits),
            ("registered buffers", registeredBuffers),
            ("silent sends", silentSends),
            // Without these a ring is refused, so a ring that is there has them.
            ("buffer ring", true), ("multishot accept", true), ("multishot receive", true),
            ("ring messages", true),
        ] + options
    }

    /// One line: `io_uring on Linux 6.18: submit all, single issuer, ...; without: silent sends`.
    package var description: String {
        let absent = vector.filter { !$0.present }.map { $0.name }.joined(separator: ", ")
        return "\(backend.rawValue) on Linux \(kernel): \(names)"
            + (absent.isEmpty ? "" : "; without: \(absent)")
    }
}
