import Buffers

/// What becomes of a connection whose requests pile up in its query buffer. Pure.
///
/// A client can send faster than its requests run, and the node cannot buffer without end. The gentle answer is to stop receiving, so that
/// the client's TCP window fills. But that hangs a client which writes its whole pipeline before it reads, if the node is waiting for it to
/// read. It also hides that a client has left while it waits for a key. Such clients are read on, and closed at the limit.
///
/// For example, a client pipelines 10 MB behind an EXEC that waits for other cores: receiving pauses, and goes on when half of the buffer has
/// run. Behind a BLPOP, the same 10 MB are buffered. Receiving also pauses while a large request waits for room in the `FlightBudget`.
enum InputVerdict {
    case unchanged, pauseReceiving, resumeReceiving, close
    /// Its requests take more room than the replies that it does not read, so running them saves memory.
    case endThrottle

    init(
        _ flags: Connection.Flags, waitsOpenEnded: Bool, input: Int, output: Int, pausesAbove: Int,
        closesAbove: Int
    ) {
        // A proxy reads while it writes, so its shared connection is always paused rather than closed.
        let awaitsReader = flags.contains(.throttled) && !flags.contains(.shared)
        let mayPause =
            flags.contains(anyOf: [.waiting, .executing]) && !awaitsReader
            && (flags.contains(.shared) || !waitsOpenEnded)
        let lacksRoom = flags.contains(.awaitsRoom)
        let isPaused = flags.contains(.receivePaused)
        let most =
            flags.contains(.receivesBulk) ? BulkInput.bytesMin : isPaused ? pausesAbove / 2 : pausesAbove
        if awaitsReader, input > max(pausesAbove, output) {
            self = .endThrottle
        } else if input > closesAbove, !mayPause {
            self = .close
        } else if (mayPause && input > most || lacksRoom) == isPaused || flags.contains(.peerClosed) {
            self = .unchanged
        } else {
            self = isPaused ? .resumeReceiving : .pauseReceiving
        }
    }
}
