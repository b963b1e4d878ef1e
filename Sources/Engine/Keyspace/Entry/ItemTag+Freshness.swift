import CacheTables

extension ItemTag {
    /// The tag of a value that `LEASE.SET` stores. Such a value has no client flags, so their bits are used too.
    package init(_ freshness: Freshness) {
        let bits = freshness.bits
        self.init(rawValue: bits == 0 ? 0 : bits & 0xFFFF_FFFF | Self.timed.rawValue | (bits >> 32) << 35)
    }

    package var freshness: Freshness? {
        contains(.timed) ? Freshness(bits: rawValue & 0xFFFF_FFFF | (rawValue >> 35) << 32) : nil
    }
}
