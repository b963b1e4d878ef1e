/// One run of a search, at one rate. Times are in µs.
struct Trial: Equatable {
    /// Which requests a p99 is taken of.
    enum Figure: CaseIterable {
        case outsidePauses
        case all
    }

    /// If the pauses leave out more, the rest says too little, and the figure of all requests stands for it.
    static var leftOutShareMax: Double { 0.5 }

    var p50 = 0.0
    var p99 = 0.0
    /// Nil without a probe.
    var p99OutsidePauses: Double?
    var leftOutShare: Double?
    /// How much of its threads' time the generator has used; nil if it spins.
    var generatorShare: Double?
    /// The p99 of how late requests left: in all, and while a connection was free.
    var sendDelay = 0.0
    var ownDelay = 0.0
    /// The most frequent error. Such requests are in no percentile, so the trial has failed.
    var error: String?
    /// The server has fallen behind: requests could not be sent, or were answered long after the end.
    var isOverloaded = false

    /// Infinite if not every request has been answered.
    func p99(of figure: Figure) -> Double {
        guard error == nil, !isOverloaded else { return .infinity }
        return figure == .outsidePauses && !isMostlyLeftOut ? p99OutsidePauses ?? p99 : p99
    }

    var isMostlyLeftOut: Bool { leftOutShare ?? 0 > Self.leftOutShareMax }
}

extension Trial {
    init(_ summary: Summary) {
        let (all, tally) = (LatencyFigures(summary.latency), summary.tally)
        (p50, p99, leftOutShare) = (all.p50, all.p99, summary.leftOutShare)
        if let outside = tally.outsidePauses?.latency, outside.totalCount > 0 {
            p99OutsidePauses = LatencyFigures(outside).p99
        }
        generatorShare = summary.options.spin ? nil : summary.generatorShare
        sendDelay = LatencyFigures(tally.lateness).p99
        ownDelay = LatencyFigures(tally.outsidePauses?.ownDelay ?? tally.ownDelay).p99
        let duration = summary.options.duration
        isOverloaded = tally.unsent > 0 || summary.elapsedSeconds - duration > max(duration / 10, 0.2)
        if tally.unsent == 0 {
            error = tally.errorSamples.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key
        }
    }
}
