import ArgumentParser
import Configuration
import Service

/// `coronet memcached`: a node, started with memcached's flags. They follow `getopt`'s rules, so they pass through ArgumentParser
/// untouched.
struct MemcachedCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "memcached", abstract: "Run a node with memcached's flags and defaults.",
        usage: "coronet memcached [memcached.conf] [flags] [-- --directive value ...]")

    @Argument(parsing: .captureForPassthrough) var arguments: [String] = []

    func run() throws {
        // Before any thread starts, since threads inherit the mask.
        Signals.block()
        let status: Int32
        do throws(ConfigError) {
            let line = try MemcachedCommandLine(arguments)
            if line.node.switches.contains(.help) { return Terminal.say(MemcachedFlag.help) }
            status = try NodeCommand.run(line.node, as: line)
        } catch {
            Terminal.fail(error.description)
        }
        throw ExitCode(status)
    }
}
