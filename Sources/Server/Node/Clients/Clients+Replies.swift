import Commands
import Hooks
import PubSub
import Reactor
import Service

// The places of replies.
extension Clients {
    /// Where the next reply of this connection begins in its reply buffer.
    @inline(__always)
    mutating func beginReply(_ index: ConnectionIndex) -> Int {
        lendBuffer(index)
        return connections[index].reply.buffer.count
    }

    mutating func dropReply(_ index: ConnectionIndex, since start: Int) {
        if connections[index].flags.contains(.shared) {
            connections[index].replaceReplyOverLimit(since: start)
        }
        guard connections[index].flags.contains(anyOf: .silenced) else { return }
        if connections[index].takeSilence() { connections[index].reply.buffer.truncate(to: start) }
    }

    /// Takes the place of the reply to a request that others keep until they have answered it.
    @inline(__always)
    package mutating func awaitPlace(_ index: ConnectionIndex, for call: borrowing Call) -> UInt32 {
        connections[index].lastCommand = StatIndex(call)
        return awaitPlace(index, requestBytes: call.arguments.bytes.byteCount)
    }

    /// Takes the place of a reply that is to come later, to a request that keeps so many bytes until then.
    mutating func awaitPlace(_ index: ConnectionIndex, requestBytes: Int = 0) -> UInt32 {
        let isSilenced =
            connections[index].flags.contains(anyOf: .silenced) && connections[index].takeSilence()
        return connections[index].order.await(requestBytes: requestBytes, isWanted: !isSilenced)
    }

    /// A request that named a subcommand but had the wrong number of arguments counts as rejected; one that named none is unknown.
    mutating func noteRefused(_ index: ConnectionIndex, _ call: borrowing Call, _ base: inout CoreBase) {
        guard call.arguments.count > 1,
            let subcommand = CommandTable.findSubcommand(of: call.command, call.arguments[1])
        else {
            connections[index].lastCommand = .unknown
            return
        }
        connections[index].lastCommand = StatIndex(subcommand)
        base.statistics.byCommand[Int(StatIndex(subcommand).rawValue)].rejected += 1
    }

    /// The reply at `start` is an error: counts it by its code.
    mutating func noteError(_ index: ConnectionIndex, at start: Int, _ base: inout CoreBase) {
        let code = CoreStatistics.errorCode(of: connections[index].reply.buffer.bytes.from(start))
        base.statistics.noteError(code)
    }

    /// Whether another request may wait for its reply. A transaction's are in memory until the last has left.
    @inline(__always)
    func mayAwaitMore(_ index: ConnectionIndex, _ base: borrowing CoreBase) -> Bool {
        let bytes = connections[index].flags.contains(.executing) ? .max : base.tuning.blockedInputLimit
        return !connections[index].order.isFull(repliesTaking: hopReplyBytes, requestBytes: bytes)
    }

    func isFreeToSend(_ client: ClientID) -> Bool {
        !connections[client.index].flags.contains(.sending)
            && connections[client.index].reply.buffer.isEmpty
    }

    /// Confirmations are pushes, which CLIENT REPLY does not silence. Returns where the rest of a command's output begins.
    mutating func keepConfirmations(_ index: ConnectionIndex, _ command: CommandID, since start: Int) -> Int {
        let flags = connections[index].flags
        guard flags.contains(anyOf: .silenced), flags.isDisjoint(with: [.replicationLink, .executing]),
            CorePubSub.confirmsByPush(command)
        else { return start }
        if !connections[index].order.isEmpty { connections[index].park(since: start) }
        return connections[index].reply.buffer.count
    }

    /// Whether `fulfil` has nothing to do for a connection but to put a reply in its place.
    @inline(__always)
    func takesRepliesAtOnce(_ socket: SocketID) -> Bool {
        isCurrent(socket) && connections[socket.index].wait != .firstAttempt
            && connections[socket.index].flags.isDisjoint(with: [.tracking, .closing, .hasWaitingReads])
    }
}
