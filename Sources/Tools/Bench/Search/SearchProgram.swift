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
        var report = try begin(options)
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
        }
        try BenchProgram.report(
            text: report.text, json: report.json, isFailure: report.exitCode == 1, options)
        return report.exitCode
    }

    /// Finds the highest rate worth trying, in a closed loop unless the user has named one.
    private static func begin(_ options: BenchOptions) throws(OptionError) -> SearchReport {
        let bound = Double(options.p99BoundNanos ?? 0) / 1000
        if let rate = options.rate {
            return SearchReport(options, RateSearch(boundMicros: bound, ceiling: rate, limitAtCeiling: .rate))
        }
        var closed = options
        (closed.poisson, closed.spin, closed.probeCPUs) = (false, false, nil)
        let summary = try BenchProgram.measure(closed)
        let peak = summary.operationsPerSecond
        let isGeneratorBusy = summary.generatorShare >= RateSearch.generatorShareMax
        let search = RateSearch(
            boundMicros: bound, ceiling: peak, limitAtCeiling: isGeneratorBusy ? .generator : .connections)
        var report = SearchReport(options, search)
        report.peak = peak
        report.interruption = interruption(by: summary)
        if report.interruption == nil { show("closed loop: \(grouped(UInt64(peak))) ops/s", options) }
        return report
    }

    /// Why no further trial makes sense.
    private static func interruption(by summary: Summary) -> String? {
        if summary.wasInterrupted { return "interrupted" }
        if let wrong = summary.tally.wrongSamples.first { return "a wrong answer: \(wrong)" }
        guard summary.operations == 0 else { return nil }
        return Trial(summary).error ?? "no request was answered; try a longer --duration"
    }

    private static func show(_ line: String, _ options: BenchOptions) {
        if !options.quiet { Output.write(line + "\n", to: 2) }
    }
}
