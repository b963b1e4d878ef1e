import ArgumentParser
import ClusterAdmin
import Wire

/// `coronet keys`.
struct KeysCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "keys",
        abstract: "Show which key prefixes take the memory of a cluster or a node.",
        discussion: """
            It reads a random sample of the keys, and suggests key-group lines. \
            From about 3 MiB of their values it estimates what value-compression would save.
            """)

    @Argument(
        help: ArgumentHelp("Any node of a cluster, or a standalone node.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress
    @Option(help: "Keys to draw. Four times as many halve the margins.")
    var samples = 10_000
    @Option(help: "Prefixes to show.")
    var top = 20
    @OptionGroup var login: ClusterLogin

    func validate() throws {
        guard (100...1_000_000).contains(samples) else {
            throw ValidationError("--samples must be from 100 to 1000000.")
        }
        guard (1...1000).contains(top) else { throw ValidationError("--top must be from 1 to 1000.") }
    }

    func run() {
        ClusterCommand.perform {
            try KeyReport.run(node, samples: samples, top: top, client: login.client, say: Terminal.say)
        }
    }
}
