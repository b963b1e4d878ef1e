import Glibc
import Hooks
import Reactor
import Synchronization

/// Looks up host names, each on a thread of its own: a name server can be silent for many seconds, and that must delay
/// only the links to that name. Shared by all cores.
///
/// Until it has begun, and so in a simulation, the caller does the lookup itself.
package final class NameResolver: Sendable {
    /// One lookup, shared by all who ask for the same address while it runs.
    package final class Lookup: Sendable {
        fileprivate let result = Mutex<Outcome?>(nil)

        /// Nil while it runs.
        package var outcome: Outcome? { result.withLock { $0 } }
    }

    package enum Outcome: Sendable {
        case found(RemoteAddress)
        case failed(reason: String)

        /// Blocks unless the host is numeric.
        init(host: String, port: UInt16) {
            do { self = .found(try RemoteAddress(host: host, port: port)) } catch {
                self = .failed(reason: error.reason)
            }
        }
    }

    /// Further lookups fail at once.
    private static let lookupsMax = 256

    /// Starts the threads, which would otherwise inherit the CPU and priority of a core.
    private let starter = DiskThread()
    private let hasBegun = Atomic(false)
    private let running = Mutex<[String: Lookup]>([:])

    package init() {}

    package func begin() throws(PinnedThread.Failure) {
        try starter.begin(name: "resolver")
        hasBegun.store(true, ordering: .releasing)
    }

    /// A numeric host has its outcome at once.
    package func lookUp(host: String, port: UInt16) -> Lookup {
        let (key, new) = ("\(host):\(port)", Lookup())
        if RemoteAddress.isNumeric(host) {
            new.result.withLock { $0 = Outcome(host: host, port: port) }
            return new
        }
        let shared: Lookup? = running.withLock { running in
            if running[key] == nil, running.count < Self.lookupsMax { running[key] = new }
            return running[key]
        }
        guard let shared else {
            new.result.withLock { $0 = .failed(reason: "too many host names are being looked up") }
            return new
        }
        guard shared === new else { return shared }
        guard hasBegun.load(ordering: .acquiring) else {
            finish(key, with: Outcome(host: host, port: port))
            return new
        }
        starter.perform {
            do {
                _ = try PinnedThread(name: "lookup") {
                    pthread_detach(pthread_self())
                    self.finish(key, with: Outcome(host: host, port: port))
                }
            } catch {
                self.finish(key, with: .failed(reason: "\(error)"))
            }
        }
        return new
    }

    private func finish(_ key: String, with outcome: Outcome) {
        running.withLock { $0.removeValue(forKey: key) }?.result.withLock { $0 = outcome }
    }
}
