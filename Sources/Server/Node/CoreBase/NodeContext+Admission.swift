import Logging
import Reactor

// A node that writes its last snapshot takes no new clients: they would be dropped a moment later, and whoever is refused at
// once turns to another node. The Unix socket cannot be opened again if the snapshot fails: it serves until that is there.
extension NodeContext {
    /// Whoever connects over TCP from now on is refused by the kernel. The ports stay taken, in case the node goes on.
    package func refuseClients() {
        lockForShutdown()
        isRefusingClients.store(true, ordering: .relaxed)
        // The snapshot waits for a long script, and an operator must be able to connect and end that.
        guard scripting.running.oldest == nil else { return }
        for listener in listeners {
            Listener.shut(listener)
            Listener.reservePort(listener)
        }
    }

    /// The node goes on after all.
    package func admitClients() {
        defer { shutdownLock.release() }
        isRefusingClients.store(false, ordering: .relaxed)
        let backlog = settings.tcpBacklog
        for listener in listeners {
            do throws(Listener.Failure) {
                try Listener.reopen(listener, backlog: backlog)
            } catch {
                logger.critical("\(error)")
            }
        }
    }
}

extension NodeContext {
    /// Makes a successor wait. Must come before the listeners are shut.
    func lockForShutdown() {
        guard disk is SystemDisk else { return }
        do {
            try shutdownLock.acquire(port: settings.port)
        } catch {
            logger.warning(
                "cannot lock the data directory (\(error)): do not restart before this process has exited")
        }
    }
}
