import ArgumentParser
import ClusterAdmin
import Wire

/// `coronet top`.
struct TopCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Watch a cluster or a node: load, hit rate, latency, memory, lag, hot keys.",
        discussion: "The arrow keys scroll, and q quits. Without a terminal it prints one view and exits.")

    @Argument(
        help: ArgumentHelp(
            "Any node of a cluster, or a standalone node; 127.0.0.1:6379 by default.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var node = NodeAddress(host: "127.0.0.1", port: 6379)
    @Option(help: "Seconds between two samples.")
    var interval = 1.0
    @Flag(help: "Print one view and exit.")
    var once = false
    @OptionGroup var login: ClusterLogin

    func validate() throws {
        guard (0.1...3600).contains(interval) else {
            throw ValidationError("--interval must be from 0.1 to 3600.")
        }
    }

    func run() {
        ClusterCommand.perform {
            try Top.run(node, intervalMillis: UInt64(interval * 1000), once: once, say: Terminal.say) {
                [login] in
                login.client
            }
        }
    }
}
