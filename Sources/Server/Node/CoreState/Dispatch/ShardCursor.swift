import Bounds

/// A shard's SCAN cursor as a small number. The proxy adds 22 bits to a node's cursor, and JavaScript counts exactly only to 2^53.
///
///     of the shard   | home 6 | prefix 24 |      a table of 2^d segments uses the d highest bits of the prefix
///     packed         | prefix, reversed | home 6 |
///
/// So a node's cursors stay below about a tenth of the keys that it has.
enum ShardCursor {
    private static var prefixBits: UInt64 { Bound.fixed(24, .scale) }
    private static var homeBits: UInt64 { Bound.fixed(6, .scale) }

    static func pack(_ cursor: UInt64) -> UInt64 { reversed(cursor) << homeBits | cursor >> prefixBits }

    /// A number that no shard gives out stays one.
    static func unpack(_ packed: UInt64) -> UInt64 {
        guard packed >> (prefixBits + homeBits) == 0 else { return packed }
        return (packed % (1 << homeBits)) << prefixBits | reversed(packed >> homeBits)
    }

    /// The low `prefixBits` in reverse order.
    private static func reversed(_ bits: UInt64) -> UInt64 {
        var (rest, result) = (bits % (1 << prefixBits), UInt64(0))
        while rest != 0 {
            result |= 1 << (prefixBits - 1 - UInt64(rest.trailingZeroBitCount))
            rest &= rest - 1
        }
        return result
    }
}
