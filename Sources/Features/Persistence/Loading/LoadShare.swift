import Durability

/// One core's part in loading. Lives on its core.
final class LoadShare {
    let job: LoadJob
    var store: RDBEntryStore
    /// The batch that is being stored, and how many of its items are.
    var batch: RDBBatch?
    var itemsDone = 0
    /// There is nothing to do until another core wakes this one, or more of a full sync arrives.
    var isStarved = false

    init(_ job: LoadJob, coreCount: Int) {
        self.job = job
        store = RDBEntryStore(fileSize: job.sizeMax, coreCount: coreCount)
        // No file size vouches for the key count that a stream announces.
        if job.incoming != nil { store.presizedKeysMax = 1 << 23 }
    }
}
