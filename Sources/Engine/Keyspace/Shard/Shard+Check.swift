import Memory

extension Shard {
    /// What is wrong with the shard, in sentences; empty when nothing is. Visits everything: for tests and DEBUG.
    package func checkInvariants() -> [String] {
        var faults = arena.checkInvariants()
        let addresses = arena.addresses
        var blocks = entriesAside
        var (keys, expiring) = (0, 0)
        var census = TreeCensus()
        var isCountKnown = entriesAside == 0
        for index in 0..<databaseCount {
            let database = databases[index]
            var sum: Int128 = 0
            let found = database.table.checkInvariants(hasher, addresses) { handle in
                let entry = Entry(handle, addresses)
                blocks += 1
                if entry.header.kind != .string { check(collection: entry, &census) }
                if entry.header.hasTrees {
                    let isKnown = movedKeys.contains(MovedKey(hash: hash(of: entry), home: database.heap))
                    if Int(entry.trees.home) != database.heap || entry.trees.isAway && !isKnown {
                        faults.append("database \(index): a flush would miss the trees of a key")
                    }
                }
                if entry.header.mayHaveFieldDeadlines, entry.fieldsDue != 0 {
                    let due = Record(prefix: entry.fieldsDue, key: entry.keyRun)
                    if database.fieldExpiries.find(due, addresses) == nil {
                        faults.append("database \(index): nothing looks after the fields of a hash")
                    }
                }
                if entry.header.isExpiring { sum += Int128(entry.expiry.rawValue) }
            }
            check(database.fieldExpiries, &census)
            check(database.localDeadlines, &census)
            (keys, expiring) = (keys + database.table.count, expiring + database.table.expiringCount)
            if Int(databaseOfHeap[database.heap]) != index {
                faults.append("database \(index): its heap is taken for another database's")
            }
            blocks += checkTags(in: index, &faults)
            for fault in found + database.table.checkDeadlines(addresses) {
                faults.append("database \(index): \(fault)")
            }
            if sum != database.expirySum {
                faults.append("database \(index): the sum of expiry times is off")
            }
            if database.table.directory != .none { blocks += 1 + database.table.segmentCount }
        }
        if faults.isEmpty, keys != keyCount || expiring != expiringKeyCount {
            faults.append("the shard's counts of keys are not the sums over its databases")
        }
        for database in snapshot.aside {
            faults += database.table.checkInvariants(hasher, addresses) { _ in blocks += 1 }
            isCountKnown = false
            blocks += 1 + database.table.segmentCount
        }
        if snapshot.aside.isEmpty, snapshot.bytesAside != 0 {
            faults.append("\(snapshot.bytesAside) bytes are aside for a snapshot, but no database is")
        }
        if entriesAside == 0, entryBytesAside != 0 {
            faults.append("\(entryBytesAside) bytes belong to entries that lie aside, but none does")
        }
        if entriesAside == 0 { finish(&census) }
        faults += census.faults + checkCompressedValues()
        if faults.isEmpty { faults = checkGroups() }
        blocks += census.references.count + census.pinnedBlocks
        // The trees of what lies aside are not visited.
        if isCountKnown ? blocks != arena.blockCount : blocks > arena.blockCount {
            faults.append("the databases account for \(blocks) blocks, but the arena has \(arena.blockCount)")
        }
        return faults
    }
}
