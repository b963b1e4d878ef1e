import ArgumentParser
import ClusterAdmin
import Wire

/// What the commands that change a cluster have in common: show the plan, ask, apply.
struct ClusterPlanOptions: ParsableArguments {
    @Flag(help: "Print the plan, but change nothing.")
    var dryRun = false

    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.")
    var yes = false

    @Option(help: "Seconds to wait for nodes to meet, sync or agree.")
    var timeout = 300

    @OptionGroup var login: ClusterLogin

    func validate() throws { try Self.validate(timeout: timeout) }

    static func validate(timeout: Int) throws {
        guard (1...86400).contains(timeout) else {
            throw ValidationError("--timeout must be from 1 to 86400.")
        }
    }

    /// Shows a plan. Returns whether to apply it, or exits if the operator declines.
    func confirm(_ lines: [String]) -> Bool {
        for line in lines { Terminal.say(line) }
        if dryRun {
            Terminal.say("Dry run: nothing was changed.")
            return false
        }
        if yes { return true }
        Terminal.say("Type yes to proceed:")
        guard ["yes", "y"].contains(readLine()?.lowercased() ?? "") else {
            Terminal.fail("not confirmed, so nothing was changed; --yes skips the question")
        }
        return true
    }
}

/// For the commands that change members or move slots.
struct ClusterChangeOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Move at most this many megabytes of keys per second. (default: no limit)", valueName: "MB/s"))
    var rate: Double?

    @Flag(help: "Go on although a node that gets slots or becomes a replica lacks users of the others.")
    var ignoreUsers = false

    @OptionGroup var common: ClusterPlanOptions

    func validate() throws {
        guard (0.001...1e6).contains(rate ?? 1) else {
            throw ValidationError("--rate must be from 0.001 to 1000000.")
        }
    }

    func run(_ makePlan: (AdminClient) throws -> ChangePlan) {
        var plan = ClusterCommand.perform { try makePlan(common.login.client) }
        if plan.isEmpty { return Terminal.say("Nothing to do.") }
        ClusterCommand.perform { try plan.checkUsers(isForced: ignoreUsers) }
        guard common.confirm(ClusterCommand.perform(plan.lines)) else { return }
        let advice = "Run the same command again to continue."
        do {
            try plan.apply(
                bytesPerSecond: Int((rate ?? 0) * 1_048_576), timeoutSeconds: common.timeout,
                say: Terminal.say, progress: Terminal.progressPrinter()
            ) { Terminal.sayOnInterrupt("Interrupted. \($0)\n\(advice)") }
        } catch {
            Terminal.fail("\(error)\n\(advice)")
        }
    }
}

struct ClusterAddCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add an empty node and move its share of the slots to it.")

    @Argument(help: "The new node, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var new: NodeAddress

    @Argument(help: "Any node of the cluster.", transform: { try NodeAddress(parsing: $0) })
    var existing: NodeAddress

    @Flag(help: "Add it as a replica of the primary with the fewest replicas.")
    var replica = false

    @Option(help: ArgumentHelp("Add it as a replica of this primary.", valueName: "node"))
    var replicaOf: String?

    @Flag(help: "Add it as a primary without slots; `rebalance` gives it its share later.")
    var noSlots = false

    @OptionGroup var options: ClusterChangeOptions

    func run() {
        options.run {
            try ChangePlan(
                adding: new, to: existing, asReplica: replica, of: replicaOf, takesSlots: !noSlots, client: $0
            )
        }
    }
}

struct ClusterRemoveCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Move a node's slots and replicas to the others, then remove it.")

    @Argument(help: "The node, as HOST:PORT; with --via also its ID.")
    var node: String

    @Option(
        help: ArgumentHelp("A working member, if the node is down.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var via: NodeAddress?

    @OptionGroup var options: ClusterChangeOptions

    func run() { options.run { try ChangePlan(removing: node, via: via, client: $0) } }
}

extension ChangePlan.Measure: ExpressibleByArgument {}
extension SlotLayout: ExpressibleByArgument {}

struct ClusterRebalanceCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance", abstract: "Move slots until each primary has its cluster-weight's share.")

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Option(
        help:
            "What to share out: slots, used memory, commands per second, or primaries over zones and hosts, by failovers."
    )
    var by = ChangePlan.Measure.ring

    @Option(
        help:
            "Place slots by a consistent-hash ring or in few ranges. A change moves most keys. (default: as they are)"
    )
    var placement: SlotLayout?

    @OptionGroup var options: ClusterChangeOptions

    func validate() throws {
        guard placement == nil || by == .ring else {
            throw ValidationError("--placement cannot be combined with --by \(by).")
        }
    }

    func run() { options.run { try ChangePlan(rebalancing: node, by: by, layout: placement, client: $0) } }
}

struct ClusterReplaceCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "replace", abstract: "Put an empty node in the place of a dead one.")

    @Argument(help: "The dead node, as HOST:PORT or its ID.")
    var dead: String

    @Argument(help: "The new node, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var new: NodeAddress

    @Option(
        help: ArgumentHelp(
            "A working member, unless the new node has joined already.", valueName: "host:port"),
        transform: { try NodeAddress(parsing: $0) })
    var via: NodeAddress?

    @OptionGroup var options: ClusterChangeOptions

    func run() { options.run { try ChangePlan(replacing: dead, with: new, via: via, client: $0) } }
}

struct ClusterCheckCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "check", abstract: "Check that all nodes agree and serve, now and after a failure.",
        discussion: """
            Changes nothing. Exits with 1 if it finds a problem, such as a node that refuses writes. It warns of hosts and zones \
            whose loss the cluster would not survive, of members that differ, and of what would fail at a failover or restart.
            """)

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Flag(help: "Exit with 1 after a warning too.")
    var strict = false

    @OptionGroup var login: ClusterLogin

    func run() throws {
        let check = ClusterCommand.perform {
            try ClusterCheck(asking: node, isStrict: strict, client: login.client)
        }
        for line in check.lines(login: login.redisCLIOptions) { Terminal.say(line) }
        if !check.hasPassed { throw ExitCode.failure }
    }
}
