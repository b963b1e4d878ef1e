import Wire

/// An `MGET`, or a Memcached `get` of several keys, among a connection's `WaitingReads`. It runs as usual, and its reply is kept back.
///
/// Its missing keys are then read one by one, as protected `GET`s, in the order of their names. If one is leased to another client,
/// the leases taken so far are given back, and the round begins again after the wait. So the client gets the leases of all keys that
/// it has to load, and holds none while it waits.
package final class WaitingKeys<Request> {
    /// The `GET` for an element of the reply; nil if its key is not protected.
    package typealias Lookup = (_ element: Int) -> (key: [UInt8], request: Request)?

    package enum Form {
        /// One array, with a null for each miss.
        case array
        /// Memcached: one reply for each key, which is empty for a miss.
        case replies
    }

    private struct Missing {
        let request: Request
        var value: [UInt8]?
        var token: Int64?
        /// It has its value, or stays a miss without a lease.
        var isSettled = false
    }

    /// An `MGET` of more keys is not protected.
    package static var countMax: Int { 1024 }

    let keyCount: Int
    /// Until then, a value that a `GET` finds may come from a later command of the same pipeline, and is not used.
    var hasWaited = false
    /// Of the reply; nil until that is in the output.
    private(set) var length: Int?
    private let form: Form
    private let lookup: Lookup
    /// Until `length` is known: how many elements of the reply have been read, where they end, and the misses among them.
    private var scanned = (count: 0, end: 0)
    private var misses: [(element: Int, range: Range<Int>)] = []
    private var missing: [Missing] = []
    /// The index of the first of `missing` that is neither settled nor leased.
    private var firstOpen = 0
    /// The nulls in the reply, each with its index in `missing`.
    private var nulls: [(range: Range<Int>, index: Int)] = []
    private var awaited: (index: Int, deadline: Int64)?
    /// How often to ask again for a leased key before giving leases back. Two clients that have each been woken with a lease that the
    /// other needs would otherwise both give way, again and again. It is taken from the token, whose low bits are random.
    private var retriesLeft: Int64 = 0

    package init(keyCount: Int, form: Form, lookup: @escaping Lookup) {
        (self.keyCount, self.form, self.lookup) = (keyCount, form, lookup)
    }

    private var nextIndex: Int? { awaited?.index ?? (firstOpen < missing.count ? firstOpen : nil) }
    package var isAnswered: Bool { length != nil && nextIndex == nil }
    var nextRepeat: (request: Request, deadline: Int64)? {
        nextIndex.map { (missing[$0].request, awaited?.deadline ?? 0) }
    }

    /// Looks for the reply at the front of these bytes, which begin with those of the last call.
    package func open(_ output: RawSpan) {
        guard length == nil, case .element(let first) = ReplyElement.read(output, at: 0) else { return }
        // An array is written in one piece, and separate replies one by one.
        if form == .array { (scanned, misses) = ((0, first.end), []) }
        var end = scanned.end
        for index in scanned.count..<(form == .array ? min(first.parts, keyCount) : keyCount) {
            guard end < output.byteCount, case .element(let element) = ReplyElement.read(output, at: end)
            else {
                return
            }
            // An error fails the whole `get`, whose client then loads nothing.
            if output.byte(at: end) == UInt8(ascii: "-") { return length = end }
            if form == .array ? element.isNull : element.payload.isEmpty {
                misses.append((index, end..<element.end))
            }
            end = element.end
            scanned = (index + 1, end)
        }
        var found: [[UInt8]: (request: Request, ranges: [Range<Int>])] = [:]
        for (element, range) in exchange(&misses, with: []) {
            if let (key, request) = lookup(element) {
                found[key, default: (request, [])].ranges.append(range)
            }
        }
        for (_, entry) in found.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            for range in entry.ranges { nulls.append((range, missing.count)) }
            missing.append(Missing(request: entry.request))
        }
        nulls.sort { $0.range.lowerBound < $1.range.lowerBound }
        length = end
    }

    /// Takes the reply to `nextRepeat`. Returns false if it has to wait.
    func receive(
        _ reply: RawSpan, arrival: Int64, at now: Int64,
        releasing leases: inout [(request: Request, token: Int64)]
    ) -> Bool {
        guard let index = nextIndex else { return true }
        defer {
            while firstOpen < missing.count, missing[firstOpen].isSettled || missing[firstOpen].token != nil {
                firstOpen += 1
            }
        }
        let wasWaiting = awaited.take() != nil
        guard let report = MissReport(reply) else {
            // An error, such as for another type or a slot that has moved, leaves the null.
            let isValue = !reply.isEmpty && reply.byte(at: 0) == UInt8(ascii: "$")
            (missing[index].value, missing[index].isSettled) = (
                hasWaited && isValue ? reply.copied() : nil, true
            )
            return true
        }
        missing[index].token = report.token
        if let token = report.token {
            if wasWaiting { retriesLeft = token % 8 }
            return true
        }
        guard report.waitMillis > 0, now < arrival + report.waitMillis else {
            missing[index].isSettled = true
            return true
        }
        guard wasWaiting || retriesLeft == 0 else {
            retriesLeft -= 1
            return true
        }
        for held in missing.indices {
            if let token = missing[held].token.take() { leases.append((missing[held].request, token)) }
        }
        (hasWaited, awaited, firstOpen) = (true, (index, arrival + report.waitMillis), 0)
        return false
    }

    /// The values that replace nulls, in the order of the reply.
    var replacements: [(range: Range<Int>, value: [UInt8])] {
        nulls.compactMap { null in missing[null.index].value.map { (null.range, $0) } }
    }
}
