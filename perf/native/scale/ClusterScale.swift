// The program of perf/cluster-scale: runs the scenario of Tests/Protocols/ClusterProtocolTests/Scale at each size, and prints what it counts.
import Glibc

@main struct ClusterScale {
    let scenario: ScaleScenario

    static func main() {
        var settings = ["--timeout": 15000, "--replicas": 1, "--cores": 16, "--seed": 1]
        var (words, sizes) = (CommandLine.arguments.dropFirst(), [Int]())
        while let word = words.popFirst() {
            if settings[word] != nil, let value = words.popFirst().flatMap({ Int($0) }), 1...600_000 ~= value
            {
                settings[word] = value
            } else if let size = Int(word), 12...1000 ~= size {
                sizes.append(size)
            } else {
                quit(
                    "usage: perf/cluster-scale [--timeout MS] [--replicas N] [--cores N] [--seed N] [NODES...]",
                    2)
            }
        }
        func setting(_ name: String) -> Int { settings[name] ?? 1 }
        for size in sizes.isEmpty ? [32, 200, 1000] : sizes {
            guard size / (setting("--replicas") + 1) >= 6, setting("--timeout") >= 200 else {
                quit("the scenario needs at least 6 primaries and a timeout of 200 ms", 2)
            }
            let scenario = ScaleScenario(
                nodes: size, replicas: setting("--replicas"), cores: setting("--cores"),
                nodeTimeout: Int64(setting("--timeout")), seed: UInt64(setting("--seed")))
            print(
                "\(size) nodes of \(scenario.cores) cores, timeout \(scenario.nodeTimeout) ms, stripe width \(scenario.stripeWidth)"
            )
            do { try ClusterScale(scenario: scenario).run(size: size) } catch { quit("FAILED: \(error)", 1) }
        }
    }

    private static func quit(_ text: String, _ status: Int32) -> Never {
        print(text)
        exit(status)
    }

    private func run(size: Int) throws {
        let simulation = scenario.simulation
        print(row("step", ["seconds", "messages/s", "KB/s", "CPU %", "longest ms"]))
        // The first primary of zone 1, which survives.
        simulation.probe = (1, { nanos(CLOCK_THREAD_CPUTIME_ID) })
        // Above this size, creating the cluster and restarting a zone take too long to compute.
        let isComplete = size <= 250
        try step(isComplete ? "create" : "start") {
            if isComplete { try scenario.create() } else { try scenario.startFromFiles() }
            return balance
        }
        try simulation.run(millis: 1000)
        try step("idle") {
            try simulation.run(millis: scenario.nodeTimeout / 2)
            return ""
        }
        try step("join") {
            let moved = try scenario.join()
            let share = Double(Slot.count) / Double(scenario.primaries.count)
            guard abs(Double(moved) - share) <= Double(scenario.stripeWidth),
                scenario.imbalance.node <= 1 + Double(scenario.stripeWidth) / share
            else { throw SimulationFailure(description: "the join moved \(moved) slots; \(balance)") }
            return "moved \(moved) slots for a share of \(fixed(share)); \(balance)"
        }
        let zone = scenario.nodes(inZone: 0)
        try step("kill one") { describe(try scenario.lose([zone[0]], as: .killed)) }
        try step("lose zone") { describe(try scenario.lose(Array(zone.dropFirst()), as: .silent)) }
        guard isComplete else { return }
        try step("restart") {
            try scenario.restart(zone)
            return ""
        }
    }

    private var balance: String {
        let (node, core) = scenario.imbalance
        return "fullest node \(fixed(node, 2)), core \(fixed(core, 2)) of the mean"
    }

    private func describe(_ outage: ScaleScenario.Outage) -> String {
        "primaries lost \(outage.primaries), detected \(fixed(Double(outage.detected) / 1000, 2)) s, "
            + "serving \(fixed(Double(outage.recovered) / 1000, 2)) s, elections repeated \(outage.wastedEpochs)"
    }

    /// Prints a step's simulated time, what a running node sent on average, and the CPU time of one primary.
    private func step(_ name: String, _ body: () throws -> String) throws {
        let simulation = scenario.simulation
        let (began, messages, bytes) = (simulation.now, simulation.messages, simulation.bytes)
        simulation.probeNanos = (0, 0)
        let note = try body()
        let seconds = Double(simulation.now - began) / 1000
        let nodeSeconds = seconds * Double(simulation.running.count)
        let cells = [
            fixed(seconds, 2), fixed(Double(simulation.messages - messages) / nodeSeconds, 0),
            fixed(Double(simulation.bytes - bytes) / nodeSeconds / 1000, 0),
            fixed(Double(simulation.probeNanos.total) / seconds / 1e7, 2),
            fixed(Double(simulation.probeNanos.longest) / 1e6, 2),
        ]
        print(row(name, cells) + "  " + note)
        fflush(nil)
    }

    private func row(_ name: String, _ cells: [String]) -> String {
        func space(_ text: String) -> String { String(repeating: " ", count: max(1, 11 - text.count)) }
        return "  " + name + space(name) + cells.map { space($0) + $0 }.joined()
    }
}
