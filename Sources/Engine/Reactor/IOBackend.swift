/// The kernel interface behind an `IORing`. Rings that wake each other must use the same one.
package enum IOBackend: String, Sendable {
    /// io_uring if it is available, otherwise epoll.
    case auto
    case ioUring = "io_uring"
    case epoll
}

extension IORing {
    /// Makes a ring for the calling thread. `features.backend` tells what `.auto` chose.
    package static func make(_ configuration: RingConfiguration, backend: IOBackend) throws(RingError)
        -> IORing
    {
        if backend != .epoll {
            do {
                return try IORing(configuration)
            } catch {
                if backend == .ioUring { throw error }
            }
        }
        return try IORing(overEpoll: configuration)
    }
}
