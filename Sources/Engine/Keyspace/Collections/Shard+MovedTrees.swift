import Memory

/// A key whose trees lie in the heap of another database than its own. The key may have been removed or replaced since.
struct MovedKey: Equatable {
    /// Further moves copy their trees at once.
    static var countMax: Int { 256 }

    let hash: KeyHash
    /// The heap of the key's database, which stays the same through a swap.
    let home: Int
}

// MOVE leaves a collection's trees where they lie, so that it takes constant time. A flush gives up a heap whole, so the trees that
// have been moved out of that database are copied then.
extension Shard {
    /// Whether the trees of an entry may stay in their heap when it moves to another database.
    mutating func mayLeaveTrees(of entry: Entry) -> Bool {
        if entry.trees.isAway || movedKeys.count < MovedKey.countMax { return true }
        // An entry that lies aside may come back.
        if entriesAside == 0 { movedKeys = movedKeys.filter { find($0) != nil } }
        return movedKeys.count < MovedKey.countMax
    }

    /// An entry with trees has got another key or database.
    mutating func noteMove(of entry: Entry, from oldHash: KeyHash, to hash: KeyHash, in database: Int) {
        let old = MovedKey(hash: oldHash, home: Int(entry.trees.home))
        if entry.trees.isAway, let index = movedKeys.lastIndex(of: old) { movedKeys.remove(at: index) }
        entry.trees.home = UInt16(databases[database].heap)
        if entry.trees.isAway { movedKeys.append(MovedKey(hash: hash, home: databases[database].heap)) }
    }

    /// Before a database's heap is given up: removes its keys whose trees lie elsewhere, and copies other keys' trees out of it.
    /// False if some have to stay, for lack of room or because an entry lies aside.
    mutating func vacateHeap(of database: Int) -> Bool {
        guard !movedKeys.isEmpty else { return true }
        guard entriesAside == 0 else { return false }
        let heap = databases[database].heap
        for moved in movedKeys where moved.home == heap {
            while let (id, _) = find(moved) { discard(id, database) }
        }
        for moved in movedKeys {
            while let (id, _) = find(moved, withTreesIn: heap) {
                guard copyTreesHome(of: entry(id)) else { return false }
            }
        }
        movedKeys = movedKeys.filter { find($0) != nil }
        return true
    }

    /// Before all databases are emptied, so that no trees are copied in vain. Returns the number of keys removed.
    @discardableResult
    mutating func discardMovedKeys() -> Int {
        var count = 0
        for moved in movedKeys {
            while let (id, database) = find(moved) {
                discard(id, database)
                count += 1
            }
        }
        return count
    }

    /// Empties a database whose heap cannot be given up.
    mutating func discardEachKey(in database: Int) {
        var (cursor, ids): (UInt64, [EntryID]) = (0, [])
        repeat {
            ids.removeAll(keepingCapacity: true)
            cursor = scan(in: DatabaseIndex(number: database), from: cursor, into: &ids)
            // A removal may move other entries to other slots.
            for handle in ids.map(\.handle) {
                let hash = hash(of: Entry(handle, arena.addresses))
                if let id = databases[database].table.locate(handle, hash, arena.addresses) {
                    discard(id, database)
                }
            }
        } while cursor != 0
    }

    private mutating func copyTreesHome(of entry: Entry) -> Bool {
        let exceedsLimit = arena.exceedsLimit
        arena.exceedsLimit = true
        defer { arena.exceedsLimit = exceedsLimit }
        let original = entry.trees
        guard var trees = copy(original, entry.header.kind, heap: Int(original.home)) else { return false }
        trees.due = original.due
        entry.trees = trees
        for tree in original.all { release(tree) }
        return true
    }

    private func find(_ moved: MovedKey, withTreesIn heap: Int? = nil) -> (id: EntryID, database: Int)? {
        guard let database = (0..<databaseCount).first(where: { databases[$0].heap == moved.home }) else {
            return nil
        }
        let found = locate(moved.hash, in: database) { entry in
            entry.header.hasTrees && entry.trees.isAway
                && heap ?? entry.trees.main.heap == entry.trees.main.heap
        }
        return found.map { ($0, database) }
    }
}
