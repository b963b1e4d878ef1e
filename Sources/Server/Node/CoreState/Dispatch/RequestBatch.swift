import BasicContainers
import Bounds
import Buffers
import Commands
import Hooks
import Memcached
import Wire

/// The requests of a turn between parsing and execution. Lives on one core.
///
/// Parsing runs ahead of execution so that the cache misses of many keys overlap: all buckets are prefetched while
/// parsing goes on, entries and values some requests ahead of execution (`Shard+Prefetch`). Requests of all connections
/// that received something share one batch.
struct RequestBatch: ~Copyable {
    /// Requests after which a batch is executed even though more are there: enough to overlap memory latency, few
    /// enough that their table lines are still in the first-level cache when they are executed.
    static var requestsMax: Int { Bound.varied(64, atLeast: 1) }
    /// Ranges that there is always room for, and the most that stay after a batch.
    private static var rangesKept: (min: Int, max: Int) { (4096, 1 << 16) }

    var requests = ReusedList<PendingRequest>()
    /// The first `rangeCount` are in use.
    var ranges = UniqueArray<ArgumentRange>()
    var rangeCount = 0
    /// The request of a Memcached client has no ranges. Its `firstRange` is its place here.
    var items = ReusedList<PlainRequest>()
    var sources = ReusedList<BatchSource>()

    init() {
        requests.reserveCapacity(Self.requestsMax + 1)
        resetRanges()
        sources.reserveCapacity(1024)
    }

    var isFull: Bool { requests.count >= Self.requestsMax }

    /// The arguments of a request whose source's bytes are `bytes`.
    @inline(__always) @_lifetime(copy bytes, borrow self)
    borrowing func arguments(of request: PendingRequest, in bytes: RawSpan) -> Arguments {
        let first = Int(request.firstRange)
        return Arguments(
            bytes: bytes.part(at: request.base, length: request.length),
            ranges: ranges.span.extracting(first..<(first + Int(request.rangeCount))))
    }

    /// Parses a request that is whole and usual, and puts its ranges behind those in use.
    @inline(__always)
    mutating func parseWhole(_ bytes: RawSpan) -> (length: Int, count: Int)? {
        let first = rangeCount
        return RequestParser.wholeRequest(bytes, countMax: ranges.count &- first) { ranges[first &+ $0] = $1 }
    }

    /// Puts a request's ranges behind those in use.
    mutating func copy(_ parsed: [ArgumentRange]) {
        for (place, range) in zip(rangeCount..., parsed) {
            if place < ranges.count { ranges[place] = range } else { ranges.append(range) }
        }
    }

    /// Where the last request of a source ends.
    func endOfRequests(of source: BatchSource) -> Int {
        let last = requests[Int(source.requestsEnd) - 1]
        return Int(last.base + last.length)
    }

    /// The last source is parsed to its end.
    mutating func finishSource() {
        let index = sources.count - 1
        sources[index].requestsEnd = UInt32(requests.count)
        sources[index].parsedEnd = sources[index].count
        sources[index].isFinished = true
    }

    /// The rest of the last source lies in its connection's query buffer.
    mutating func leaveSource() {
        let index = sources.count - 1
        sources[index].parsedStart = sources[index].count
    }

    /// Forgets the requests, keeps the sources.
    mutating func removeAllRequests() {
        requests.removeAll()
        items.removeAll()
        rangeCount = 0
        if ranges.count > Self.rangesKept.max { resetRanges() }
    }

    mutating func removeAll() {
        removeAllRequests()
        sources.removeAll()
    }

    @inline(never)
    private mutating func resetRanges() {
        ranges = UniqueArray(repeating: ArgumentRange(offset: 0, length: 0), count: Self.rangesKept.min)
    }
}
