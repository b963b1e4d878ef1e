import Configuration

/// What a search for the highest rate has come to.
struct SearchReport {
    let options: BenchOptions
    var search: RateSearch
    /// The rate of the closed loop, if there was one.
    var peak: Double?
    /// Why the trials had no probe.
    var probeError: String?
    /// Why the search has ended early.
    var interruption: String?

    init(_ options: BenchOptions, _ search: RateSearch) { (self.options, self.search) = (options, search) }

    var exitCode: Int32 { interruption != nil ? 1 : search.best(for: .all) == nil ? 2 : 0 }

    private var hasProbe: Bool { search.steps.contains { $0.trials[0].leftOutShare != nil } }

    /// As `--p99-under` takes it.
    static func time(_ nanoseconds: UInt64) -> String {
        if nanoseconds % 1_000_000_000 == 0 { return "\(nanoseconds / 1_000_000_000)s" }
        if nanoseconds % 1_000_000 == 0 { return "\(nanoseconds / 1_000_000)ms" }
        return fixed(Double(nanoseconds) / 1000, digits: nanoseconds % 1000 == 0 ? 0 : 3) + "us"
    }

    // MARK: For people

    static func progress(of trial: Trial, at rate: Double) -> String {
        var line = "\(whole(rate)) ops/s: p99 \(whole(trial.p99)) µs"
        if let share = trial.leftOutShare {
            let outside = trial.p99OutsidePauses.map { "\(whole($0)) µs" } ?? "unknown"
            line += ", outside pauses \(outside) (\(percent(share)) left out)"
        }
        return line + (remark(on: trial).map { "; \($0)" } ?? "")
    }

    var text: String {
        var lines = search.steps.isEmpty ? [] : table + [""]
        if let interruption { lines.append("The search is incomplete: \(interruption)") }
        guard !search.steps.isEmpty else { return lines.joined(separator: "\n") + "\n" }
        lines.append("Highest rate with a p99 under \(Self.time(options.p99BoundNanos ?? 0)):")
        lines.append("  all requests:   \(verdict(for: .all))")
        if hasProbe { lines.append("  outside pauses: \(verdict(for: .outsidePauses))") }
        if let probeError { lines.append("Pauses of this host are not told apart: \(probeError)") }
        return lines.joined(separator: "\n") + "\n"
    }

    private var table: [String] {
        let head = ["offered/s", "p50 µs", "p99 µs", "outside pauses", "left out", "generator CPU", "trials"]
        func line(_ cells: [String]) -> String {
            zip(head, cells).map { String(repeating: " ", count: max(1, $0.count + 3 - $1.count)) + $1 }
                .joined()
        }
        return [line(head)]
            + search.steps.map { step in
                let (all, outside) = (step.typical(for: .all), step.typical(for: .outsidePauses))
                let cells = [
                    Self.whole(step.rate), Self.whole(all.p50), Self.whole(all.p99),
                    Self.whole(outside.p99OutsidePauses), outside.leftOutShare.map(percent) ?? "-",
                    all.generatorShare.map(percent) ?? "-", "\(step.trials.count)",
                ]
                return line(cells) + (Self.remark(on: all).map { "   \($0)" } ?? "")
            }
    }

    private func verdict(for figure: Trial.Figure) -> String {
        let rate = search.best(for: figure).map { "\(Self.whole($0.rate)) ops/s" } ?? "none"
        guard interruption == nil else { return "\(rate) so far" }
        let limit =
            switch search.limit(for: figure) {
            case .server where hasProbe: "the server or the network"
            case .server: "the server, the network or pauses of the host"
            case .connections:
                "the server, with every connection busy; if it has CPU time to spare, add --connections"
            case .generator: "the generator; give it more --cpus, which nothing else uses"
            case .host: "pauses of this host, which the load may provoke"
            case .errors: "errors"
            case .peak: "the peak rate of these --connections and this --pipeline"
            case .rate: "--rate"
            }
        return "\(rate) (limit: \(limit))"
    }

    private static func remark(on trial: Trial) -> String? {
        trial.error.map { "errors: \($0)" }
            ?? (trial.isOverloaded ? "failed: the server fell behind or stopped answering" : nil)
    }

    private static func whole(_ number: Double?) -> String {
        number.map { grouped(UInt64($0.rounded())) } ?? "-"
    }

    // MARK: For programs

    /// Version 1. Times are in the unit that their name says.
    var json: String {
        JSON.members([
            ("version", .integer(1)), ("config", .members(options.fields)),
            ("boundMicros", .rounded(search.boundMicros)), ("peakPerSecond", Self.number(peak)),
            ("all", result(for: .all)), ("outsidePauses", hasProbe ? result(for: .outsidePauses) : .null),
            ("probeError", probeError.map(JSON.text) ?? .null),
            ("incomplete", interruption.map(JSON.text) ?? .null),
            ("steps", .array(search.steps.map(json))),
        ]).encoded + "\n"
    }

    private func result(for figure: Trial.Figure) -> JSON {
        .members([
            ("operationsPerSecond", Self.number(search.best(for: figure)?.rate)),
            ("limit", interruption == nil ? .text(search.limit(for: figure).rawValue) : .null),
        ])
    }

    private func json(of step: RateSearch.Step) -> JSON {
        let (all, outside) = (step.typical(for: .all), step.typical(for: .outsidePauses))
        return .members([
            ("offeredPerSecond", .rounded(step.rate)), ("trials", .integer(step.trials.count)),
            ("p50Micros", .rounded(all.p50)), ("p99Micros", .rounded(all.p99)),
            ("p99OutsidePausesMicros", Self.number(outside.p99OutsidePauses)),
            ("leftOutShare", Self.number(outside.leftOutShare)),
            ("generatorShare", Self.number(all.generatorShare)),
            ("failure", Self.remark(on: all).map(JSON.text) ?? .null),
        ])
    }

    private static func number(_ value: Double?) -> JSON { value.map { .rounded($0) } ?? .null }
}
