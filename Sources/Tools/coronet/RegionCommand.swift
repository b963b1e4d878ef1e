import ArgumentParser
import ClusterAdmin
import Wire

struct RegionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "region", abstract: "Inspect the links between regions, or switch the active region.",
        subcommands: [Status.self, Promote.self])

    struct Status: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show a region's role and the state, lag and conflicts of its links.",
            discussion: "The exit status is 1 if a node does not answer, or a link is down or stopped.")

        @Argument(
            help: ArgumentHelp("Any node of the region.", valueName: "host:port"),
            transform: { try NodeAddress(parsing: $0) })
        var node: NodeAddress
        @OptionGroup var login: ClusterLogin

        func run() throws {
            var isHealthy = true
            ClusterCommand.perform {
                let region = try RegionView(around: node, client: login.client)
                region.lines.forEach(Terminal.say)
                isHealthy = region.isHealthy
            }
            if !isHealthy { throw ExitCode.failure }
        }
    }

    struct Promote: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Make a passive region the active one.",
            discussion:
                "The active region pauses its writes until this one has them all, and then becomes passive.")

        @Argument(
            help: ArgumentHelp("Any node of the region to promote.", valueName: "host:port"),
            transform: { try NodeAddress(parsing: $0) })
        var node: NodeAddress
        @Flag(help: "Take over without the active region. Writes that have not arrived from it are lost.")
        var force = false
        @Option(help: "Seconds to wait for this region to catch up.")
        var timeout = 30
        @OptionGroup var login: ClusterLogin

        func validate() throws {
            guard (1...3600).contains(timeout) else {
                throw ValidationError("--timeout must be from 1 to 3600.")
            }
        }

        func run() {
            ClusterCommand.perform {
                try RegionPromotion(
                    of: node, client: login.client, timeoutSeconds: timeout, say: Terminal.say
                ).run(force: force)
            }
        }
    }
}
