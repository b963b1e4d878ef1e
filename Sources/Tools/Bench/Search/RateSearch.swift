/// Finds the highest rate whose p99 is under a bound, by bisection. A pure machine: it names the next rate, and is told the trial.
///
/// One trial is at the mercy of one pause, so a rate gets two, and a third if they disagree. There are two figures, and so two
/// bisections, which share their trials. The one outside the pauses comes first, because it is the steadier.
struct RateSearch {
    /// The trials at one rate.
    struct Step {
        let rate: Double
        var trials: [Trial]

        /// The trial with the median p99. Of two, the worse.
        func typical(for figure: Trial.Figure) -> Trial {
            trials.sorted { $0.p99(of: figure) < $1.p99(of: figure) }[trials.count / 2]
        }
    }

    /// What keeps the rate from being higher.
    enum Limit: String {
        case server
        /// The server too, but requests mostly waited for a free connection.
        case connections
        case generator
        case host
        case errors
        /// Every rate has passed, up to that of a closed loop.
        case peak
        /// The user has allowed no higher rate.
        case rate
    }

    /// A bisection ends when its two rates are this near, or at this part of the ceiling.
    private static var precision: Double { 0.05 }
    private static var lowestShare: Double { 1.0 / 32 }
    /// A generator that is busier cannot keep to its schedule.
    static var generatorShareMax: Double { 0.9 }

    let boundMicros: Double
    /// No higher rate is tried.
    let ceiling: Double
    private let limitAtCeiling: Limit
    /// By rate.
    private(set) var steps: [Step] = []

    init(boundMicros: Double, ceiling: Double, limitAtCeiling: Limit) {
        (self.boundMicros, self.ceiling, self.limitAtCeiling) = (boundMicros, ceiling, limitAtCeiling)
    }

    /// Nil when the search is over.
    var nextRate: Double? {
        if let open = steps.first(where: { !isDecided($0) }) { return open.rate }
        if steps.isEmpty, limitAtCeiling == .rate { return ceiling }
        return Trial.Figure.allCases.lazy.compactMap(nextRate).first
    }

    mutating func note(_ trial: Trial, at rate: Double) {
        if let index = steps.firstIndex(where: { $0.rate == rate }) {
            return steps[index].trials.append(trial)
        }
        steps.append(Step(rate: rate, trials: [trial]))
        steps.sort { $0.rate < $1.rate }
    }

    /// The step with the highest rate that keeps the bound.
    func best(for figure: Trial.Figure) -> Step? { steps.last { isDecided($0) && passes($0, figure) } }

    func passes(_ step: Step, _ figure: Trial.Figure) -> Bool {
        step.typical(for: figure).p99(of: figure) < boundMicros
    }

    /// Judged by the lowest rate that has failed, above the best one.
    func limit(for figure: Trial.Figure) -> Limit {
        guard let failed = lowestFailure(for: figure) else { return limitAtCeiling }
        let trial = failed.typical(for: figure)
        if trial.error != nil { return .errors }
        if trial.isMostlyLeftOut || passes(failed, .outsidePauses) { return .host }
        if trial.generatorShare ?? 0 >= Self.generatorShareMax { return .generator }
        // No generator would help a server that is usually slower than the bound.
        if trial.ownDelay >= boundMicros / 2, trial.p50 < boundMicros { return .generator }
        return trial.p99 - trial.sendDelay < boundMicros / 2 ? .connections : .server
    }

    func lowestFailure(for figure: Trial.Figure) -> Step? {
        let low = best(for: figure)?.rate ?? 0
        return steps.first { $0.rate > low && isDecided($0) }
    }

    private func isDecided(_ step: Step) -> Bool {
        guard step.trials.count == 2 else { return step.trials.count > 2 }
        return Trial.Figure.allCases.allSatisfy {
            (step.trials[0].p99(of: $0) < boundMicros) == (step.trials[1].p99(of: $0) < boundMicros)
        }
    }

    private func nextRate(for figure: Trial.Figure) -> Double? {
        let (low, high) = (best(for: figure)?.rate ?? 0, lowestFailure(for: figure)?.rate ?? ceiling)
        guard high - low > Self.precision * high, high > Self.lowestShare * ceiling else { return nil }
        return Self.rounded((low + high) / 2)
    }

    /// To three digits, which is finer than the precision.
    private static func rounded(_ rate: Double) -> Double {
        guard rate >= 100 else { return rate }
        var unit = 1.0
        while rate / unit >= 1000 { unit *= 10 }
        return (rate / unit).rounded() * unit
    }
}
