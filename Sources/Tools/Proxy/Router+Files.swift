import Synchronization

// The limit of open files. As it comes near, new clients are refused first, then connections that one client has to itself.
// The connections that all clients share can use the rest.
extension Router {
    var hasFileForClient: Bool { freeFiles > filesForSharedBackends + fileLimit / 8 }

    func hasFile(for backend: Backend) -> Bool {
        freeFiles > (backend.owner == nil ? 0 : filesForSharedBackends)
    }

    private var fileLimit: Int { context.fileLimit.load(ordering: .relaxed) }

    private var threadCount: Int { options.cpus?.count ?? 1 }

    /// Without those for the log, the metrics, reading the topology, and each thread's ring and listeners.
    private var freeFiles: Int {
        let others = 24 + map.topology.nodes.count + threadCount * (6 + 3 * options.bind.count)
        return fileLimit - others - context.socketCount.load(ordering: .relaxed)
    }

    /// One for each thread, endpoint and protocol version.
    private var filesForSharedBackends: Int { min(2 * threadCount * map.endpoints.count, fileLimit / 2) }
}
