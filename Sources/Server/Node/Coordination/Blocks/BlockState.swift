import Commands
import Hooks
import Journal
import Reactor

/// What a shard's owner keeps of the `WaveBlock`s that it takes part in. Lives on that core.
struct BlockState {
    /// The batch that is being served.
    struct Batch {
        /// Its origin's, or one that was made when a request met a mark.
        var block: WaveBlock?
        /// All its writes join the block, also those that meet no mark.
        var takesAllWrites = false
        /// It has been set aside, so later blocks may have marks here.
        var hasWaited = false
        /// `ShardOwner.effects` collects for the block.
        var isCollecting = false
        var origin = CoreID(0)
        /// The client of the latest request that has joined.
        var client: SocketID?
    }

    var batch = Batch()
    /// For replicas: the `HopRequest.number` of the request that is running, and the collected records of those before it.
    var request: UInt16 = 0
    var pieces: [JournalBlock.Piece] = []
    /// Where those end, and the database that is selected there.
    private var recorded = (count: 0, database: 0)
    /// The blocks to count down when the turn ends.
    var served: [WaveBlock] = []
    /// Requests and scripts of blocks that have not run here yet.
    var unservedCount = 0
    /// Counts the requests that have been set aside.
    var arrivals: UInt64 = 0
    /// They have their keys, and wait until none of those is marked.
    var steps: [Step] = []
    /// What may leave for a core once a block is in the journal.
    var held: [(block: WaveBlock, message: Message, core: CoreID)] = []

    /// What has been collected since the last call is the running request's.
    @inline(__always)
    mutating func endRecords(in log: borrowing EffectLog) {
        guard log.count > recorded.count else { return }
        let databases = (recorded.count == 0 ? log.databases.first : recorded.database, log.databases.last)
        pieces.append(
            JournalBlock.Piece(request: request, bytes: recorded.count..<log.count, databases: databases))
        recorded = (log.count, log.databases.last)
    }

    /// The next batch probably has as many.
    mutating func takePieces() -> [JournalBlock.Piece] {
        guard recorded.count > 0 else { return [] }
        var fresh: [JournalBlock.Piece] = []
        fresh.reserveCapacity(min(pieces.count, HopBatch.requestsMax))
        recorded.count = 0
        return exchange(&pieces, with: fresh)
    }
}
