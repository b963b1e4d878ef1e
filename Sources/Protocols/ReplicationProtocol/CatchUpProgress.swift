/// Judges, on the primary, whether a replica that has its snapshot, or has resumed, has caught up with the stream.
///
/// The stream does not stand still, so the replica gets a goal: the offset at some moment. It has caught up if it acknowledges the goal
/// soon, or is close to the end by then. Otherwise it gets the next goal.
package struct CatchUpProgress: Sendable {
    package enum Verdict: Sendable {
        case behind
        case caughtUp
        /// For a whole time-out its lag has not shrunk.
        case notGaining
    }

    /// What a primary sends, outside the stream's offsets, to a replica that has announced `capability`.
    ///
    ///     REPLCONF capa catch-up ...  ▶
    ///                                 ◀  +OK CATCH-UP          or  +FLOWS <token> <cores> CATCH-UP
    ///                                 ◀  the stream; once, between two commands, `notice`, or a frame without bytes
    package static var capability: String { "catch-up" }
    package static var offer: String { "CATCH-UP" }
    package static var notice: UInt8 { UInt8(ascii: "+") }

    /// Redis acknowledges once a second.
    private static var goalMillis: Int64 { 2000 }
    private static var closeBytes: Int64 { 8 << 20 }

    private var goal: (offset: Int64, at: Int64)?
    private var lastLook: (lag: Int64, at: Int64)?

    package init() {}

    /// - Parameters:
    ///   - applied: how far the replica is known to be.
    ///   - isSpooling: its next bytes are on the disk, where no output limit bounds them.
    package mutating func judge(
        applied: Int64, end: Int64, isSpooling: Bool, now: Int64, timeoutMillis: Int64
    )
        -> Verdict
    {
        let lag = end - applied
        if !isSpooling {
            guard lag > 0 else { return .caughtUp }
            if let reached = goal, applied >= reached.offset {
                if now - reached.at <= Self.goalMillis || lag <= Self.closeBytes { return .caughtUp }
                goal = nil
            }
            goal = goal ?? (end, now)
        }
        if let lastLook {
            // Two looks at a replica that acknowledges rarely must not see the same acknowledgement.
            guard now - lastLook.at >= max(timeoutMillis, 2 * Self.goalMillis) else { return .behind }
            guard lag < lastLook.lag else { return .notGaining }
        }
        lastLook = (lag, now)
        return .behind
    }
}
