import Hooks

/// The delays of one event: one a second, the worst of it.
struct LatencySeries: Sendable, Equatable {
    /// Seconds since 1970 and milliseconds, oldest first.
    struct Sample: Sendable, Equatable {
        var seconds: Int64
        var millis: Int64
    }

    private(set) var samples: [Sample] = []
    /// The worst since the last reset.
    private(set) var millisMax: Int64 = 0

    /// Samples kept.
    static let samplesMax = 160

    var isEmpty: Bool { samples.isEmpty }

    mutating func add(_ sample: Sample) {
        millisMax = max(millisMax, sample.millis)
        if let last = samples.last, last.seconds == sample.seconds {
            samples[samples.count - 1].millis = max(last.millis, sample.millis)
            return
        }
        samples.append(sample)
        if samples.count > Self.samplesMax { samples.removeFirst() }
    }

    /// The series of several cores as one.
    static func merge(_ series: [LatencySeries]) -> LatencySeries {
        var merged = LatencySeries()
        for sample in series.flatMap(\.samples).sorted(by: { $0.seconds < $1.seconds }) { merged.add(sample) }
        merged.millisMax = series.map(\.millisMax).max() ?? 0
        return merged
    }
}

/// The delays that one core noticed. Lives on one core; LATENCY merges the cores'.
package struct LatencyMonitor: Sendable {
    private var series: [LatencyEvent: LatencySeries] = [:]

    package init() {}

    subscript(event: LatencyEvent) -> LatencySeries { series[event] ?? LatencySeries() }

    mutating func add(_ event: LatencyEvent, seconds: Int64, millis: Int64) {
        series[event, default: LatencySeries()].add(.init(seconds: seconds, millis: millis))
    }

    mutating func reset(_ event: LatencyEvent) { series[event] = nil }
}
