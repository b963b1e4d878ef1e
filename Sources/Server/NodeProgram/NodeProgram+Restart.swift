import Configuration
import Logging
import Reactor
import Service

extension NodeProgram {
    /// Opens the listeners once no earlier node with this port and directory is still shutting down. Loading before then
    /// would serve an old snapshot, and later overwrite the new one.
    /// - Returns: nil if a signal ended the wait.
    static func openListeners(_ settings: Settings, coreCount: Int, _ sink: LogSink) throws(NodeListeners
        .Failure)
        -> NodeListeners?
    {
        while waitForPredecessor(port: settings.port, sink) {
            // The earlier node may begin its shutdown while the ports are being bound.
            do {
                let listeners = try NodeListeners.open(settings, coreCount: coreCount)
                if !ShutdownLock.isHeld(port: settings.port) { return listeners }
                listeners.close()
            } catch {
                if !ShutdownLock.isHeld(port: settings.port) { throw error }
            }
        }
        return nil
    }

    private static func waitForPredecessor(port: UInt16, _ sink: LogSink) -> Bool {
        guard ShutdownLock.isHeld(port: port) else { return true }
        sink.logger().notice(
            "the previous node with port \(port) in this directory is shutting down: waiting for it")
        while ShutdownLock.isHeld(port: port) {
            switch Signals.next(withinNanos: 20_000_000) {
            case .stop: return false
            case .reopenLog: sink.reopen()
            case .nothing, .coreEnded: break
            }
        }
        return true
    }
}
