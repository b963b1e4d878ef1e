/// The program. One binary, a subcommand for each thing it can be; this target only reads command lines and hands
/// over to the modules.
import ArgumentParser
import Configuration
import Service

@main
struct Coronet: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "coronet",
        abstract: "A distributed in-memory cache that speaks Redis's protocol.",
        version: "coronet \(coronetVersion)",
        subcommands: [
            NodeCommand.self, MemcachedCommand.self, ClusterCommand.self, RegionCommand.self,
            ProxyCommand.self, CheckCommand.self,
            DoctorCommand.self,
            TopCommand.self, KeysCommand.self, BenchCommand.self, FollowPostgresCommand.self,
        ])

    static func main() {
        Secrets.ofProcess.hide()
        CrashReport.install()
        if let first = CommandLine.arguments.dropFirst().first, isForNode(first) {
            exit(
                withError: ValidationError(
                    "To run a server, put 'node' first: coronet node [redis.conf] [--directive value ...]"))
        }
        do {
            var command = try parseAsRoot()
            try command.run()
        } catch {
            let (status, text) = (exitCode(for: error), fullMessage(for: error))
            if status.isSuccess || text.isEmpty { exit(withError: error) }
            Terminal.fail(withText: text, status: status.rawValue)
        }
    }

    /// Whether a first argument is one that redis-server takes: a file or a directive.
    private static func isForNode(_ argument: String) -> Bool {
        guard argument.hasPrefix("-") else { return argument.contains { $0 == "." || $0 == "/" } }
        return Directive.find(String(argument.dropFirst(2).prefix { $0 != "=" && $0 != " " })) != nil
    }
}
