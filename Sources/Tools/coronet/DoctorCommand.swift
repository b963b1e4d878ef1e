import ArgumentParser
import ClusterAdmin
import Configuration
import Doctor
import Glibc
import Wire

/// `coronet doctor`: whether this machine is fit for a node, and what would make it so.
struct DoctorCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "doctor",
        abstract: "Check whether this machine is ready to run a node.",
        discussion: """
            Checks the kernel, resource limits, memory, CPUs and network against a configuration, and prints a fix \
            for each problem. Changes nothing. Run it as the user, and in the container or service, that will run \
            the node. If the node runs in a cluster, also compares the members' users. Exit status: 1 if a check fails, 0 otherwise.
            """)

    @Argument(help: "The node's configuration; without it, the defaults.", completion: .file())
    var file: String?

    @Flag(help: "Print one JSON object.")
    var json = false

    @Flag(help: "Also explain the checks that pass.")
    var explain = false

    @Option(
        help: ArgumentHelp("Check the limits of a running process.", valueName: "pid"))
    var process: Int?

    @OptionGroup(title: "To compare users (default: the node's requirepass)") var login: ClusterLogin

    func run() throws {
        let store: SettingsStore
        do throws(ConfigError) {
            store = try ConfigLoad.run(try CommandLineOptions(file.map { [$0] } ?? []))
        } catch {
            Terminal.fail(error.description)
        }
        if let process, kill(pid_t(clamping: process), 0) != 0, errno == ESRCH {
            Terminal.fail("there is no process \(process)")
        }
        var surroundings = Surroundings.read(process: process.map(String.init) ?? "self")
        if process == nil { surroundings.tryRings(for: Settings(store)) }
        var findings = Doctor.examine(surroundings, for: Settings(store))
        if store.flag("cluster-enabled") {
            findings.append(Doctor.examineUsers { try userDifferences(asking: store) })
        }
        let report = Report(findings)
        Terminal.say(json ? report.json : report.text(explained: explain))
        throw ExitCode(report.exitCode)
    }

    /// Asks the configured node, at the first address that it listens on.
    private func userDifferences(asking store: SettingsStore) throws -> [String] {
        let bound = store["bind"].split(separator: " ").first?.trimmingPrefix("-") ?? "*"
        let host =
            ["*", "0.0.0.0"].contains(bound)
            ? "127.0.0.1" : ["::*", "::"].contains(bound) ? "::1" : String(bound)
        let node = NodeAddress(host: host, port: store.integer(login.tls.tls ? "tls-port" : "port"))
        let password = login.effectivePassword ?? (store["requirepass"].isEmpty ? nil : store["requirepass"])
        let client = AdminClient(user: login.user, password: password, tls: login.tls.source)
        return try ClusterUsers(asking: node, client: client).differences()
    }
}
