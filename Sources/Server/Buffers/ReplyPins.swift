import Hooks
import Keyspace
import Wire

/// A value that a shard has pinned for a reply, and the core that has to end the pin.
package struct PinnedValue: Sendable {
    package let pin: ValuePin
    package let owner: CoreID
    /// Where it belongs among the bytes that have its frame.
    package var offset: Int

    /// - Parameter start: where those bytes begin in the buffer into which the shard has written.
    package init(_ placed: PlacedPin, from owner: CoreID, since start: Int) {
        (pin, self.owner, offset) = (placed.pin, owner, placed.offset - start)
    }

    package func moved(by distance: Int) -> PinnedValue {
        var value = self
        value.offset += distance
        return value
    }
}

extension [PinnedValue] {
    package var byteCount: Int { reduce(0) { $0 + $1.pin.byteCount } }

    /// Appends the bytes that have the frames of these values, with the values in them.
    package func fill(_ frames: RawSpan, into whole: inout ByteBuffer) {
        whole.reserve(frames.byteCount + byteCount)
        var start = 0
        for value in self {
            let pin = value.pin
            whole.append(frames.extracting(start..<value.offset))
            whole.append(pin.bytes)
            start = value.offset
        }
        whole.append(frames.from(start))
    }
}

/// The pinned values among the replies of a batch, which has only their frames. Travels with the batch.
package struct BatchPins: Sendable {
    package var byteCount = 0
    private var values: [Int: [PinnedValue]] = [:]

    package init() {}

    /// The values of the reply to a request.
    package subscript(request: Int) -> [PinnedValue]? { values[request] }

    package mutating func add(_ pinned: [PinnedValue], request: Int) {
        values[request, default: []] += pinned
        byteCount += pinned.byteCount
    }

    package mutating func remove(request: Int) -> [PinnedValue] {
        let pinned = values.removeValue(forKey: request) ?? []
        byteCount -= pinned.byteCount
        return pinned
    }
}

/// The pinned values among one connection's replies. Lives on the connection's core.
///
/// The reply buffer holds only their frames, so offsets into it mean what they do without pins:
///
///     +OK\r\n $524288\r\n \r\n :1\r\n
///                        ▲ the value is sent here
///
/// Bound: the values count as the connection's output, which is limited.
@usableFromInline package struct ReplyPins {
    @usableFromInline final class Values {
        /// Of the replies that wait in `ReplyOrder`, by ticket.
        var parked: [UInt32: [PinnedValue]] = [:]
        var queued: [PinnedValue] = []
        var sending: [PinnedValue] = []
        var dropped: [PinnedValue] = []
        @usableFromInline var parkedBytes = 0
        @usableFromInline var queuedBytes = 0
        @usableFromInline var sendingBytes = 0
    }

    /// Nil while there are none, so that an idle connection stays small.
    @usableFromInline var values: Values?

    package init() {}

    @inlinable package var isEmpty: Bool { values == nil }
    /// Bytes that belong into replies that wait for earlier ones.
    @inlinable package var parkedBytes: Int { values?.parkedBytes ?? 0 }
    /// Bytes that belong into the reply buffer.
    @inlinable package var queuedBytes: Int { values?.queuedBytes ?? 0 }
    /// Bytes that belong into the buffer in flight.
    @inlinable package var sendingBytes: Int { values?.sendingBytes ?? 0 }
    package var byteCount: Int { parkedBytes + queuedBytes + sendingBytes }

    /// Adds the values of a reply that begins at this offset of the reply buffer, behind all others.
    package mutating func add(_ pinned: [PinnedValue], at start: Int) {
        if values == nil { values = Values() }
        values?.queued += pinned.lazy.map { $0.moved(by: start) }
        values?.queuedBytes += pinned.byteCount
    }

    /// Adds the values of a reply that is not in the reply buffer yet.
    package mutating func park(_ pinned: [PinnedValue], ticket: UInt32) {
        if values == nil { values = Values() }
        values?.parked[ticket] = pinned
        values?.parkedBytes += pinned.byteCount
    }

    /// The reply for a ticket enters the reply buffer at this offset.
    package mutating func unpark(ticket: UInt32, at start: Int) {
        guard let pinned = values?.parked.removeValue(forKey: ticket) else { return }
        values?.parkedBytes -= pinned.byteCount
        add(pinned, at: start)
    }

    /// The replies are discarded, and nothing more is sent.
    package mutating func dropQueued() {
        guard let values else { return }
        values.dropped += values.queued + values.parked.values.joined()
        (values.queued, values.queuedBytes, values.parked, values.parkedBytes) = ([], 0, [:], 0)
    }

    /// So many bytes have left the front of the reply buffer, and are in flight.
    package mutating func beginSend(of count: Int) {
        guard let values else { return }
        values.sending = Array(values.queued.prefix { $0.offset < count })
        values.queued = values.queued.dropFirst(values.sending.count).map { $0.moved(by: -count) }
        values.sendingBytes = values.sending.byteCount
        values.queuedBytes -= values.sendingBytes
    }

    /// The values that belong into the buffer in flight.
    package var sending: [PinnedValue] { values?.sending ?? [] }

    /// That buffer has been rewritten, and has places for these of its values. The caller ends the pins of the others.
    package mutating func replaceSending(with kept: [PinnedValue]) {
        values?.sending = kept
        values?.sendingBytes = kept.byteCount
        if byteCount == 0, values?.dropped.isEmpty == true { values = nil }
    }

    /// What to send: the buffer in flight, with its values in their places.
    @unsafe package func parts(of inFlight: borrowing ByteBuffer) -> [UnsafeRawBufferPointer] {
        let frames = unsafe inFlight.unsafeBytes
        var parts: [UnsafeRawBufferPointer] = unsafe []
        var start = 0
        for value in sending {
            unsafe parts.append(UnsafeRawBufferPointer(rebasing: frames[start..<value.offset]))
            // The address holds until the pin ends.
            let pin = value.pin
            unsafe pin.bytes.withUnsafeBytes { unsafe parts.append($0) }
            start = value.offset
        }
        unsafe parts.append(UnsafeRawBufferPointer(rebasing: frames[start...]))
        return unsafe parts
    }

    /// The send has ended. Returns the values that the connection needs no more.
    package mutating func endSend(isClosed: Bool) -> [PinnedValue] {
        if isClosed { dropQueued() }
        guard let values else { return [] }
        let ended = values.sending + values.dropped
        (values.sending, values.dropped, values.sendingBytes) = ([], [], 0)
        if byteCount == 0 { self.values = nil }
        return ended
    }
}
