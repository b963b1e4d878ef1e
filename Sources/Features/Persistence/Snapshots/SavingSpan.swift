import Reactor

/// The time in which the kernel works for a snapshot: from the beginning of a job until a second after its end, since only then
/// does it free the blocks of the replaced file. Lives on one core.
struct SavingSpan {
    private var end = Instant.past

    /// Whether `now` lies in it.
    mutating func contains(_ now: Instant, isUnderWay: Bool) -> Bool {
        if isUnderWay { end = now.advanced(byMillis: 1000) }
        return now < end
    }
}
