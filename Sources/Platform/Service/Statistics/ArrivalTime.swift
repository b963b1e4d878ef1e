import Glibc
import Reactor

/// When the bytes that a turn has received came to their socket.
///
/// A multishot receive carries no timestamp, so the time is estimated. If the core slept, the bytes have just come. Otherwise they came at
/// a random moment of the previous turn. TCP's own record of the last data, which counts in kernel ticks, corrects that: it shows a stopped
/// process, a starved thread and a socket that was not read. In doubt, the estimate is the shorter wait.
package enum ArrivalTime {
    /// The longest tick of the kernel's clock.
    package static let tickNanos: UInt64 = {
        var resolution = timespec()
        // Safe: the call fills one structure.
        return unsafe clock_getres(CLOCK_MONOTONIC_COARSE, &resolution) == 0
            ? UInt64(resolution.tv_nsec) : 10_000_000
    }()

    /// The time between two turns goes into the kernel's sends, up to this and to four times the turn. Any more is sleep.
    private static let sendNanosMax: UInt64 = 1_000_000

    /// How long the last request of a receive has waited when the turn begins.
    /// - Parameters:
    ///   - turnNanos: The length of the previous turn.
    ///   - gapNanos: From its end to the beginning of this one.
    ///   - silenceNanos: That of the `Record`, less what has passed of this turn.
    ///   - isAlone: No other request came with it. A pipeline may be the answer to the previous turn's reply, so it gets no guess.
    package static func waitedNanos(
        turnNanos: UInt64, gapNanos: UInt64, silenceNanos: UInt64?, isAlone: Bool, random: UInt64
    ) -> UInt64 {
        let guess = isAlone ? random % (busyNanos(turnNanos: turnNanos, gapNanos: gapNanos) + 1) : 0
        guard let silenceNanos else { return guess }
        let (least, most) = (silenceNanos - min(silenceNanos, tickNanos), silenceNanos + tickNanos)
        return (least...most).contains(guess) ? guess : least
    }

    /// For how long before this turn the core has not looked at its sockets; 0 if it has slept.
    package static func busyNanos(turnNanos: UInt64, gapNanos: UInt64) -> UInt64 {
        gapNanos > min(4 * turnNanos, sendNanosMax) ? 0 : turnNanos + gapNanos
    }

    /// What TCP knows about the data that a socket has received.
    package struct Record {
        /// Since the last data came.
        package let silenceNanos: UInt64
        /// Since data was last sent.
        package let sinceReplyNanos: UInt64
        /// Grows by no more than the client's separate writes, and wraps around. It counts the segments, less one for each KiB, since a
        /// large write has many.
        package let writeCount: UInt16

        /// Nil for any other socket.
        package init?(of descriptor: Int32) {
            // The kernel's `tcp_info` in words, because that of glibc ends before these counts.
            var words = InlineArray<40, UInt32>(repeating: 0)
            var length = socklen_t(MemoryLayout.size(ofValue: words))
            // Safe: the call fills at most `length` bytes.
            guard descriptor >= 0,
                unsafe getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &words, &length) == 0
            else { return nil }
            let (lastDataMillis, bytesReceived, dataSegments) = (words[13], words[32], words[38])
            let lastSentMillis = words[11]
            silenceNanos = UInt64(lastDataMillis) * 1_000_000
            sinceReplyNanos = UInt64(lastSentMillis) * 1_000_000
            writeCount = UInt16(truncatingIfNeeded: dataSegments &- bytesReceived / 1024)
        }
    }
}
