/// The memory of tombstones by their age, as one pass over a core's stamp tables has found it.
package struct TombstoneAges {
    /// In Unix milliseconds; ages count from here.
    private let began: Int64
    /// Bytes by `bucket(ofAge:)`.
    private var bytes = [Int](repeating: 0, count: 256)

    package init(at millis: Int64) { began = millis }

    package var byteCount: Int { bytes.reduce(0, +) }

    package mutating func add(_ byteCount: Int, writtenAt millis: Int64) {
        bytes[Self.bucket(ofAge: began - millis)] += byteCount
    }

    /// Tombstones written before this time must go for the rest to fit into `bytesMax`; nil if all fit.
    /// - Parameter now: the answer if even those written during the pass are too many.
    package func horizon(keeping bytesMax: Int, now: Int64) -> Int64? {
        var sum = 0
        for bucket in bytes.indices {
            sum += bytes[bucket]
            if sum > bytesMax { return bucket == 0 ? now : began - Self.leastAge(in: bucket) + 1 }
        }
        return nil
    }

    /// Four buckets for each doubling of the age.
    private static func bucket(ofAge millis: Int64) -> Int {
        guard millis >= 8 else { return Int(max(0, millis)) }
        let shift = 61 - millis.leadingZeroBitCount
        return 4 * shift + Int(millis >> shift)
    }

    private static func leastAge(in bucket: Int) -> Int64 {
        bucket < 8 ? Int64(bucket) : Int64(4 + bucket % 4) << (bucket / 4 - 1)
    }
}
