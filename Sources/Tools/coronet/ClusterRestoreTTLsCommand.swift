import ArgumentParser
import Configuration
import Import
import Wire

struct ClusterRestoreTTLsCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore-ttls",
        abstract: "Repair TTLs that an import by version 0.8.0 or earlier has left.",
        discussion: """
            Those versions postponed the target's TTLs until the import ended, also in its snapshots. This command sets them right, and can be repeated. \
            Do not run it while the import still runs. Only SIGKILL and --timeout stop it.
            """)

    @Argument(
        help: "Any node of the import's target, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var target: NodeAddress

    @Option(help: "The database that the import has filled.")
    var database = 0

    @Option(help: "Seconds to wait for a target that does not serve.")
    var timeout = 300

    @Flag(help: "Print one JSON object for each event.")
    var json = false

    @OptionGroup var login: ClusterLogin

    func validate() throws {
        try ClusterPlanOptions.validate(timeout: timeout)
        guard (0..<1024).contains(database) else {
            throw ValidationError("--database must be from 0 to 1023.")
        }
    }

    func run() {
        ImportInterrupts.ignoreAll()
        let endpoint = Endpoint(
            target, user: login.user, password: login.effectivePassword, tls: login.tls.source)
        var options = ImportOptions(source: [], target: endpoint)
        (options.targetDatabase, options.timeoutSeconds) = (database, timeout)
        let show = Terminal.progressPrinter(redraws: !json)
        ClusterCommand.perform {
            do {
                try DeadlineRestorer(options).run {
                    show(json ? $0.json.encoded : $0.text, $0.name != "progress")
                }
            } catch  where json {
                Terminal.say(
                    JSON.members([("event", .text("error")), ("message", .text("\(error)"))]).encoded)
                throw error
            }
        }
    }
}
