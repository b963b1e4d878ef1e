import CShims
import Glibc
import Synchronization

/// Marks that a node has stopped listening but may still write to its working directory. Shared between threads.
///
/// It is a lock on the directory itself, on the byte whose offset is the node's port. So it needs no file, ends with the
/// process, reaches other containers that mount the directory, and does not concern nodes with other ports.
package final class ShutdownLock: Sendable {
    private let descriptor = Mutex<Int32?>(nil)

    package init() {}

    /// Holds the lock until `release` or the end of the process. Does nothing if it is held already.
    package func acquire(port: UInt16) throws(DiskError) {
        try descriptor.withLock { held throws(DiskError) in
            guard held == nil else { return }
            let directory = Self.openDirectory()
            guard directory >= 0 else { throw DiskError.current }
            guard coronet_lock_byte(directory, Int64(port)) == 0 else {
                let failure = DiskError.current
                _ = close(directory)
                throw failure
            }
            held = directory
        }
    }

    package func release() {
        if let held = descriptor.withLock({ $0.take() }) { _ = close(held) }
    }

    /// Whether a node with this port is shutting down in the working directory. False if it cannot be locked at all.
    package static func isHeld(port: UInt16) -> Bool {
        let directory = openDirectory()
        guard directory >= 0 else { return false }
        defer { _ = close(directory) }
        return coronet_byte_is_locked(directory, Int64(port)) == 1
    }

    private static func openDirectory() -> Int32 { unsafe open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC) }
}
