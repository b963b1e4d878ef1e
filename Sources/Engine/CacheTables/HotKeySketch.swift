import Wire

/// A key with its estimated requests per second.
package struct HotKey: Equatable, Sendable {
    package let key: [UInt8]
    package let database: Int
    package let rate: Int
    package let writeRate: Int
    /// Above the threshold for announcements.
    package let isHot: Bool

    package init(key: [UInt8], database: Int, rate: Int, writeRate: Int, isHot: Bool) {
        (self.key, self.database, self.rate, self.writeRate) = (key, database, rate, writeRate)
        self.isHot = isHot
    }

    package static var channel: [UInt8] { Array("__coronet__:hotkeys".utf8) }

    /// The message on `channel`: database, rate, write rate and key, separated by spaces.
    package var announcement: [UInt8] { Array("\(database) \(rate) \(writeRate) ".utf8) + key }

    package init?(announcement: [UInt8]) {
        let words = announcement.split(separator: 32, maxSplits: 3, omittingEmptySubsequences: false)
        let numbers = words.prefix(3).compactMap { Int(String(decoding: $0, as: UTF8.self)) }
        guard words.count == 4, numbers.count == 3 else { return nil }
        self.init(
            key: Array(words[3]), database: numbers[0], rate: numbers[1], writeRate: numbers[2], isHot: true)
    }
}

