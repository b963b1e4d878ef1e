import Hooks
import Keyspace
import Wire

/// A large value that a shard has lent for a reply, and the core that has to end the loan.
package struct LentValue: Sendable {
    package let loan: ValueLoan
    package let owner: CoreID

    package init(_ loan: ValueLoan, from owner: CoreID) { (self.loan, self.owner) = (loan, owner) }

    /// Copies the value into the frame with which `reply` ends.
    package func fillFrame(endingIn reply: inout ByteBuffer) {
        reply.reserve(loan.byteCount)
        reply.insert(loan.bytes, at: reply.count - Int(loan.trailerBytes))
    }

    /// A copy of the whole reply.
    package func reply(in frame: RawSpan) -> ByteBuffer {
        var reply = ByteBuffer(frame)
        fillFrame(endingIn: &reply)
        return reply
    }
}

/// The lent values among the replies of a batch of hops, which has only their frames. Travels with the batch.
package struct BatchLoans: Sendable {
    /// Set where every reply goes to the connection that asked for it.
    package var areAllowed = false
    package var byteCount = 0
    private var values: [Int: LentValue] = [:]

    package init() {}

    /// The value of the reply to a request.
    package subscript(request: Int) -> LentValue? { values[request] }

    package mutating func add(_ loan: ValueLoan, from owner: CoreID, request: Int) {
        values[request] = LentValue(loan, from: owner)
        byteCount += loan.byteCount
    }

    /// Forgets the values, whose loans are the connections' to end.
    package mutating func reset() {
        if byteCount > 0 { values = [:] }
        (areAllowed, byteCount) = (false, 0)
    }
}

/// The lent values among one connection's replies. Lives on the connection's core.
///
/// The reply buffer holds only their frames, so offsets into it mean what they do without loans:
///
///     +OK\r\n $524288\r\n \r\n :1\r\n
///                        ▲ the value is sent here
///
/// Bound: the values count as the connection's output, which is limited.
@usableFromInline package struct ReplyLoans {
    @usableFromInline final class Values {
        var queued: [(offset: Int, value: LentValue)] = []
        /// In flight or dropped.
        var leaving: [LentValue] = []
        @usableFromInline var queuedBytes = 0
        @usableFromInline var sendingBytes = 0
    }

    /// Nil while there are none, so that an idle connection stays small.
    @usableFromInline var values: Values?

    package init() {}

    /// Bytes that belong into the reply buffer.
    @inlinable package var queuedBytes: Int { values?.queuedBytes ?? 0 }
    /// Bytes that belong into the buffer in flight.
    @inlinable package var sendingBytes: Int { values?.sendingBytes ?? 0 }
    package var byteCount: Int { queuedBytes + sendingBytes }

    /// Adds the value of the frame that ends at this offset of the reply buffer, behind all others.
    package mutating func add(_ value: LentValue, frameEnd: Int) {
        if values == nil { values = Values() }
        values?.queued.append((frameEnd - Int(value.loan.trailerBytes), value))
        values?.queuedBytes += value.loan.byteCount
    }

    /// The reply buffer is discarded, and nothing more is sent.
    package mutating func dropQueued() {
        guard let values else { return }
        values.leaving += values.queued.map(\.value)
        (values.queued, values.queuedBytes) = ([], 0)
    }

    /// The front of the reply buffer has become `inFlight`. Returns what to send; nil if that is only `inFlight`.
    @unsafe package mutating func beginSend(of inFlight: borrowing ByteBuffer) -> [UnsafeRawBufferPointer]? {
        guard let values else { return nil }
        let (frames, count) = (unsafe inFlight.unsafeBytes, inFlight.count)
        var parts: [UnsafeRawBufferPointer] = unsafe []
        var start = 0
        for (offset, value) in values.queued where offset < count {
            unsafe parts.append(UnsafeRawBufferPointer(rebasing: frames[start..<offset]))
            // The address holds until the loan ends.
            let loan = value.loan
            unsafe loan.bytes.withUnsafeBytes { unsafe parts.append($0) }
            start = offset
            values.leaving.append(value)
            values.sendingBytes += loan.byteCount
            values.queuedBytes -= loan.byteCount
        }
        values.queued = values.queued.filter { $0.offset >= count }.map { ($0.offset - count, $0.value) }
        guard unsafe !parts.isEmpty else { return nil }
        unsafe parts.append(UnsafeRawBufferPointer(rebasing: frames[start...]))
        return unsafe parts
    }

    /// The send has ended. Returns the values that the connection needs no more.
    package mutating func endSend(isClosed: Bool) -> [LentValue] {
        if isClosed { dropQueued() }
        guard let values else { return [] }
        let ended = values.leaving
        (values.leaving, values.sendingBytes) = ([], 0)
        if values.queued.isEmpty { self.values = nil }
        return ended
    }
}
