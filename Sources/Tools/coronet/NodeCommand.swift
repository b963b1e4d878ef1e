import ArgumentParser
import Configuration
import Logging
import NodeProgram
import Service

/// `coronet node`: one server. Its options are the configuration's directives, read with Redis's rules, so they pass
/// through ArgumentParser untouched.
struct NodeCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "node",
        abstract: "Run a cache node.",
        usage: """
            coronet node [redis.conf | -] [--directive value ...] [--check-config] [--help] [--describe] [--version]
            """)

    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []

    func run() throws {
        // Before any thread starts, since threads inherit the mask.
        Signals.block()
        let status: Int32
        do throws(ConfigError) {
            let line = try CommandLineOptions(arguments)
            if arguments == ["-h"] { return Terminal.say(DirectiveHelp.summary) }
            if line.switches.contains(.help) { return Terminal.say(DirectiveHelp.text) }
            status = try Self.run(line)
        } catch {
            Terminal.fail(error.description)
        }
        throw ExitCode(status)
    }

    /// Does what a command line asks for, other than help. Returns the exit status.
    static func run(_ line: CommandLineOptions, as memcached: MemcachedCommandLine? = nil) throws(ConfigError)
        -> Int32
    {
        guard line.switches.isDisjoint(with: [.version, .describe]) else {
            Terminal.say(
                line.switches.contains(.version) ? "coronet \(coronetVersion)" : DirectiveDescription.json)
            return 0
        }
        var store = try ConfigLoad.run(line)
        if let problem = memcached?.problem(with: store) { Terminal.fail(problem) }
        let notes = (memcached?.notes ?? []) + store.notes()
        let folder = Settings(store).folder
        if let problem = NodeProgram.enterFolder(&store) {
            Terminal.fail(store.complaint(about: "dir", "can't enter \(folder): \(problem)"))
        }
        if line.switches.contains(.checkConfig) {
            let check = ConfigCheck(store)
            for note in notes + store.warnings() + check.notes { Terminal.say(note) }
            guard check.problems.isEmpty else {
                Terminal.fail(check.problems.joined(separator: "\ncoronet: "))
            }
            Terminal.say("configuration is valid")
            return 0
        }
        let settings = Settings(store)
        CrashReport.setEnabled(settings.reportsCrashes)
        let sink: LogSink
        do throws(ConfigFiles.Refusal) {
            sink = try LogSink(path: settings.logFile, format: settings.logFormat, level: settings.logLevel)
        } catch {
            Terminal.fail(store.complaint(about: "logfile", "can't open \(settings.logFile): \(error.text)"))
        }
        let logger = sink.logger()
        for note in notes { logger.notice("\(note)") }
        for warning in store.warnings() { logger.warning("\(warning)") }
        let code = NodeProgram.run(store, sink: sink, user: memcached?.user, pidFile: memcached?.pidFile)
        sink.flush()
        return code
    }
}
