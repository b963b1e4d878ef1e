import Reactor

extension LatencyHistogram {
    /// How many values lie below each of the rising bounds, and then how many there are. A value within an eighth of a
    /// bound may count as above it.
    package func counts(upToMicros bounds: [Double]) -> [UInt64] {
        var (index, seen) = (0, UInt64(0))
        let below = bounds.map { bound in
            while index < counts.count, Cycles.micros(Self.upperBound(of: index)) <= bound {
                seen += counts[index]
                index += 1
            }
            return seen
        }
        return below + [total]
    }
}
