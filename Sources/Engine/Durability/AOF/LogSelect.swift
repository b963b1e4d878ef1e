import Wire

/// How the record is spelled that selects a database: it says whether what follows counts only with its sum.
///
/// Whoever opens a file selects a database first. A node spells `select` and `multi` in small letters; redis-server, which may
/// go on with the file of a node that was killed, in capital ones. So what has no sum is told apart:
///
///     *3 … SET …  #CHECK: …  │ *2 … select 1  *3 … SET …     half of a batch: nobody has been told of it
///     *3 … SET …  #CHECK: …  │ *2 … SELECT 0  *3 … SET …     redis-server's: clients have been told
package enum LogSelect {
    /// The word where sums follow. Every server takes it.
    package static let summed: StaticString = "select"
    /// The word where none do.
    package static let plain: StaticString = "SELECT"

    /// Whether sums follow a record with this first word; nil if it selects nothing.
    static func isSummed(_ word: RawSpan) -> Bool? {
        word.spells(summed) ? word.byte(at: 0) == UInt8(ascii: "s") : nil
    }
}
