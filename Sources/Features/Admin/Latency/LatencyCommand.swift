import CommandSpecs
import Configuration
import Hooks
import Keyspace
import Service
import Wire

/// A subcommand of LATENCY.
package struct LatencyCommand: Sendable {
    fileprivate enum Kind: Sendable {
        case latest
        case history(LatencyEvent?)
        case graph(name: String, nowSeconds: Int64)
        case reset(Set<LatencyEvent>)
        case doctor(thresholdMillis: Int64, slowLogMicros: Int64)
        case histogram([StatIndex])
    }

    /// One core's history, from before a reset, and its histograms of the commands that were asked for.
    package struct Answer: Sendable {
        fileprivate let monitor: LatencyMonitor
        fileprivate var histograms: [LatencyHistogram] = []
    }

    fileprivate let kind: Kind

    package init(_ subcommand: SubcommandID, _ arguments: Arguments, settings: Settings, now: UnixMillis) {
        let words = arguments.texts(from: 2)
        switch subcommand {
        case .latencyLatest: kind = .latest
        case .latencyHistory: kind = .history(LatencyEvent.named(words[0]))
        case .latencyGraph: kind = .graph(name: words[0], nowSeconds: now.rawValue / 1000)
        case .latencyReset:
            kind = .reset(Set(words.isEmpty ? LatencyEvent.allCases : words.compactMap(LatencyEvent.named)))
        case .latencyDoctor:
            kind = .doctor(
                thresholdMillis: settings.latencyMonitorMilliseconds,
                slowLogMicros: settings.slowLogMicroseconds)
        case .latencyHistogram:
            kind = .histogram(words.isEmpty ? StatIndex.all : words.flatMap(StatIndex.rows(named:)))
        default: preconditionFailure("a subcommand has no code: \(subcommand)")
        }
    }

    package func write(_ answers: [Answer], to reply: inout ReplyWriter) {
        let monitors = answers.map(\.monitor)
        switch kind {
        case .latest: Self.writeLatest(LatencyMonitor.merged(monitors), to: &reply)
        case .history(let event):
            let samples = Self.series(of: event, in: monitors).samples
            reply.array(samples.count)
            for sample in samples {
                reply.array(2)
                reply.integer(sample.seconds)
                reply.integer(sample.millis)
            }
        case .graph(let name, let seconds):
            let series = Self.series(of: LatencyEvent.named(name), in: monitors)
            if series.isEmpty { return reply.error("ERR No samples available for event '\(name)'") }
            reply.verbatim(LatencyGraph(series, name: name, at: seconds).text)
        case .reset(let events):
            reply.integer(events.count { event in monitors.contains { !$0[event].isEmpty } })
        case .doctor(let thresholdMillis, let slowLogMicros):
            let doctor = LatencyDoctor(
                isWatching: thresholdMillis > 0, series: LatencyMonitor.merged(monitors),
                slowLogMicros: slowLogMicros, thresholdMillis: thresholdMillis)
            reply.verbatim(doctor.report)
        case .histogram(let rows): Self.writeHistograms(of: rows, answers, to: &reply)
        }
    }

    private static func series(of event: LatencyEvent?, in monitors: [LatencyMonitor]) -> LatencySeries {
        event.map { event in LatencySeries.merge(monitors.map { $0[event] }) } ?? LatencySeries()
    }

    private static func writeLatest(
        _ found: [(event: LatencyEvent, series: LatencySeries)], to reply: inout ReplyWriter
    ) {
        reply.array(found.count)
        for (event, series) in found {
            guard let latest = series.samples.last else { continue }
            reply.array(4)
            reply.bulk(event.name)
            reply.integer(latest.seconds)
            reply.integer(latest.millis)
            reply.integer(series.millisMax)
        }
    }

    private static func writeHistograms(
        of rows: [StatIndex], _ answers: [Answer], to reply: inout ReplyWriter
    ) {
        var found: [(name: String, histogram: LatencyHistogram)] = []
        for (place, row) in rows.enumerated() {
            var sum = LatencyHistogram()
            for core in answers { sum.add(core.histograms[place]) }
            if !sum.isEmpty, let spec = row.spec { found.append((spec.name, sum)) }
        }
        reply.map(found.count)
        for (name, histogram) in found {
            reply.bulk(name)
            histogram.write(to: &reply)
        }
    }
}

extension LatencyMonitor {
    /// Records a delay that has reached `latency-monitor-threshold`.
    package mutating func note(_ event: LatencyEvent, millis: Int64, at now: UnixMillis) {
        add(event, seconds: now.rawValue / 1000, millis: millis)
    }

    package mutating func answer(_ command: LatencyCommand, _ statistics: borrowing CoreStatistics)
        -> LatencyCommand.Answer
    {
        var answer = LatencyCommand.Answer(monitor: self)
        switch command.kind {
        case .reset(let events): for event in events { reset(event) }
        case .histogram(let rows):
            for row in rows { answer.histograms.append(statistics.latencies[Int(row.rawValue)].histogram) }
        case .latest, .history, .graph, .doctor: break
        }
        return answer
    }

    /// The events that were late on any core.
    static func merged(_ monitors: [LatencyMonitor]) -> [(event: LatencyEvent, series: LatencySeries)] {
        LatencyEvent.allCases.map { event in (event, LatencySeries.merge(monitors.map { $0[event] })) }
            .filter { !$0.series.isEmpty }
    }
}

extension LatencyHistogram {
    /// A map of the number of calls and of the cumulative counts by microseconds.
    func write(to reply: inout ReplyWriter) {
        let rows = cumulative
        reply.map(2)
        reply.bulk("calls" as StaticString)
        reply.integer(Int64(clamping: total))
        reply.bulk("histogram_usec" as StaticString)
        reply.map(rows.count)
        for row in rows {
            reply.integer(Int64(clamping: row.micros))
            reply.integer(Int64(clamping: row.calls))
        }
    }
}

extension StatIndex {
    /// Every command, each followed by its subcommands.
    package static var all: [StatIndex] { CommandTable.specs.flatMap { rows(of: $0) } }

    /// A command by name with its subcommands, or one subcommand as `config|get`; empty if there is none.
    static func rows(named name: String) -> [StatIndex] {
        let lower = name.lowercased()
        if let spec = CommandTable.specs.first(where: { $0.name == lower }) { return rows(of: spec) }
        return CommandTable.subcommandSpecs.first { $0.name == lower }?.subcommand.map { [StatIndex($0)] }
            ?? []
    }

    private static func rows(of spec: CommandSpec) -> [StatIndex] {
        [StatIndex(spec.id)] + spec.subcommands.compactMap(\.subcommand).map { StatIndex($0) }
    }
}
