import ArgumentParser
import ClusterAdmin
import Glibc

/// What the commands that change a cluster have in common: show the plan, ask, apply.
struct ClusterChangeOptions: ParsableArguments {
    @Flag(help: "Print the plan, but change nothing.")
    var dryRun = false

    @Flag(name: .shortAndLong, help: "Do not ask for confirmation.")
    var yes = false

    @Option(
        help: ArgumentHelp(
            "Move at most this many megabytes of keys per second. (default: no limit)", valueName: "MB/s"))
    var rate: Double?

    @Option(help: "Seconds to wait for nodes to meet, sync or agree.")
    var timeout = 300

    @OptionGroup var login: ClusterLogin

    func validate() throws {
        guard (1...86400).contains(timeout) else {
            throw ValidationError("--timeout must be from 1 to 86400.")
        }
        guard (0.001...1e6).contains(rate ?? 1) else {
            throw ValidationError("--rate must be from 0.001 to 1000000.")
        }
    }

    func run(_ makePlan: (AdminClient) throws -> ChangePlan) {
        let plan = ClusterCommand.perform { try makePlan(login.client) }
        if plan.isEmpty { return Terminal.say("Nothing to do.") }
        for line in ClusterCommand.perform(plan.lines) { Terminal.say(line) }
        if dryRun { return Terminal.say("Dry run: nothing was changed.") }
        if !yes {
            Terminal.say("Type yes to proceed:")
            guard ["yes", "y"].contains(readLine()?.lowercased() ?? "") else {
                Terminal.fail("not confirmed, so nothing was changed; --yes skips the question")
            }
        }
        do {
            try plan.apply(
                bytesPerSecond: Int((rate ?? 0) * 1_048_576), timeoutSeconds: timeout, say: Terminal.say,
                progress: Self.progressPrinter())
        } catch {
            Terminal.fail("\(error)\nRun the same command again to continue.")
        }
    }

    /// Redraws one line on a terminal, and prints a line every two seconds elsewhere.
    private static func progressPrinter() -> (String, Bool) -> Void {
        let isTerminal = isatty(1) == 1
        var next: ContinuousClock.Instant?
        return { line, isLast in
            if !isLast, let next, ContinuousClock.now < next { return }
            Terminal.say(isTerminal && next != nil ? "\u{1B}[A\u{1B}[2K" + line : line)
            next = ContinuousClock.now + .milliseconds(isTerminal ? 100 : 2000)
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

struct ClusterRebalanceCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "rebalance", abstract: "Move slots until each primary has its cluster-weight's share.")

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Option(help: "What to share out: slots on the hash ring, used memory, or commands per second.")
    var by = ChangePlan.Measure.ring

    @OptionGroup var options: ClusterChangeOptions

    func run() { options.run { try ChangePlan(rebalancing: node, by: by, client: $0) } }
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
        commandName: "check", abstract: "Check that all nodes agree and every key is at its slot's owner.",
        discussion: "Changes nothing. Exits with 1 if it finds a problem.")

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @OptionGroup var login: ClusterLogin

    func run() throws {
        let check = ClusterCommand.perform { try ClusterCheck(asking: node, client: login.client) }
        for line in check.lines { Terminal.say(line) }
        if !check.hasPassed { throw ExitCode.failure }
    }
}
