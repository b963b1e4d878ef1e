import Buffers
import Commands
import Hooks
import Wire

/// The requests of a turn between parsing and execution. Lives on one core.
///
/// Parsing runs ahead of execution so that the cache misses of many keys overlap: all buckets are prefetched while
/// parsing goes on, entries and values some requests ahead of execution (`Shard+Prefetch`). Requests of all connections
/// that received something share one batch.
struct RequestBatch: ~Copyable {
    /// Requests after which a batch is executed even though more are there: enough to overlap memory latency, few
    /// enough that their table lines are still in the first-level cache when they are executed.
    static let requestsMax = 64
    /// Ranges after which they are cleared: as many as lie in 4 KiB.
    private static let rangesMax = 512

    var requests = ReusedList<PendingRequest>()
    /// Those of earlier batches may lie before them: clearing an array costs a call, and a turn of one request would
    /// clear two numbers.
    var ranges: [ArgumentRange] = []
    var sources = ReusedList<BatchSource>()

    init() {
        requests.reserveCapacity(Self.requestsMax + 1)
        ranges.reserveCapacity(1024)
        sources.reserveCapacity(1024)
    }

    var isFull: Bool { requests.count >= Self.requestsMax }

    /// The arguments of a request whose source's bytes are `bytes`.
    @_lifetime(copy bytes, borrow self)
    borrowing func arguments(of request: PendingRequest, in bytes: RawSpan) -> Arguments {
        let start = Int(request.base)
        let first = Int(request.firstRange)
        return Arguments(
            bytes: bytes.extracting(start..<(start + Int(request.length))),
            ranges: ranges.span.extracting(first..<(first + Int(request.rangeCount))))
    }

    /// The argument whose range is at `range`, of a request whose bytes are `bytes`.
    @inline(__always) @_lifetime(copy bytes)
    func argument(_ range: Int, in bytes: RawSpan) -> RawSpan {
        let range = ranges[range]
        return bytes.extracting(Int(range.offset)..<(Int(range.offset) + Int(range.length)))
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
        clearRanges()
    }

    mutating func removeAll() {
        removeAllRequests()
        sources.removeAll()
    }

    /// Once there are many. All the memory of a request that had very many goes.
    private mutating func clearRanges() {
        guard ranges.count >= Self.rangesMax else { return }
        ranges.removeAll(keepingCapacity: ranges.capacity <= 1 << 16)
    }
}
