import Compression

/// What `value-compression` would save, judged by the values in a sample of keys. Pure.
struct CompressionForecast {
    let savedBytes: Double
    /// How many values were tried.
    let valueCount: Int

    /// Of an entry besides its name and value.
    private static let keyOverheadBytes = 20

    /// Nil if the sample has no value that a node would try.
    init?(_ sample: [SampledKey]) {
        func memory(_ key: SampledKey) -> Double {
            key.weight * Double(max(0, key.bytes - (key.name?.count ?? 0) - Self.keyOverheadBytes))
        }
        // A key that was drawn twice would be compressed with a dictionary that knows it.
        var seen: Set<[UInt8]> = []
        let tried = sample.filter {
            $0.value?.isEmpty == false
                && seen.insert(Array("\($0.node) \($0.database) ".utf8) + ($0.name ?? [])).inserted
        }
        let triedMemory = tried.reduce(0) { $0 + memory($1) }
        guard triedMemory > 0 else { return nil }
        let shares = SavingEstimate.shares(of: tried.compactMap(\.value))
        let saved = zip(tried, shares).reduce(0) { $0 + memory($1.0) * $1.1 }
        savedBytes = saved / triedMemory * sample.filter { $0.value != nil }.reduce(0) { $0 + memory($1) }
        valueCount = tried.count
    }
}
