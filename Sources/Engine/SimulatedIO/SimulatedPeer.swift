import Reactor

/// The client's end of a simulated connection.
package final class SimulatedPeer {
    /// Bytes that the client has sent and the node has not yet received.
    var outgoing: ArraySlice<UInt8> = []
    /// The client sends no more.
    package private(set) var isFinished = false
    /// The client has torn the connection down.
    package private(set) var isReset = false

    /// Bytes from the node that have arrived and not been read.
    package internal(set) var arrived: [UInt8] = []
    /// How many bytes may wait unread before the node's sends stop: small for a slow reader.
    package var window = Int.max
    /// The node sends no more: it has shut its side or closed.
    package internal(set) var sawEnd = false
    /// The node has closed; nothing of this connection is left there.
    package internal(set) var isClosed = false
    /// The socket at the node, once accepted.
    package internal(set) var socket: SocketID?

    init() {}

    /// Sends bytes; they arrive in pieces of the seed's choosing.
    package func send(_ bytes: some Sequence<UInt8>) {
        precondition(!isFinished && !isReset, "a client that has finished sends nothing")
        outgoing.append(contentsOf: bytes)
    }

    /// Sends text.
    package func send(_ text: String) { send(text.utf8) }

    /// Half close: the node sees the end of the stream after the bytes, and may go on sending.
    package func finish() { isFinished = true }

    /// Reset: what is under way in either direction is lost.
    package func reset() {
        isReset = true
        outgoing = []
    }

    /// Takes up to `count` of the bytes that have arrived.
    package func read(upTo count: Int = .max) -> [UInt8] {
        let taken = Array(arrived.prefix(count))
        arrived.removeFirst(taken.count)
        return taken
    }

    /// How many more bytes may arrive unread.
    var room: Int { max(0, window - arrived.count) }
}
