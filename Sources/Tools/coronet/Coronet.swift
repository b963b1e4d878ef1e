/// The program. One binary, a subcommand for each thing it can be; this target only reads command lines and hands
/// over to the modules.
import ArgumentParser
import Service

@main
struct Coronet: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "coronet",
        abstract: "A distributed in-memory cache that speaks Redis's protocol.",
        version: "coronet \(coronetVersion)",
        subcommands: [
            NodeCommand.self, ClusterCommand.self, RegionCommand.self, ProxyCommand.self, CheckCommand.self,
            DoctorCommand.self,
            TopCommand.self, KeysCommand.self, BenchCommand.self, FollowPostgresCommand.self,
        ])

    static func main() {
        CrashReport.install()
        main(nil)
    }
}
