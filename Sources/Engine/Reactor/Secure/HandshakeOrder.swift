/// Which of the waiting new clients gets the next handshake. Pure.
///
/// While more clients come than can be served, the oldest is the one about to give up. Serving in order would finish each handshake
/// just too late, so the newest goes first then. Every fourth is the oldest all the same: a client that outwaits the others would
/// else starve for as long as they keep coming.
struct HandshakeOrder {
    /// New clients are served in order until one has waited so long.
    private static var orderlyNanos: UInt64 { 100_000_000 }
    private var lateCount: UInt8 = 0

    mutating func takesNewest(oldestWaitedNanos: UInt64) -> Bool {
        guard oldestWaitedNanos >= Self.orderlyNanos else { return false }
        lateCount &+= 1
        return lateCount % 4 != 0
    }
}
