import Reactor
import Synchronization

/// Makes all cores use one I/O backend, which they need to wake each other. io_uring may fail on only some of them, for
/// example when the locked-memory limit runs out. Shared; used at start only.
package final class BackendAgreement: Sendable {
    private let coreCount: Int
    private let state = Mutex<(reported: Set<Int>, failure: RingError?)>(([], nil))
    private let complete = Semaphore()

    init(coreCount: Int) { self.coreCount = coreCount }

    /// Why `io-backend auto` fell back to epoll.
    package var failure: RingError? { state.withLock { $0.failure } }

    /// Makes the calling core's ring. With `.auto`, waits until every core has tried io_uring.
    package func makeRing(_ configuration: RingConfiguration, _ backend: IOBackend, for core: CoreID)
        throws(RingError) -> IORing
    {
        guard backend == .auto else { return try IORing.make(configuration, backend: backend) }
        do {
            let ring = try IORing.make(configuration, backend: .ioUring)
            report(core)
            complete.wait()
            if failure == nil { return ring }
        } catch {
            report(core, failure: error)
        }
        return try IORing.make(configuration, backend: .epoll)
    }

    /// The core has tried io_uring, or never will. Only its first report counts.
    func report(_ core: CoreID, failure: RingError? = nil) {
        let isLast = state.withLock { state in
            guard state.reported.insert(core.index).inserted else { return false }
            state.failure = state.failure ?? failure
            return state.reported.count == coreCount
        }
        if isLast { for _ in 0..<coreCount { complete.signal() } }
    }
}
