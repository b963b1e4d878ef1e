/// How long the latest loads under one `stampede-prefix` took on one shard. Times are milliseconds.
struct LoadTimes {
    private static var countMax: Int { 9 }

    private var latest: [Int64] = []
    /// The longest of the fastest third; nil before the first load.
    ///
    /// A loader may have waited for another key, whose loader waited too. Such a chain takes 1, 2, 3, ... load times, until a wait
    /// runs out. Three times the median would let the next chain grow longer; three times this value does not.
    private(set) var typical: Int64?
    /// When the latest load that ended in time had begun.
    private(set) var lastTimelyStart = Int64.min

    mutating func add(began: Int64, isTimely: Bool, at now: Int64) {
        if latest.count == Self.countMax { latest.removeFirst() }
        latest.append(max(0, now - began))
        typical = latest.sorted()[(latest.count - 1) / 3]
        if isTimely { lastTimelyStart = max(lastTimelyStart, began) }
    }
}
