import Hooks
import Keyspace

// Entries and values of a batch are fetched while the requests before them are executed; their buckets have been since parsing.
extension CoreState {
    /// Before the first request: starts to fetch what the first ones need.
    @inline(__always)
    func beginPrefetch(of batch: borrowing RequestBatch) {
        let count = batch.requests.count
        // One request profits from nothing: its entry is needed at once.
        guard count > 1 else { return }
        let ahead = shard.lookahead
        for index in 0..<min(ahead.entry, count) { prefetchEntry(of: batch.requests[index]) }
        for index in 0..<min(ahead.value, count) { prefetchValue(of: batch.requests[index]) }
    }

    /// Before the request at `index` is executed: starts to fetch what those some places behind it need.
    @inline(__always)
    func prefetch(behind index: Int, of batch: borrowing RequestBatch, _ ahead: Lookahead) {
        let count = batch.requests.count
        if let next = ahead.entry(behind: index, of: count) { prefetchEntry(of: batch.requests[next]) }
        if let next = ahead.value(behind: index, of: count) { prefetchValue(of: batch.requests[next]) }
    }

    @inline(__always)
    private func prefetchEntry(of request: PendingRequest) {
        guard request.hash != .none else { return }
        shard.prefetchEntry(request.hash, in: connections[Int(request.slot)].database)
    }

    @inline(__always)
    private func prefetchValue(of request: PendingRequest) {
        guard request.hash != .none else { return }
        shard.prefetchValue(request.hash, in: connections[Int(request.slot)].database)
    }
}
