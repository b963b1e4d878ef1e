import Memory

// Each step reads what the one before has asked for; see `Shard+Prefetch`.
extension Table {
    /// Asks for the line of the hash's home bucket.
    @inline(__always) func prefetchBucket(_ hash: KeyHash, _ addresses: AddressMap) {
        if directory == .none { return }
        // Unsafe: only computes an address.
        unsafe Prefetch.line(Segment(segment(of: hash, addresses), addresses).bucket(hash.home).base)
    }

    /// Asks for the first lines of the entry that is probably meant; reads the bucket that was asked for before. False if that has none.
    @inline(__always) func prefetchEntry(_ hash: KeyHash, _ addresses: AddressMap) -> Bool {
        if directory == .none { return false }
        let segment = Segment(segment(of: hash, addresses), addresses)
        let bucket = segment.bucket(hash.home)
        let matches = bucket.match(hash.fingerprint)
        if matches != 0 {
            let entry = unsafe addresses.address(of: bucket.handle(matches.trailingZeroBitCount))
            unsafe Prefetch.line(entry)
            unsafe Prefetch.line(entry + 64)
            return true
        }
        if bucket.spilled > 0 || bucket.isFull {
            unsafe Prefetch.line(segment.bucket(Segment.next(hash.home)).base)
        }
        return false
    }

    @inline(__always) func prefetchCounts(_ hash: KeyHash, _ addresses: AddressMap) {
        if directory != .none { Segment(segment(of: hash, addresses), addresses).prefetchCounts() }
    }

    /// Asks for the lines of that entry behind the first two, up to `valueBytesMax`: behind that the processor has seen
    /// where the copy goes. Reads the bucket and the entry's header.
    @inline(__always) func prefetchValue(_ hash: KeyHash, _ addresses: AddressMap) {
        if directory == .none { return }
        let bucket = Segment(segment(of: hash, addresses), addresses).bucket(hash.home)
        let matches = bucket.match(hash.fingerprint)
        if matches == 0 { return }
        let entry = Entry(bucket.handle(matches.trailingZeroBitCount), addresses)
        let end = min(entry.valueRange.upperBound, Table.valueBytesMax)
        var offset = 128
        while offset < end {
            unsafe Prefetch.lineForLater(entry.base + offset)
            offset &+= 64
        }
    }

    private static var valueBytesMax: Int { 2048 }
}

extension Bucket {
    func prefetchEntries(_ addresses: AddressMap) {
        var left = busy
        while left != 0 {
            unsafe Prefetch.line(addresses.address(of: handle(left.trailingZeroBitCount)))
            left &= left &- 1
        }
    }
}
