import Bounds
import Reactor

/// The state of a core's keys when it last added a sample to the survey. The default value is always outdated. Lives on one core.
struct SurveyStamp {
    var keys = 0
    var changes: UInt64 = 0
    /// Whether that survey also recomputed the shares.
    var setShares = false
    var at: Instant?
    /// Keys evicted since.
    var evicted = 0

    /// A sample is renewed after this time too, because reads and new TTLs change the scores of keys without changing their number.
    private static var nanosMax: UInt64 { Bound.varied(100_000_000, atLeast: 100_000) }

    func isOutdated(keys now: Int, changes current: UInt64, isEvicting: Bool, at instant: Instant) -> Bool {
        guard let at, setShares || !isEvicting else { return true }
        if now > 2 * keys || keys > 2 * now { return true }
        // A survey costs about as much as ten writes.
        let turnover = max(evicted, abs(now + evicted - keys))
        if turnover >= min(max(keys / 16, 32), Bound.varied(2048, atLeast: 1)) { return true }
        return (isEvicting || current != changes) && instant.nanoseconds(since: at) > Self.nanosMax
    }
}
