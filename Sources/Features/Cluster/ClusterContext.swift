import ClusterProtocol
import Configuration
import Glibc
import Hooks
import Reactor
import Service
import Synchronization

/// What the cores of a cluster node share.
package final class ClusterContext: Sendable {
    package struct Failure: Error {
        package let message: String
    }

    /// Far more than the largest cluster needs.
    private static let fileBytesMax = 16 << 20

    /// Absolute, because `dir` can change.
    let path: String
    /// nodes.conf as found or created at the start. It parses.
    let initialText: String
    package let stripeWidth: Int
    /// Makes a simulated node repeatable.
    let seed: UInt64?
    let disk: any Disk
    /// Saves nodes.conf and nothing else: a vote leaves only after that, so no other work may queue before it.
    package let fileThread = DiskThread(HoldPoint("nodes-file", diskTask: "save nodes.conf"))
    /// The source of a slot migration is about to give the slots up. Their requests wait.
    package let handOverPoint = HoldPoint("slot-handover")
    /// Where a new core joins the list of routes. No request takes this lock.
    let latestRoutes = Mutex(PublishedRoutes(Routes()))
    /// Bus connections and the bytes of their buffers, for INFO; as of the last tick.
    package let linkCount = Atomic<Int>(0)
    package let linkBytes = Atomic<Int>(0)
    /// nodes.conf cannot be saved, and no more messages may wait for it (`HeldMessages`).
    package let refusesMessages = Atomic<Bool>(false)
    /// The node has other members, and joins their bus once it has loaded its data. Until then no pub/sub message leaves or reaches it.
    package let awaitsBus = Atomic<Bool>(false)
    /// The last attempt to save nodes.conf has failed.
    package let cannotSave = Atomic<Bool>(false)
    /// Set by the main thread before a stop. The bus looks at every tick, and clears it when it has handed over, or cannot.
    package let isAskedToDepart = Atomic<Bool>(false)
    /// As of the bus's last turn, for `SHUTDOWN SAFE`.
    package let ownsSlots = Atomic<Bool>(false)

    /// Reads nodes.conf, or creates it with a new node ID.
    package init(_ settings: Settings, disk: any Disk, seed: UInt64? = nil) throws(Failure) {
        let path = absolutePath(settings.cluster.fileName)
        var text = try Self.read(path, disk)
        if text.isEmpty {
            var random = Self.generator(seed: seed.map { ~$0 })
            text = NodesFile(newNode: NodeID(using: &random)).text
        }
        try Self.check(text, at: path)
        if let error = disk.replaceFile(path, with: text) {
            throw Failure(message: "cannot write \(path): \(error)")
        }
        (self.path, initialText, stripeWidth, self.seed) = (path, text, settings.cluster.stripeWidth, seed)
        self.disk = disk
    }

    /// For the node of this process; nil outside cluster mode.
    package static func open(_ settings: Settings) throws(Failure) -> ClusterContext? {
        guard settings.cluster.isOn else { return nil }
        // The lock is on a file of its own, since nodes.conf is replaced at every save. It is held until the process ends.
        let path = absolutePath(settings.cluster.fileName)
        let descriptor = unsafe Glibc.open(path + ".lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        guard descriptor >= 0, flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
            let code = errno
            throw Failure(
                message: code == EWOULDBLOCK
                    ? "\(path) is in use by another node; give each node its own dir or cluster-config-file"
                    : "cannot lock \(path).lock: \(errorName(code))")
        }
        return try ClusterContext(settings, disk: SystemDisk())
    }

    /// Why the node could not start from its nodes.conf; nil if it could. Changes nothing.
    package static func obstacle(to settings: Settings) -> String? {
        guard settings.cluster.isOn else { return nil }
        let path = absolutePath(settings.cluster.fileName)
        do {
            let text = try read(path, SystemDisk())
            if !text.isEmpty { try check(text, at: path) }
            return nil
        } catch {
            return error.message
        }
    }

    /// The path of nodes.conf, if a running node has locked it.
    package static func lockedFile(_ settings: Settings) -> String? {
        guard settings.cluster.isOn else { return nil }
        let path = absolutePath(settings.cluster.fileName)
        // Safe: open reads the path during the call only.
        let descriptor = unsafe Glibc.open(path + ".lock", O_RDONLY | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { _ = Glibc.close(descriptor) }
        return flock(descriptor, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK ? path : nil
    }

    private static func check(_ text: String, at path: String) throws(Failure) {
        do throws(NodesFile.Failure) {
            _ = try NodesFile(parsing: text)
        } catch {
            throw Failure(
                message:
                    "\(path): line \(error.line): \(error.reason). Repair the file, or move it away to start as a new node"
            )
        }
    }

    static func generator(seed: UInt64?) -> any RandomNumberGenerator {
        if let seed { SimulatedRandom(seed: seed) } else { SystemRandomNumberGenerator() }
    }

    private static func read(_ path: String, _ disk: any Disk) throws(Failure) -> String {
        do throws(DiskError) {
            let size = try disk.size(path)
            guard size <= fileBytesMax else { throw DiskError(errno: EFBIG) }
            return size == 0 ? "" : String(decoding: try disk.read(path, from: 0, count: size), as: UTF8.self)
        } catch {
            guard error == .notFound else { throw Failure(message: "cannot read \(path): \(error)") }
            return ""
        }
    }
}
