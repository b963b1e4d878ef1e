import Reactor
import TLS

/// What is spoken with the server.
package enum BenchProtocol: String, Sendable, CaseIterable {
    /// Redis, replies as before RESP3.
    case resp2
    /// Redis, after `HELLO 3`.
    case resp3
    /// Memcached's text protocol.
    case memcached
}

/// Everything that a run can be told; the defaults are those of the command line.
package struct BenchOptions: Sendable {
    /// Name or address of the server.
    package var host = "127.0.0.1"
    /// Its TCP port.
    package var port: UInt16 = 6379
    /// Path of its Unix socket, in place of host and port.
    package var socket: String?
    /// What it speaks.
    package var wire = BenchProtocol.resp2
    /// Whether keys go to the endpoints that CLUSTER SLOTS names.
    package var cluster = false
    /// For AUTH.
    package var password: String?
    /// The ACL user; nil for the default user.
    package var user: String?
    /// Encrypts the connections.
    package var security: TLSSource?
    /// One generator core on each; empty for one that is not pinned.
    package var cpus: [Int] = []

    /// Connections over all cores; with a cluster, to each endpoint.
    package var connections = 50
    /// Requests that a connection sends together, and whose answers it awaits before the next.
    package var pipeline = 1
    /// Operations a second over all cores; nil for a closed loop.
    package var rate: Double?
    /// Whether an open loop's requests come at random moments (Poisson) rather than at equal distances.
    package var poisson = false
    /// Seconds that are measured.
    package var duration = 10.0
    /// Operations that are measured, in place of `duration`.
    package var requests: Int?
    /// Seconds of load before the measured ones.
    package var warmup = 1.0
    /// Whether a core that waits for its next request spins rather than sleeps.
    package var spin = false
    /// Where an open loop watches for pauses of the host; nil for all CPUs.
    package var probeCPUs: [Int]?
    /// Set to search for the highest rate whose p99 stays under it. `rate` is then the highest to try.
    package var p99BoundNanos: UInt64?

    /// How many keys there are.
    package var keys = 100_000
    /// What each key begins with.
    package var keyPrefix = "key:"
    /// Bytes of a key; nil for the prefix and twelve digits.
    package var keySize: Int?
    /// Which keys are asked for how often.
    package var distribution = KeyDistribution.uniform
    /// How long values are.
    package var valueSizes = ValueSizes.fixed(64)
    /// Commands by weight.
    package var mix = CommandMix.default
    /// Keys of one MGET.
    package var mgetKeys = 20
    /// Seconds until a SETEX expires.
    package var ttl = 10
    /// Commands given as text, in place of `mix`.
    package var commands: [CommandText] = []

    /// Set to send a recording, in place of the requests that the options above describe.
    package var replay: ReplayOptions?

    /// Whether every key is written once before anything else.
    package var populate = false
    /// Whether values carry key and sequence, and answers are checked.
    package var verify = false
    /// Where chance begins.
    package var seed: UInt64 = 1
    /// File for the result as JSON; "-" for standard output.
    package var json: String?
    /// Whether nothing but errors is printed.
    package var quiet = false

    /// The defaults.
    package init() {}
}

extension BenchOptions {
    /// A latency with its unit, such as `1ms` or `500us`, in nanoseconds.
    package static func latency(parsing text: String) throws(OptionError) -> UInt64 {
        let units: [(name: String, nanoseconds: Double)] = [
            ("us", 1e3), ("µs", 1e3), ("ms", 1e6), ("s", 1e9),
        ]
        guard let unit = units.first(where: { text.hasSuffix($0.name) }),
            let number = Double(text.dropLast(unit.name.count)),
            (1e3...60e9).contains(number * unit.nanoseconds)
        else { throw OptionError("give a time from 1us to 60s with its unit, such as 1ms or 500us") }
        return UInt64((number * unit.nanoseconds).rounded())
    }
}