/// Finds the most requested keys of one core, in fixed memory and without allocating.
///
/// Requests are sampled at random distances, chosen so that a window has about `samplesWanted` samples under any load. Samples go
/// into a set-associative table. A key that is not in its set wears down the lightest entry there and replaces it at zero, as in
/// the Misra-Gries summary. Rates cover the last two windows.
package struct HotKeySketch {
    /// Longer keys are counted in the total only.
    package static var keyBytesMax: Int { 512 }
    private static var ways: Int { 4 }
    private static var entryCount: Int { 256 }
    private static var samplesWanted: Int { 2048 }
    /// With fewer samples, a high rate may be an accident.
    private static var samplesOfHotKeyMin: Int { 16 }

    private struct Tally {
        var samples = 0
        var requests = 0
        var writes = 0

        static func + (a: Tally, b: Tally) -> Tally {
            Tally(
                samples: a.samples + b.samples, requests: a.requests + b.requests, writes: a.writes + b.writes
            )
        }
    }

    private struct Windows {
        var open = Tally()
        var last = Tally()
        var lastTwo = Tally()

        mutating func close() { (open, last, lastTwo) = (Tally(), open, last + open) }
    }

    private struct Entry {
        var hash: UInt64 = 0
        var database = -1
        var keyLength = 0
        var weight = 0
        var windows = Windows()
    }

    private var entries: [Entry]
    private var keys: [UInt8]
    private var total = Windows()
    private var lastMillis = 0
    private var lastTwoMillis = 0
    /// The mean distance between samples.
    private var interval = 1
    private var random: UInt64 = 0x9E37_79B9_7F4A_7C15

    package init() {
        entries = Array(repeating: Entry(), count: Self.entryCount)
        keys = Array(repeating: 0, count: Self.entryCount * Self.keyBytesMax)
    }

    /// A number in `0..<bound`.
    package mutating func draw(below bound: Int) -> Int {
        random = random &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(((random >> 32) &* UInt64(bound)) >> 32)
    }

    /// How many requests from now the next sample is.
    package mutating func nextDistance() -> Int { 1 + draw(below: 2 * interval - 1) }

    /// Counts a sampled request.
    /// - Parameter keyCount: how many keys the request has, of which this one was picked at random.
    package mutating func note(_ key: RawSpan, hash: UInt64, database: Int, isWrite: Bool, keyCount: Int = 1)
    {
        let weight = interval * keyCount
        let sample = Tally(samples: 1, requests: weight, writes: isWrite ? weight : 0)
        total.open = total.open + sample
        // The load has risen within the window.
        if total.open.samples > Self.samplesWanted, total.open.samples % 256 == 0 { interval *= 2 }
        add(sample, to: key, hash: hash, database: database)
    }

    /// Counts reads that other cores have served from a copy. Their number is exact, so each is a sample of its key.
    package mutating func noteReads(_ count: Int, of key: RawSpan, hash: UInt64, database: Int) {
        total.open = total.open + Tally(samples: 1, requests: count)
        add(Tally(samples: count, requests: count), to: key, hash: hash, database: database)
    }

    private mutating func add(_ sample: Tally, to key: RawSpan, hash: UInt64, database: Int) {
        let weight = sample.requests
        guard key.byteCount <= Self.keyBytesMax else { return }
        let first = Int(hash >> 24 % UInt64(Self.entryCount / Self.ways)) * Self.ways
        var lightest = first
        for index in first..<first + Self.ways {
            if entries[index].hash == hash, entries[index].database == database {
                entries[index].weight += weight
                entries[index].windows.open = entries[index].windows.open + sample
                return
            }
            if entries[index].weight < entries[lightest].weight { lightest = index }
        }
        entries[lightest].weight -= weight
        guard entries[lightest].weight <= 0 else { return }
        entries[lightest] = Entry(
            hash: hash, database: database, keyLength: key.byteCount, weight: weight,
            windows: Windows(open: sample))
        for offset in 0..<key.byteCount { keys[lightest * Self.keyBytesMax + offset] = key.byte(at: offset) }
    }

    /// Ends a window that has lasted `millis`.
    package mutating func closeWindow(millis: Int) {
        let samples = total.open.samples
        if samples > 0 || total.lastTwo.samples > 0 {
            for index in entries.indices {
                entries[index].windows.close()
                entries[index].weight /= 2
            }
        }
        // Requests with many keys weigh more, so the total says too much; the samples taken correct that.
        interval = max(1, min(interval * samples, total.open.requests) / Self.samplesWanted)
        total.close()
        (lastMillis, lastTwoMillis) = (millis, lastMillis + millis)
    }

    /// When a key is hot: at `minRate` requests per second and `factor` times the average of the other keys.
    package struct Threshold: Sendable {
        let minRate: Int
        let factor: Int
        let keyCount: Int

        /// - Parameter keyCount: the number of keys in the shard.
        package init(minRate: Int, factor: Int, keyCount: Int) {
            (self.minRate, self.factor, self.keyCount) = (minRate, factor, keyCount)
        }
    }

    /// The keys of the last two windows, most requested first.
    package func top(_ threshold: Threshold, onlyHot: Bool = false) -> [HotKey] {
        var found: [HotKey] = []
        guard total.lastTwo.samples > 0 else { return found }
        // Keys that are requested and missing count too.
        var requested = 0
        for index in entries.indices where entries[index].windows.lastTwo.samples > 0 { requested += 1 }
        let others = Double(max(1, max(threshold.keyCount, requested) - 1))
        let millis = max(1, lastTwoMillis)
        for index in entries.indices where entries[index].windows.lastTwo.samples > 0 {
            let entry = entries[index]
            let tally = entry.windows.lastTwo
            let rate = (tally.requests * 1000 + millis - 1) / millis
            let average = Double(total.lastTwo.requests - tally.requests) / others
            let isHot =
                rate >= threshold.minRate && tally.samples >= min(Self.samplesOfHotKeyMin, tally.requests)
                && Double(tally.requests) >= Double(threshold.factor) * average
            guard isHot || !onlyHot else { continue }
            let start = index * Self.keyBytesMax
            found.append(
                HotKey(
                    key: Array(keys[start..<start + entry.keyLength]), database: entry.database, rate: rate,
                    writeRate: (tally.writes * 1000 + millis - 1) / millis, isHot: isHot))
        }
        if found.count > 1 { found.sort { $0.rate > $1.rate } }
        return found
    }
}
