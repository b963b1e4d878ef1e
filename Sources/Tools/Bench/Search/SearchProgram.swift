/// `--p99-under`: runs the trials that a `RateSearch` asks for.
enum SearchProgram {
    /// Returns the exit code: 0 if some rate keeps the bound for all requests, 2 if none does, and 1 if the search did not end.
    static func run(_ options: BenchOptions) throws(OptionError) -> Int32 {
        guard options.requests == nil, !options.verify else {
            throw OptionError("--p99-under makes many runs of --duration: leave out --requests and --verify")
        }
        var open = options
        open.rate = options.rate ?? 1
        try open.check(cores: options.coreCount)
        // What is wrong with these should not wait for the first trial, or the last.
        _ = try BenchProgram.probeCPUs(options)
        if let path = options.json, path != "-" { try BenchProgram.write("", to: path) }
        var report =
            if let rate = options.rate {
                SearchReport(
                    options, RateSearch(boundMicros: bound(options), ceiling: rate, limitAtCeiling: .rate))
            } else {
                try measurePeak(options, populates: options.populate)
            }
        open.populate = options.populate && report.peak == nil
        while report.interruption == nil, let rate = report.search.nextRate {
            open.rate = rate
            let summary = try BenchProgram.measure(open)
            open.populate = false
            report.probeError = summary.probeError
            report.interruption = interruption(by: summary)
            guard report.interruption == nil else { break }
            let trial = Trial(summary)
            report.search.note(trial, at: rate)
            show(SearchReport.progress(of: trial, at: rate), options)
            // The user's rate may be far beyond the server's.
            if trial.isOverloaded, report.peak == nil { report = try measurePeak(options, populates: false) }
        }
        try BenchProgram.report(
            text: report.text, json: report.json, isFailure: report.exitCode == 1, options)
        return report.exitCode
    }

    private static func bound(_ options: BenchOptions) -> Double { Double(options.p99BoundNanos ?? 0) / 1000 }

    /// Begins a search below the rate of a closed loop.
    private static func measurePeak(_ options: BenchOptions, populates: Bool) throws(OptionError)
        -> SearchReport
    {
        var closed = options
        (closed.rate, closed.poisson, closed.spin, closed.probeCPUs) = (nil, false, false, nil)
        closed.populate = populates
        let summary = try BenchProgram.measure(closed)
        let (peak, allowed) = (summary.operationsPerSecond, options.rate ?? .infinity)
        let limit: RateSearch.Limit =
            allowed < peak
            ? .rate : summary.generatorShare >= RateSearch.generatorShareMax ? .generator : .peak
        var report = SearchReport(
            options,
            RateSearch(boundMicros: bound(options), ceiling: min(peak, allowed), limitAtCeiling: limit))
        report.peak = peak
        report.interruption = interruption(by: summary)
        if report.interruption == nil { show("closed loop: \(grouped(UInt64(peak))) ops/s", options) }
        return report
    }

    /// Why no further trial makes sense.
    private static func interruption(by summary: Summary) -> String? {
        if summary.wasInterrupted { return "interrupted" }
        if let wrong = summary.tally.wrongSamples.first { return "a wrong answer: \(wrong)" }
        let tally = summary.tally
        // An overloaded server may not have got past the warm-up.
        guard summary.operations == 0, tally.unsent == 0 || tally.bytesReceived == 0 else { return nil }
        guard tally.errors > 0 else { return "no request was due; try a longer --duration" }
        return "no request succeeded: \(Trial(summary).error ?? "the server does not answer")"
    }

    private static func show(_ line: String, _ options: BenchOptions) {
        if !options.quiet { Output.write(line + "\n", to: 2) }
    }
}
