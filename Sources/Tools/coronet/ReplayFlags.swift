import ArgumentParser
import Bench
import ClusterAdmin
import Wire

/// The options of `coronet bench` that send a recording.
struct ReplayFlags: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Send the commands in this output of MONITOR; - for standard input.", valueName: "file"),
        completion: .file())
    var replay: String?
    @Option(help: ArgumentHelp("A factor on the recorded pace, or max. (default: 1)", valueName: "factor"))
    var speed: String?
    @Option(
        help: ArgumentHelp(
            "Send each request to this server too, and compare the replies. The exit code is 2 if any differ.",
            valueName: "host:port"), transform: { try NodeAddress(parsing: $0) })
    var compare: NodeAddress?
    @Flag(help: "Quote requests and replies in the report. They may hold users' data.")
    var showValues = false
    @Flag(help: "Confirm that the recording's writes, also FLUSHALL, may run on the servers.")
    var yes = false

    func validate() throws {
        guard replay != nil else {
            if speed == nil, compare == nil, !showValues, !yes { return }
            throw ValidationError("--speed, --compare, --show-values and --yes need --replay.")
        }
        guard speed == "max" || Double(speed ?? "1").map((0.001...1e6).contains) == true else {
            throw ValidationError("--speed must be max, or a factor from 0.001 to 1000000.")
        }
        guard yes else {
            throw ValidationError("A replay writes to the servers, and may delete their keys. Add --yes.")
        }
    }

    var options: ReplayOptions? {
        guard let replay else { return nil }
        var options = ReplayOptions(path: replay)
        (options.speed, options.compared, options.showsValues) = (Double(speed ?? "1"), compare, showValues)
        return options
    }
}
