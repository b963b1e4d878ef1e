/// Draws a database at random, weighted by its number of evictable keys. Lives in one shard.
///
/// It searches a list of running sums. The more databases there are, the more draws pass before that list is rebuilt, so the average cost of
/// a draw stays low.
struct DatabaseLottery {
    /// The databases that had such keys, each with the sum up to and including its own.
    private var sums: [(database: Int, keys: Int)] = []
    private var drawsLeft = 0

    /// Whether it has to be filled before the next draw.
    var isStale: Bool { drawsLeft <= 0 }
    /// Whether there was more than one database to choose from.
    var hasChoice: Bool { sums.count > 1 }

    mutating func fill(databases: Int, keysOf: (Int) -> Int) {
        sums.removeAll(keepingCapacity: true)
        var sum = 0
        for database in 0..<databases where keysOf(database) > 0 {
            sum += keysOf(database)
            sums.append((database, sum))
        }
        drawsLeft = 4 + databases / 2
    }

    /// Nil if no database had keys. The one that is drawn may have lost them since.
    mutating func draw(_ random: UInt64) -> Int? {
        drawsLeft -= 1
        guard let all = sums.last?.keys else { return nil }
        let rank = Int(truncatingIfNeeded: random.multipliedFullWidth(by: UInt64(all)).high)
        var (low, high) = (0, sums.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if sums[middle].keys > rank { high = middle } else { low = middle + 1 }
        }
        return sums[low].database
    }
}
