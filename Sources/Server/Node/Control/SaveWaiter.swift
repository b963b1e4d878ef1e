import Hooks
import Reactor
import Wire

/// A client that waits for the first core's answer.
struct SaveWaiter: Sendable {
    enum Purpose { case begin }

    let purpose: Purpose
    let asker: (core: CoreID, socket: SocketID, ticket: UInt32, version: RESPVersion)
}

extension CoreState {
    mutating func awaitDirector(_ index: Int, _ purpose: SaveWaiter.Purpose) -> SaveWaiter {
        let pending = deferReply(index)
        return SaveWaiter(purpose: purpose, asker: (id, pending.client, pending.ticket, pending.version))
    }

    /// Answers the client, on whichever core it is.
    mutating func reply(to waiter: SaveWaiter, _ write: @escaping @Sendable (inout ReplyWriter) -> Void) {
        let asker = waiter.asker
        tell(asker.core) { state in
            var reply = ReplyWriter(version: asker.version)
            write(&reply)
            state.fulfil(asker.socket, ticket: asker.ticket, with: reply.buffer.bytes)
            state.unblock(asker.socket)
        }
    }
}
