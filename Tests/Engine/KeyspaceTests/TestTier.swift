import Glibc

/// Which tier of `Tests/run` is running.
enum TestTier {
    /// The long tier runs at full size and asserts wall-clock and CPU figures.
    static let isLong = unsafe getenv("CORONET_TIMED") != nil || getenv("CORONET_LONG") != nil
}
