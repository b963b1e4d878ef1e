/// Rates over the last two seconds: `instantaneous_ops_per_sec` and its like. Lives on one core.
package struct RateSampler {
    package init() {}

    private static let samplesMax = 3

    private var samples: [(millis: Int64, commands: UInt64, input: UInt64, output: UInt64)] = []

    /// Takes a sample; once a second while there is something to do.
    package mutating func sample(at millis: Int64, commands: UInt64, input: UInt64, output: UInt64) {
        samples.append((millis, commands, input, output))
        if samples.count > Self.samplesMax { samples.removeFirst() }
    }

    /// The counters start again from zero.
    package mutating func restart() { samples.removeAll() }

    /// Per second, between the oldest and the latest sample.
    package var perSecond: (commands: Double, input: Double, output: Double) {
        guard let first = samples.first, let last = samples.last, last.millis > first.millis else {
            return (0, 0, 0)
        }
        let seconds = Double(last.millis - first.millis) / 1000
        return (
            Double(last.commands &- first.commands) / seconds, Double(last.input &- first.input) / seconds,
            Double(last.output &- first.output) / seconds
        )
    }
}
