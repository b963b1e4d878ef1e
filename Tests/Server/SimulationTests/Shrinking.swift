extension Scenario {
    /// Seeds that are tried for each smaller scenario, since any change leads to another run.
    private static let attempts: UInt64 = 40

    /// A scenario with few switches, clients and requests that breaks the same rule.
    func shrunk(from finding: Finding, until isOver: () -> Bool = { false }) -> (
        scenario: Scenario, finding: Finding
    ) {
        var best = (scenario: self, finding: finding)
        func attempt(_ change: (inout Scenario) -> Void) -> Bool {
            var smaller = best.scenario
            change(&smaller)
            guard smaller.cores > 0, smaller.clients > 0, smaller.requests > 1 else { return false }
            for _ in 0..<Self.attempts where !isOver() {
                if let found = Simulation.run(smaller).first(where: { $0.rule == finding.rule }) {
                    best = (smaller, found)
                    return true
                }
                smaller.seed &+= 1
            }
            return false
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
