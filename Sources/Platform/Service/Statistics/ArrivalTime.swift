import Glibc
import Reactor

/// When the bytes that a turn has received came to their socket.
///
/// A multishot receive carries no timestamp, so the time is estimated. If the core slept, the bytes have just come. Otherwise they came at
/// a random moment of the previous turn. TCP's own record of the last data, which counts in kernel ticks, corrects that: it shows a stopped
/// process, a starved thread and a socket that was not read.
package enum ArrivalTime {
    /// The longest tick of the kernel's clock.
    private static let tickNanos: UInt64 = {
        var resolution = timespec()
        // Safe: the call fills one structure.
        return unsafe clock_getres(CLOCK_MONOTONIC_COARSE, &resolution) == 0
            ? UInt64(resolution.tv_nsec) : 10_000_000
    }()

    /// The time between two turns goes into the kernel's sends, up to this and to four times the turn. Any more is sleep.
    private static let sendNanosMax: UInt64 = 1_000_000

    /// How long a request has waited when the turn begins.
    /// - Parameters:
    ///   - turnNanos: The length of the previous turn.
    ///   - gapNanos: From its end to the beginning of this one.
    ///   - silenceNanos: What `silenceNanos(of:)` says, less what has passed of this turn.
    ///   - isLast: No later request came with it.
    package static func waitedNanos(
        turnNanos: UInt64, gapNanos: UInt64, silenceNanos: UInt64?, isLast: Bool, random: UInt64
    ) -> UInt64 {
        let hasSlept = gapNanos > min(4 * turnNanos, sendNanosMax)
        let guess = hasSlept ? 0 : random % (turnNanos + gapNanos + 1)
        guard let silenceNanos else { return guess }
        let (least, most) = (silenceNanos - min(silenceNanos, tickNanos), silenceNanos + tickNanos)
        return guess < least || isLast && guess > most ? silenceNanos : guess
    }

    /// How long ago a TCP socket last received data; nil for any other socket.
    package static func silenceNanos(of descriptor: Int32) -> UInt64? {
        var info = tcp_info()
        var length = socklen_t(MemoryLayout<tcp_info>.size)
        // Safe: the call fills at most one structure.
        guard descriptor >= 0,
            unsafe getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &length) == 0
        else { return nil }
        return UInt64(info.tcpi_last_data_recv) * 1_000_000
    }
}
