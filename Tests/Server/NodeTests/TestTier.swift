import Glibc

/// Which tier of `Tests/run` is running.
enum TestTier {
    /// The long tier runs at full size and asserts wall-clock and CPU figures.
    static let isLong = unsafe getenv("CORONET_TIMED") != nil || getenv("CORONET_LONG") != nil

    /// All `count` seeds in the long tier, the first fifth of them in the quick tier.
    static func seeds(_ count: UInt64) -> ClosedRange<UInt64> { 1...(isLong ? count : max(1, count / 5)) }
}
