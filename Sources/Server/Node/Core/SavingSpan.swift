import Reactor

/// When the kernel has work with files of data: from the beginning of a job until a second after its end, since it is only then that it
/// gives back what a new file has replaced. Lives on one core.
struct SavingSpan {
    private var end = Instant.past

    /// Whether `now` lies in it.
    mutating func contains(_ now: Instant, isUnderWay: Bool) -> Bool {
        if isUnderWay { end = now.advanced(byMillis: 1000) }
        return now < end
    }
}
