import Configuration
import Hooks
import Logging

// What `loglevel` says beyond notice. Verbose: who comes and goes. Debug: what each core has, every five seconds.
extension CoreState {
    /// Nil where nobody reads such lines: they are not even made then.
    private func logger(at level: Settings.LogLevel) -> Logger? {
        node.sink.level == .debug || node.sink.level == level ? logger : nil
    }

    /// A client has come.
    func reportAccepted(_ index: ConnectionIndex) {
        logger(at: .verbose)?.info(
            "client accepted", metadata: ["id": "\(connections[index].id)", "addr": "\(peerAddress(index))"])
    }

    /// A client goes, whoever wanted that.
    func reportClosed(_ index: ConnectionIndex) {
        logger(at: .verbose)?.info("client closed", metadata: ["id": "\(connections[index].id)"])
    }

    /// Once a second.
    func reportUse() {
        guard panel.rounds.load(ordering: .relaxed) % 5 == 0 else { return }
        logger(at: .debug)?.debug(
            "\(connectionCount) clients, \(shard.keyCount) keys, \(shard.usedBytes) bytes in use")
    }
}
