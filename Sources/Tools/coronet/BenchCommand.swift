import ArgumentParser
import Bench
import Configuration

/// What a run does that is told nothing.
private let defaults = BenchOptions()

/// `coronet bench`: the load generator.
struct BenchCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bench",
        abstract: "Measure the throughput and latency of a Redis-compatible or Memcached server.",
        discussion: """
            Without --rate the loop is closed: each connection sends a pipeline and waits for all its replies. \
            With --rate the loop is open: pipelines follow a fixed schedule, and latency counts from the scheduled \
            time, so a server stall shows in every request that it delays. An open loop also gives the latency of \
            the requests that were due outside pauses of this host, if it may use real-time priority.
            """)

    @Option(help: "Name or address of the server.")
    var host = defaults.host
    @Option(help: "TCP port of the server.")
    var port = defaults.port
    @Option(help: "Unix socket path, instead of host and port.", completion: .file())
    var socket: String?
    @Option(name: .customLong("protocol"), help: "resp2, resp3 or memcached.")
    var wire = defaults.wire
    @Flag(help: "Send each key to the endpoint that CLUSTER SLOTS names for it; follow MOVED and ASK.")
    var cluster = defaults.cluster
    @Option(help: "The ACL user to log in as. (default: default)")
    var user: String?

    @Option(help: "Password for AUTH.")
    var password: String?
    @Option(
        help: "CPUs for the load threads, such as 1,2 or 0-3. (default: one unpinned thread)",
        transform: { text in
            guard let cpus = CPUList.parse(text), !cpus.isEmpty else {
                throw ValidationError("--cpus must be a CPU list, such as 1,2 or 0-3")
            }
            return cpus
        })
    var cpus = defaults.cpus

    @Option(
        help:
            "Total connections; with --cluster, per endpoint. With --replay, the most at a time. (default: 50; with --replay, 1000)"
    )
    var connections: Int?
    @Option(help: "Requests per pipeline.")
    var pipeline = defaults.pipeline
    @Option(
        help:
            "Total operations per second, in an open loop; with --p99-under, the highest rate to try. (default: a closed loop)"
    )
    var rate: Double?
    @Option(
        name: .customLong("p99-under"),
        help: ArgumentHelp(
            "Search for the highest rate whose p99 is under this time, such as 1ms or 500us. The exit code is 2 if there is none.",
            valueName: "time"),
        transform: { try reading { try BenchOptions.latency(parsing: $0) }($0) })
    var p99Under: UInt64?
    @Option(
        help: "In an open loop: the CPUs on which to watch for pauses of this host, or none. (default: all)",
        transform: { text in
            guard let cpus = text == "none" ? [] : CPUList.parse(text), text == "none" || !cpus.isEmpty else {
                throw ValidationError("--probe-cpus must be none or a CPU list, such as 1,2 or 0-3")
            }
            return ProbedCPUs(numbers: cpus)
        })
    var probeCpus: ProbedCPUs?
    @Flag(help: "With --rate: use Poisson arrivals instead of equal intervals.")
    var poisson = defaults.poisson
    @Flag(help: "With --rate: busy-wait between requests instead of sleeping.")
    var spin = defaults.spin
    @Option(help: "Seconds to measure. (default: 10; with --p99-under, 2 for each trial)")
    var duration: Double?
    @Option(help: "Operations to measure, instead of --duration.")
    var requests: Int?
    @Option(help: "Seconds of unmeasured warm-up. (default: 1; with --p99-under, 0.2 for each trial)")
    var warmup: Double?

    @Option(help: "Number of distinct keys.")
    var keys = defaults.keys
    @Option(help: "Prefix of every key.")
    var keyPrefix = defaults.keyPrefix
    @Option(help: "Key size in bytes. (default: the prefix and twelve digits)")
    var keySize: Int?
    @Option(
        help:
            "uniform, zipf:THETA, hot:SHARE:COUNT (COUNT keys get SHARE of the requests) or sequential. (default: uniform)",
        transform: { try reading { try KeyDistribution(parsing: $0) }($0) })
    var distribution = defaults.distribution
    @Option(
        help:
            "Value size in bytes: 64, 16-1024 (drawn uniformly) or 16:50,1024:40,65536:10 (by weight). (default: 64)",
        transform: { try reading { try ValueSizes(parsing: $0) }($0) })
    var valueSize = defaults.valueSizes
    @Option(
        help: "Commands by weight: get, set, setex, mget, incr, del. (default: get=95,set=5)",
        transform: { try reading { try CommandMix(parsing: $0) }($0) })
    var mix = defaults.mix
    @Option(help: "Keys per mget.")
    var mgetKeys = defaults.mgetKeys
    @Option(help: "Seconds until a setex expires.")
    var ttl = defaults.ttl
    @Option(
        help: """
            A command of your own in place of --mix, as "SET __key__ __value__ EX 10". Repeat it with a weight in front \
            ("3:GET __key__") for several. With --cluster the second word is the key that says which server gets it.
            """,
        transform: { try reading { try CommandText(parsing: $0) }($0) })
    var command = defaults.commands

    @Flag(help: "Write every key once first.")
    var populate = defaults.populate
    @Flag(help: "Values carry key and sequence; a wrong or stale answer is reported and ends in exit code 1.")
    var verify = defaults.verify
    @Option(help: "Random seed; the same seed gives the same requests.")
    var seed = defaults.seed
    @Option(help: "File for the result as JSON; - for standard output.")
    var json: String?
    @Flag(help: "Print only errors.")
    var quiet = defaults.quiet

    @OptionGroup(title: "Replay") var replay: ReplayFlags
    @OptionGroup(title: "TLS") var tls: TLSFlags

    func validate() throws {
        guard replay.replay != nil else { return }
        guard wire != .memcached, cpus.count <= 1 else {
            throw ValidationError("--replay speaks RESP, and runs on one CPU.")
        }
        let given: [Bool] = [
            rate != nil, p99Under != nil, duration != nil, requests != nil, warmup != nil, keySize != nil,
            populate, verify,
            !command.isEmpty, pipeline != defaults.pipeline, keys != defaults.keys,
            keyPrefix != defaults.keyPrefix,
            mix.description != defaults.mix.description,
            valueSize.description != defaults.valueSizes.description,
            distribution.description != defaults.distribution.description,
        ]
        guard !given.contains(true) else {
            throw ValidationError(
                "With --replay the recording is the load: leave out the options that describe one, and use --speed."
            )
        }
    }

    func run() throws {
        if let json, json != "-", json == replay.replay {
            throw ValidationError("--json would overwrite the recording.")
        }
        throw ExitCode(BenchProgram.run(options))
    }

    private var options: BenchOptions {
        var options = BenchOptions()
        (options.host, options.port, options.socket, options.wire) = (host, port, socket, wire)
        options.user = user
        (options.cluster, options.password, options.cpus) = (cluster, password, cpus)
        (options.replay, options.pipeline) = (replay.options, pipeline)
        options.connections =
            connections ?? (options.replay == nil ? defaults.connections : ReplayOptions.connectionsByDefault)
        (options.rate, options.poisson, options.spin) = (rate, poisson, spin)
        (options.p99BoundNanos, options.probeCPUs, options.requests) = (
            p99Under, probeCpus?.numbers, requests
        )
        options.duration = duration ?? (p99Under == nil ? defaults.duration : 2)
        options.warmup = warmup ?? (p99Under == nil ? defaults.warmup : 0.2)
        (options.keys, options.keyPrefix, options.keySize) = (keys, keyPrefix, keySize)
        (options.distribution, options.valueSizes) = (distribution, valueSize)
        (options.mix, options.mgetKeys, options.ttl) = (mix, mgetKeys, ttl)
        (options.commands, options.populate, options.verify) = (command, populate, verify)
        (options.seed, options.json, options.quiet) = (seed, json, quiet)
        options.security = tls.source
        return options
    }
}

/// One value of an option, where an array would be an option that may be repeated.
struct ProbedCPUs {
    let numbers: [Int]
}

extension BenchProtocol: ExpressibleByArgument {}

/// Turns a refusal of Bench into one of the command line.
private func reading<Value>(_ parse: @escaping (String) throws -> Value) -> (String) throws -> Value {
    { text in
        do {
            return try parse(text)
        } catch {
            throw ValidationError("\(error)")
        }
    }
}
