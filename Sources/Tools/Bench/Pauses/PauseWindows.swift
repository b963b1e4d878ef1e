/// The times at which a request must not be due if it is to count as outside the host's pauses. A pure type.
///
/// The rule is the same for every server and never looks at a reply, so a server cannot have its own stalls left out.
///
///        1 ms     pause          five times the pause
///     ├────────┼─────────┼──────────────────────────────────┤
///      under way            the backlog is worked off
struct PauseWindows {
    static var leadNanos: UInt64 { 1_000_000 }
    static var recoveryFactor: UInt64 { 5 }
    /// Beyond this many, the older half is forgotten, and requests that were due then are not left out.
    static var countMax: Int { 1 << 16 }

    /// In nanoseconds of the monotonic clock; in order, and none touches the next.
    private(set) var windows: [Range<UInt64>] = []

    /// Pauses of different CPUs may come in any order.
    mutating func note(pause: Range<UInt64>) {
        var start = pause.lowerBound - min(pause.lowerBound, Self.leadNanos)
        var end = pause.upperBound + Self.recoveryFactor * (pause.upperBound - pause.lowerBound)
        let first = firstIndex(endingFrom: start)
        var last = first
        while last < windows.count, windows[last].lowerBound <= end {
            (start, end) = (min(start, windows[last].lowerBound), max(end, windows[last].upperBound))
            last += 1
        }
        windows.replaceSubrange(first..<last, with: CollectionOfOne(start..<end))
        if windows.count > Self.countMax { windows.removeFirst(Self.countMax / 2) }
    }

    func leavesOut(due: UInt64) -> Bool {
        let index = firstIndex(endingFrom: due)
        return index < windows.count && windows[index].contains(due)
    }

    private func firstIndex(endingFrom time: UInt64) -> Int {
        var (low, high) = (0, windows.count)
        while low < high {
            let middle = (low + high) / 2
            if windows[middle].upperBound < time { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
