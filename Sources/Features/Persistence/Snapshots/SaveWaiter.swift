import Hooks
import Reactor
import Wire

/// Who waits for a snapshot, and what for.
package struct SaveWaiter: Sendable {
    package enum Purpose: Sendable, Equatable {
        /// SAVE.
        case save
        /// BGSAVE, which waits for the beginning only.
        case begin
        /// SHUTDOWN, or the signal to stop; `isForced`: also without a good snapshot.
        case stop(isForced: Bool)
        /// DEBUG RELOAD.
        case reload
    }

    package let purpose: Purpose
    /// Where the answer goes; nil for the signal.
    package let asker: (core: CoreID, socket: SocketID, ticket: UInt32, version: RESPVersion)?

    package init(
        purpose: Purpose, asker: (core: CoreID, socket: SocketID, ticket: UInt32, version: RESPVersion)?
    ) {
        (self.purpose, self.asker) = (purpose, asker)
    }

    package var wantsStop: Bool { if case .stop = purpose { true } else { false } }
}
