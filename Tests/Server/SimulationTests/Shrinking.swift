extension Scenario {
    /// Seeds that are tried for each smaller scenario, since any change leads to another run.
    private static let attempts: UInt64 = 40

    /// A scenario with few small bounds, switches, clients and requests that breaks the same rule.
    func shrunk(from finding: Finding, until isOver: () -> Bool = { false }) -> (
        scenario: Scenario, finding: Finding
    ) {
        var best = (scenario: self, finding: finding)
        func attempt(seeds: UInt64 = Self.attempts, _ change: (inout Scenario) -> Void) -> Bool {
            var smaller = best.scenario
            change(&smaller)
            guard smaller.cores > 0, smaller.clients > 0, smaller.requests > 1 else { return false }
            for _ in 0..<seeds where !isOver() {
                if let found = Simulation.run(smaller).first(where: { $0.rule == finding.rule }) {
                    best = (smaller, found)
                    return true
                }
                smaller.seed &+= 1
            }
            return false
        }
        if self[.smallBounds] {
            // Another seed must not choose other bounds. Halves of them go first, then quarters, and so on.
            let small = Simulation.outcome(of: self).smallBounds
            best.scenario.bounds = small
            var length = small.count
            while length > 0 {
                let names = best.scenario.bounds?.keys.sorted() ?? []
                for start in stride(from: 0, to: names.count, by: length) {
                    _ = attempt(seeds: 8) {
                        for name in names[start...].prefix(length) { $0.bounds?[name] = nil }
                    }
                }
                length /= 2
            }
        }
        for name in Switch.allCases where switches.contains(name) { _ = attempt { $0.switches.remove(name) } }
        while attempt({ $0.requests /= 2 }) {}
        while attempt({ $0.cores = $0.cores > 4 ? 4 : $0.cores - 1 }) {}
        while attempt({ $0.clients -= 1 }) {}
        return best
    }

    /// A test for SimulationTests.swift.
    var asTest: String { "@Test func seed\(seed)() { #expect(Simulation.run(\(self)).isEmpty) }" }
}
