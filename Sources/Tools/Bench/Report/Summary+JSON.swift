import Configuration
import Histogram

extension Summary {
    /// The result as JSON, version 1. Times are in the unit that their name says.
    package var json: String {
        var members: [(String, JSON)] = [("version", .integer(1)), ("config", .members(options.fields))]
        members += totals
        members += [("latencyMicros", LatencyFigures(latency).json), ("percentiles", percentileCurve)]
        // How late requests left: beyond some µs the generator, not the server, was the limit.
        if options.isOpenLoop {
            members.append(("sendDelayMicros", LatencyFigures(tally.lateness).json))
            members += [("outsidePauses", outsidePauses), ("probeError", probeError.map(JSON.text) ?? .null)]
        }
        if let replay = tally.replay { members.append(("replay", replay.json)) }
        let commands = tally.commands.map { command in
            let figures = JSON.members([
                ("operations", .integer(command.latency.totalCount)), ("keys", .integer(command.keys)),
                ("latencyMicros", LatencyFigures(command.latency).json),
            ])
            return (command.name, figures)
        }
        return JSON.members(members + [("commands", .members(commands))]).encoded + "\n"
    }

    private var totals: [(String, JSON)] {
        let errors = tally.errorSamples.sorted { ($1.value, $0.key) < ($0.value, $1.key) }
        let counts: [(String, UInt64)] = [
            ("hits", tally.hits), ("misses", tally.misses), ("moved", tally.moved), ("asked", tally.asked),
            ("unsent", tally.unsent), ("connectionsFailed", tally.connectionsFailed),
            ("bytesSent", tally.bytesSent), ("bytesReceived", tally.bytesReceived),
        ]
        var members: [(String, JSON)] = [
            ("elapsedSeconds", .rounded(elapsedSeconds, digits: 6)), ("operations", .integer(operations)),
            ("operationsPerSecond", .rounded(operationsPerSecond)),
            ("keysPerSecond", .rounded(keysPerSecond)),
            ("offeredPerSecond", options.rate.map { .rounded($0) } ?? .null),
            ("errors", .integer(tally.errors)),
            ("errorSamples", .texts(errors.map { $1 == 1 ? $0 : "\($0) (\($1) times)" })),
            ("wrongAnswers", .integer(tally.wrongAnswers)), ("wrongSamples", .texts(tally.wrongSamples)),
        ]
        members += counts.map { ($0, .integer($1)) }
        let seconds: [(String, JSON)] = [
            ("user", .rounded(tally.userSeconds, digits: 6)),
            ("system", .rounded(tally.systemSeconds, digits: 6)),
        ]
        return members + [("cpuSeconds", .members(seconds))]
    }

    private var outsidePauses: JSON {
        guard let outside = tally.outsidePauses, let pauses, let leftOutShare else { return .null }
        return .members([
            ("latencyMicros", LatencyFigures(outside.latency).json),
            ("operations", .integer(outside.latency.totalCount)),
            ("leftOutShare", .rounded(leftOutShare, digits: 6)), ("pauses", .integer(pauses.pauses)),
            ("longestPauseMicros", .rounded(Double(pauses.longestNanos) / 1000)),
            ("kernelDelays", .integer(pauses.kernelDelays)),
        ])
    }

    /// [percent, µs], denser towards 100: what a percentile curve needs.
    private var percentileCurve: JSON {
        guard latency.totalCount > 0 else { return .array([]) }
        return .array(
            latency.percentiles(ticksPerHalfDistance: 5).map { step in
                .array([
                    .rounded(step.percentileLevelIteratedTo, digits: 6),
                    .rounded(Double(min(step.value, latency.max)) / 1000),
                ])
            })
    }
}

extension LatencyFigures {
    fileprivate var json: JSON {
        let fields = [
            ("min", min), ("mean", mean), ("p50", p50), ("p90", p90), ("p99", p99), ("p99.9", p999),
            ("max", max),
        ]
        return .members(fields.map { ($0, .rounded($1)) })
    }
}

extension JSON {
    /// A number with exactly `digits` behind the point. What is no number is null.
    static func rounded(_ value: Double, digits: Int = 3) -> JSON {
        value.isFinite ? .numeral(fixed(value, digits: digits)) : .null
    }
}
