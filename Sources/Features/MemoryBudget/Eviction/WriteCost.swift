/// Estimates the memory that a write takes, before it runs.
package enum WriteCost {
    /// What a key takes besides its bytes: header, links of an expiry, its share of the table.
    package static var bytesPerKey: Int { 64 }

    /// The size of the arguments, plus an eighth for rounding to size classes, plus `bytesPerKey` for each key.
    package static func bytesBrought(byteCount: Int, keys: Int) -> Int {
        byteCount + byteCount / 8 + max(1, keys) * bytesPerKey
    }
}
