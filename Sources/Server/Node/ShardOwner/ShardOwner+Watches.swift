import Commands

// The watches on this shard.
extension ShardOwner {
    /// Nobody will ask whether these have changed: the shards need not remember them.
    mutating func endWatches(_ watched: WatchList, _ base: inout CoreBase) {
        for watch in watched.watches where watch.needsEnd {
            if watch.core == base.id {
                watch.end(on: &shard)
            } else {
                base.tell(watch.core, isQuiet: true) { watch.end(on: &$0.own.shard) }
            }
        }
    }

    /// Whether a watched key is here and is not what it was. It is watched on.
    package mutating func differs(_ key: WatchList.Key, _ base: borrowing CoreBase) -> Bool {
        key.watch.core == base.id && key.watch.differs(key.position, on: &shard, at: base.now)
    }
}
