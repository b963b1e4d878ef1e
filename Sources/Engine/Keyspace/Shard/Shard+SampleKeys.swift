extension Shard {
    /// Visits so many keys of all databases, drawn at random, or every key if there are no more. A key may come twice, and expired and
    /// hidden ones are left out. `weight` is how many keys each stands for. Nothing counts as read.
    package func sampleKeys(
        _ count: Int, seed: UInt64, at now: UnixMillis,
        _ body: (EntryID, DatabaseIndex, _ weight: Double) -> Void
    ) {
        guard keyCount > count else {
            for index in (0..<databasesUsed).map(DatabaseIndex.init(number:)) {
                var (cursor, ids): (UInt64, [EntryID]) = (0, [])
                repeat { cursor = scan(in: index, from: cursor, into: &ids) } while cursor != 0
                for id in ids where isListed(id, at: now) { body(id, index, 1) }
            }
            return
        }
        var lottery = DatabaseLottery()
        var dice = EvictionState(seed: seed)
        lottery.fill(databases: databasesUsed) { databases[$0].table.count }
        for _ in 0..<count {
            guard let database = lottery.draw(dice.random()),
                let id = databases[database].table.randomEntry(dice.random(), arena.addresses),
                isListed(id, at: now)
            else { continue }
            body(id, DatabaseIndex(number: database), Double(keyCount) / Double(count))
        }
    }
}
