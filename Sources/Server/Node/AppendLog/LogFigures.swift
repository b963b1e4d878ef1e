import Synchronization

/// What the node knows about its rewrites, for INFO and for the next one. Shared; written by the first core.
final class LogFigures: Sendable {
    let isScheduled = Atomic<Bool>(false)
    /// The log was off and its first base is being written: until it is whole a restart finds the data as they were before.
    let isBeginning = Atomic<Bool>(false)
    /// It is to be on, and begins when another job is over or the log before it has ended.
    let awaitsBeginning = Atomic<Bool>(false)
    /// How often it has been switched off. Whoever hears of it only when it is on again ends the log before all the same.
    let timesSwitchedOff = Atomic<Int>(0)
    /// The errno value because of which no log could begin at the start, though there is to be one: until it does, writes are
    /// refused.
    let startRefusal = Atomic<Int32>(0)
    /// The log is being repeated.
    let isReplaying = Atomic<Bool>(false)
    /// When that began, in seconds since 1970.
    let replayStartedSeconds = Atomic<Int64>(0)
    /// Whether `appendfsync always` commits by O_DSYNC writes, and whether that has been settled.
    let commitsByWrite = Atomic<Bool>(false)
    let commitIsSettled = Atomic<Bool>(false)
    /// When the one under way began, in seconds; -1: none is.
    let startedSeconds = Atomic<Int64>(-1)
    let lastDurationSeconds = Atomic<Int64>(-1)
    /// Rewrites that have failed since the last good one.
    let failures = Atomic<Int>(0)
    /// The most that the last one held, as a snapshot does.
    let lastBytesHeld = Atomic<Int>(0)
    /// When the last one was tried, by the monotonic clock.
    let lastTrySeconds = Atomic<Int64>(0)
    let rewrites = Atomic<Int>(0)
    /// Bytes of all files after the last rewrite, or of the base at the start; and of all now, as of the last second.
    let baseBytes = Atomic<Int>(0)
    let bytes = Atomic<Int>(0)
}
