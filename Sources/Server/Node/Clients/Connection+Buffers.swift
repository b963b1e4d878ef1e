import Buffers
import Keyspace
import MemoryBudget
import Wire

// What a connection has buffered, and what follows from its state.
extension Connection {
    /// How long it has been there.
    func ageSeconds(at now: UnixMillis) -> Int64 { now.rawValue / 1000 - Int64(createdAt) }

    /// Further requests wait in `queryBuffer`.
    var mustBuffer: Bool { !queryBuffer.isEmpty || !flags.isDisjoint(with: .refusing) }

    /// So many more bytes will probably complete the request in `queryBuffer`: its present argument, and a few short ones.
    var bytesToEndRequest: Int {
        flags.isDisjoint(with: .refusing) ? parser.missingBytes(after: queryBuffer.count) + 256 : .max
    }

    /// Its next request can run as soon as the rest of a large argument has come.
    var awaitsLargeArgument: Bool {
        parser.awaitedLength >= BulkInput.bytesMin && !queryBuffer.isEmpty
            && flags.isDisjoint(with: [.refusing, .executing, .peerClosed, .tls, .awaitsRoom])
    }

    /// What becomes of it when its transaction has run, which nothing may interrupt.
    package var afterExec: Transaction.Ending { transaction?.ending ?? .stays }

    package var dropsOutput: Bool { flags.contains(.dropsOutput) }

    /// Its silence is not its own doing.
    var waitsForNode: Bool {
        flags.contains(anyOf: [.blocked, .awaitsReplicas, .hasWaitingReads, .awaitsRoom]) || !order.isEmpty
    }

    /// Nothing more is executed for it.
    package var isLeaving: Bool { !flags.isDisjoint(with: [.closingAfterReply, .closing]) }

    /// The reply written since `start` waits behind awaited ones.
    mutating func park(since start: Int) { order.park(from: &reply.buffer, since: start) }

    /// An awaited reply has come.
    @inline(__always)
    mutating func fulfil(_ ticket: UInt32, with bytes: RawSpan) {
        if pins.parkedBytes > 0, ticket == order.headTicket { unparkPins(afterReplyOf: bytes.byteCount) }
        order.fulfil(ticket, with: bytes, into: &reply.buffer)
    }

    @inline(never)
    private mutating func unparkPins(afterReplyOf byteCount: Int) {
        let start = reply.buffer.count
        var pinned = pins
        order.forEachDrained(afterReplyOf: byteCount) { pinned.unpark(ticket: $0, at: start + $1) }
        pins = pinned
    }

    /// The first `count` bytes go into flight; the others stay.
    mutating func beginSend(_ count: Int) {
        beginSend()
        guard count < inFlight.count else { return }
        let rest = ByteBuffer(inFlight.bytes.from(count))
        reply.buffer.append(rest.bytes)
        inFlight.truncate(to: count)
    }

    /// Bytes of replies not yet taken by the kernel.
    var outputBytes: Int {
        let copied = reply.buffer.count &+ inFlight.count &+ order.parkedBytes &- Int(takenKiB) &<< 10
        return pins.isEmpty ? copied : copied &+ pins.byteCount
    }
    /// The memory that its replies take, without pinned values.
    var copiedOutputBytes: Int { reply.buffer.count &+ inFlight.count &+ order.parkedBytes }
    /// Whether the output that is not in flight yet is worth a look.
    @inline(__always) var mayHaveLargeOutput: Bool {
        reply.buffer.count &+ order.parkedBytes >= OutputSize.worthChecking || !pins.isEmpty
    }
    @inline(__always) var queuedBytes: Int { reply.buffer.count &+ pins.queuedBytes }
    @inline(__always) var sendingBytes: Int { inFlight.count &+ pins.sendingBytes }
}
