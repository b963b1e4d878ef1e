import ArgumentParser
import ClusterAdmin
import Glibc
import Wire

struct ClusterRestartCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restart", abstract: "Restart or upgrade all nodes, one at a time, without an outage.",
        discussion: """
            Replicas come first. Each primary hands over to a replica, restarts, and takes its slots back. After each step \
            the command waits until all nodes agree and are in sync. It stops at the first problem.
            """)

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Option(
        help:
            "The shell command that restarts a node, with {host}, {port}, {hostname} or {id} for it: 'ssh {host} sudo systemctl restart coronet'"
    )
    var command: String

    @Option(
        help: ArgumentHelp(
            "Skip the nodes that have started after this time, to continue an earlier run.",
            valueName: "unix-time"))
    var since: Int64?

    @Flag(help: "Go on although a primary has no replica, or members differ in users.")
    var force = false

    @OptionGroup var options: ClusterPlanOptions

    func run() {
        let plan = ClusterCommand.perform {
            try RollingRestart(
                asking: node, command: RestartCommand(command), since: since, isForced: force,
                client: options.login.client)
        }
        if plan.isEmpty { return Terminal.say("Nothing to do.") }
        guard options.confirm(plan.lines) else { return }
        let advice =
            "Once the cluster is healthy, run the same command again; --since \(plan.sinceSeconds) skips the nodes that are done."
        Terminal.sayOnInterrupt("Interrupted. No further node is restarted. \(advice)")
        do { try plan.apply(timeoutSeconds: options.timeout, say: Terminal.say) } catch {
            Terminal.fail("\(error)\nNo further node was restarted. \(advice)")
        }
    }
}

struct ClusterBackupCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "backup", abstract: "Write an RDB file of each shard, and a manifest, to a directory.",
        discussion: """
            The files come from replicas where there are any. If slots move or a primary fails meanwhile, the backup starts \
            again. A finished backup is never overwritten.
            """)

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Argument(help: "The directory. It is created if needed.", completion: .directory)
    var dir: String

    @Option(help: "Seconds to wait for the cluster to settle, for a replica to catch up, or for data.")
    var timeout = 300

    @OptionGroup var login: ClusterLogin

    func validate() throws { try ClusterPlanOptions.validate(timeout: timeout) }

    func run() {
        // The limit of a file's size is then an error of one write.
        signal(SIGXFSZ, SIG_IGN)
        Terminal.sayOnInterrupt(
            "Interrupted. The cluster is unchanged, and the next backup to \(dir) removes incomplete files.")
        ClusterCommand.perform {
            try ClusterBackup(
                of: node, client: login.client, timeoutSeconds: timeout, say: Terminal.say,
                progress: Terminal.progressPrinter()
            ).write(to: dir)
        }
    }
}

struct ClusterRestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Load a backup into a cluster of any size.",
        discussion: "All files are checked before the cluster is changed. Keys keep their expiry times.")

    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Argument(help: "The directory of the backup.", completion: .directory)
    var dir: String

    @Flag(help: "Delete all keys of the cluster first, and overwrite function libraries.")
    var replace = false

    @Flag(help: "Succeed although the cluster evicts some of the keys.")
    var allowEviction = false

    @OptionGroup var options: ClusterPlanOptions

    func run() {
        let progress = Terminal.progressPrinter()
        let plan = ClusterCommand.perform {
            try ClusterRestore(
                from: dir, to: node, replacing: replace, allowingEviction: allowEviction,
                client: options.login.client, progress: progress)
        }
        guard options.confirm(plan.lines) else { return }
        let advice = "The cluster may hold a part of the backup. Run the command again with --replace."
        Terminal.sayOnInterrupt("Interrupted. \(advice)")
        do { try plan.apply(timeoutSeconds: options.timeout, say: Terminal.say, progress: progress) } catch {
            Terminal.fail("\(error)\n\(advice)")
        }
    }
}
