import BasicContainers
import Bounds
import Wire

/// Keeps the replies of one connection in the order of its requests while some of them are computed on other
/// cores. Lives on the connection's core.
///
/// As long as nothing is awaited, replies are written straight into the connection's reply buffer and this type
/// is not touched. From the first awaited request on, every later reply gets a place in the queue:
///
///     reply buffer (in order, may be sent)      queue
///     ┌────────────────────────────┐            ┌─────────┬───────┬─────────┬───────┐
///     │ +OK  $3 foo  :1            │  ◀──drain──│ awaited │ ready │ awaited │ ready │ ◀── new requests
///     └────────────────────────────┘            └─────────┴───────┴─────────┴───────┘
///                                                 ticket n   n+1      n+2      n+3
///
/// The bytes of ready places stand in `parked`; draining moves the ready head of the queue to the reply buffer.
/// A pipeline may never let the queue run dry, so what has left it is also taken out of memory on the way, as soon
/// as it is more than what is still there.
///
/// Bound: `window` places. Replies of other cores cannot be held back once they are asked for, so a connection
/// begins with few and gets twice as many each time it has used them; large replies make the window small, and large
/// requests under way fill it.
@usableFromInline
package struct ReplyOrder: ~Copyable {
    /// Above this many places a connection's further requests wait in its query buffer, whatever the window.
    @inlinable package static var capacity: Int { Bound.varied(4096, atLeast: 1) }
    private static var windowAtFirst: Int { Bound.varied(16, atLeast: 1) }
    private static var depthStep: Int { Bound.varied(16, atLeast: 1) }
    /// Bytes of replies that may be under way, judged by the latest, and at least as many of requests.
    @inlinable static var windowBytes: Int { Bound.varied(256 << 10, atLeast: 32) }
    /// As large as a single request counts.
    @inlinable static var requestBytesMax: Int { Bound.fixed(1 << 30, .scale) }
    /// Places, and bytes, that have left the queue and are not worth moving the others for.
    private static var placesLeftMax: Int { Bound.varied(256, atLeast: 1) }
    private static var bytesLeftMax: Int { Bound.varied(64 << 10, atLeast: 1) }

    /// One request's place in the queue.
    @usableFromInline struct Place {
        var isReady: Bool
        /// False where the client has switched replies off: what comes is dropped, the place keeps the order.
        var isWanted = true
        var start: Int
        /// Of the reply; while it is awaited, of the request.
        var length: Int
    }

    /// Those from `head` to `end` are the queue. Emptying it sets the two.
    private var places = UniqueArray<Place>()
    @usableFromInline var bounds: (head: UInt32, end: UInt32) = (0, 0)
    package private(set) var headTicket: UInt32 = 0
    /// Bytes of requests that other cores have and have not answered. One may come on top of their limit.
    @usableFromInline package private(set) var awaitedBytes: UInt32 = 0
    private var parked = ByteBuffer()
    /// While replies ahead of the queue are held back: the first ticket that they do not wait for.
    private var heldBackUntil: UInt32?
    /// How long the queue was when it last gave up its memory, in `depthStep`s. The next pipeline gets as much in one piece.
    private var lastDepth: UInt8 = 0
    /// How many places there may be.
    @usableFromInline private(set) var window = UInt16(Self.windowAtFirst)
    /// Bytes of `parked` that belong to places in the queue.
    package private(set) var parkedBytes = 0

    package init() {}

    @inlinable var head: Int {
        get { Int(bounds.head) }
        set { bounds.head = UInt32(newValue) }
    }

    @inlinable var end: Int {
        get { Int(bounds.end) }
        set { bounds.end = UInt32(newValue) }
    }

    /// Bytes of memory that it holds, here and in requests under way.
    package var bytesKept: Int {
        parked.capacity + places.capacity * MemoryLayout<Place>.stride + Int(awaitedBytes)
    }

    /// Bytes of the requests that other cores have not answered.
    package var requestBytes: Int { Int(awaitedBytes) }

    /// No reply is awaited: write straight into the reply buffer.
    @inlinable package var isEmpty: Bool { head == end }

    /// Places in the queue, awaited or ready.
    @inlinable package var count: Int { end &- head }

    /// No further request may be asked for until replies have come.
    /// - Parameters:
    ///   - bytes: what replies of other cores have taken lately. A connection's own window knows its first ones only
    ///     when they are there, and who asks for much and leaves would have all of it made in vain.
    ///   - requestBytes: so many may be under way, if that is more than `windowBytes`.
    @inlinable package func isFull(repliesTaking bytes: Int, requestBytes: Int = 0) -> Bool {
        count >= window || count &* bytes >= Self.windowBytes
            || Int(awaitedBytes) >= max(requestBytes, Self.windowBytes)
    }

    /// Whether the replies ahead of the queue should wait for those in it, to be sent together. They wait for what had been
    /// asked when they first did, not for what has been asked since: where requests never cease, the queue is never empty.
    package mutating func holdsBack() -> Bool {
        if isEmpty { return false }
        let last = heldBackUntil ?? headTicket &+ UInt32(truncatingIfNeeded: count)
        let isOver = Int32(bitPattern: headTicket &- last) >= 0
        heldBackUntil = isOver ? nil : last
        return !isOver
    }

    /// Takes a place for a request of so many bytes that another core answers; `fulfil` names it by the ticket.
    package mutating func await(requestBytes: Int = 0, isWanted: Bool = true) -> UInt32 {
        let requestBytes = min(requestBytes, Self.requestBytesMax)
        let ticket = nextTicket
        awaitedBytes += UInt32(requestBytes)
        append(Place(isReady: false, isWanted: isWanted, start: 0, length: requestBytes))
        return ticket
    }

    /// Parks a reply that was written locally behind awaited ones: takes it off the end of `reply`.
    package mutating func park(from reply: inout ByteBuffer, since start: Int) {
        append(parked(reply.bytes.extracting(start..<reply.count)))
        reply.truncate(to: start)
    }

    /// The awaited reply has come: moves it, and all that became ready behind it, to `reply` when it is its turn.
    package mutating func fulfil(_ ticket: UInt32, with bytes: RawSpan, into reply: inout ByteBuffer) {
        let offset = Int(ticket &- headTicket)
        precondition(offset < count, "a reply came for a ticket that nobody awaits")
        let place = places[head &+ offset]
        precondition(!place.isReady, "a reply came twice")
        let isWanted = place.isWanted
        awaitedBytes -= UInt32(truncatingIfNeeded: place.length)
        narrowWindow(for: bytes.byteCount)
        if offset == 0 {
            if isWanted { reply.append(bytes) }
            advance(by: 1)
            if head < end, places[head].isReady { drain(into: &reply) }
        } else {
            places[head + offset] = parked(isWanted ? bytes : bytes.extracting(0..<0))
        }
    }

    /// Whether `fulfil` will append the reply for this ticket to the reply buffer at once.
    package func isNext(_ ticket: UInt32) -> Bool {
        !isEmpty && ticket == headTicket && places[head].isWanted
    }

    /// Whether the client wants the reply for this ticket.
    package func isWanted(_ ticket: UInt32) -> Bool { places[head + Int(ticket &- headTicket)].isWanted }

    /// The ticket of the next place.
    package var nextTicket: UInt32 { headTicket &+ UInt32(truncatingIfNeeded: count) }

    /// Lists the replies that enter the reply buffer when the first awaited one comes with so many bytes, that one included.
    /// - Parameter body: gets the ticket of each, and the bytes that enter ahead of it.
    package func forEachDrained(afterReplyOf byteCount: Int, _ body: (UInt32, Int) -> Void) {
        body(headTicket, 0)
        var (place, offset) = (1, places[head].isWanted ? byteCount : 0)
        while place < count, places[head + place].isReady {
            body(headTicket &+ UInt32(place), offset)
            (place, offset) = (place + 1, offset + places[head + place].length)
        }
    }

    /// A reply of so many bytes has come.
    @inline(__always)
    package mutating func narrowWindow(for byteCount: Int) {
        if byteCount * Int(window) > Self.windowBytes {
            window = UInt16(max(1, Self.windowBytes / byteCount))
        }
    }

    /// Frees the parked replies, and drops the awaited ones when they come.
    package mutating func dropReplies() {
        for index in head..<end {
            places[index].isWanted = false
            if places[index].isReady { (places[index].start, places[index].length) = (0, 0) }
        }
        parked.removeAll(keepingCapacity: false)
        parkedBytes = 0
    }

    @inline(__always)
    private mutating func append(_ place: Place) {
        bounds.end += 1
        if end > places.count { grow() }
        places[end &- 1] = place
    }

    @inline(never)
    private mutating func grow() {
        let expected = Int(exchange(&lastDepth, with: 0)) * Self.depthStep
        let count = places.count < places.capacity ? places.capacity : max(1, expected, 2 * places.count)
        places.reserveCapacity(count)
        while places.count < count { places.append(Place(isReady: false, start: 0, length: 0)) }
        // About half of the replies are parked, and most are short.
        parked.reserve(32 * expected)
    }

    @inline(__always)
    private mutating func parked(_ bytes: RawSpan) -> Place {
        let start = parked.count
        parkedBytes &+= bytes.byteCount
        parked.append(bytes)
        return Place(isReady: true, start: start, length: bytes.byteCount)
    }

    /// The first place is ready.
    @inline(__always)
    private mutating func drain(into reply: inout ByteBuffer) {
        // This core's own replies lie side by side, and are copied together.
        var (next, start) = (head, places[head].start)
        var stop = start
        repeat {
            if places[next].start != stop {
                unpark(start..<stop, into: &reply)
                (start, stop) = (places[next].start, places[next].start)
            }
            stop &+= places[next].length
            next &+= 1
        } while next < end && places[next].isReady
        unpark(start..<stop, into: &reply)
        advance(by: UInt32(truncatingIfNeeded: next &- head))
        if parked.count - parkedBytes > max(Self.bytesLeftMax, parkedBytes) { compactParked() }
    }

    @inline(__always)
    private mutating func unpark(_ range: Range<Int>, into reply: inout ByteBuffer) {
        parkedBytes &-= range.count
        reply.append(parked.bytes.extracting(range))
    }

    @inline(__always)
    private mutating func advance(by count: UInt32) {
        bounds.head &+= count
        headTicket &+= count
        if head == end || head > Self.placesLeftMax { dropAnsweredPlaces() }
    }

    @inline(never)
    private mutating func dropAnsweredPlaces() {
        if head == end {
            if places.capacity > Bound.varied(64, atLeast: 1) {
                places = UniqueArray()
                lastDepth = UInt8(clamping: (end + Self.depthStep - 1) / Self.depthStep)
            }
            if 2 * end > window { window = min(UInt16(Self.capacity), 2 * window) }
            (head, end) = (0, 0)
            heldBackUntil = nil
            parked.removeAll(keepingCapacity: parked.capacity <= Bound.varied(4096, atLeast: 1))
        } else if head > max(Self.placesLeftMax, count) {
            places.removeSubrange(0..<head)
            (head, end) = (0, end - head)
        }
    }

    /// Keeps of `parked` only what belongs to places in the queue.
    @inline(never)
    private mutating func compactParked() {
        var kept = ByteBuffer(capacity: parkedBytes)
        // Empty replies too: their place must not point behind the end.
        for index in head..<end where places[index].isReady {
            let place = places[index]
            places[index].start = kept.count
            kept.append(parked.bytes.extracting(place.start..<(place.start + place.length)))
        }
        swap(&kept, &parked)
    }
}
