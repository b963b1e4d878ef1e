import Reactor

extension Scenario {
    /// The value of one of the node's bounds in this run. It follows from the seed and the name alone, so a new bound changes no other.
    /// - Parameter range: from the least value that the bound may have to its real one.
    func value(ofBound name: String, in range: ClosedRange<Int>) -> Int {
        guard self[.smallBounds] else { return range.upperBound }
        if let bounds { return min(max(bounds[name] ?? .max, range.lowerBound), range.upperBound) }
        var ofRun = SimulatedRandom(seed: seed &* 7)
        var random = SimulatedRandom(
            seed: name.utf8.reduce(ofRun.next()) { $0 &* 1_099_511_628_211 ^ UInt64($1) })
        // One small bound can keep a run from reaching another, so half of the runs shrink only some.
        guard random.once(in: ofRun.pick([1, 1, 2, 4])) else { return range.upperBound }
        let spread = max(1, range.lowerBound) << random.below(6)
        return range.lowerBound + random.below(min(spread, range.count))
    }
}
