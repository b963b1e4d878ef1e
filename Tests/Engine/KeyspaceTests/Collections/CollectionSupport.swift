import Testing

@testable import Keyspace

/// One element, as the tests compare it.
struct Item: Hashable {
    var key: [UInt8]
    var value: [UInt8] = []
    var score = 0.0
}

extension CollectionView {
    func items(in ranks: Range<Int>? = nil, reversed: Bool = false) -> [Item] {
        var items: [Item] = []
        forEach(in: ranks ?? 0..<count, reversed: reversed) { element in
            items.append(
                Item(
                    key: array(element.key), value: array(element.value),
                    score: kind == .sortedSet ? element.score : 0))
            return true
        }
        return items
    }
}

extension Shard {
    mutating func open(
        _ kind: ValueKind, _ name: String = "key", in db: DatabaseIndex = db0, at now: UnixMillis = start,
        _ mode: LookupMode = .write
    ) throws -> CollectionRef {
        let key = Array(name.utf8)
        return try present(collection(kind, key.raw, hash(key.raw), in: db, at: now, mode))
    }

    /// A list takes it at its end.
    @discardableResult mutating func put(_ item: Item, in collection: inout CollectionRef) -> PutOutcome {
        switch collection.kind {
        case .list: insert(item.key.raw, at: collection.count, in: &collection)
        case .set: add(item.key.raw, to: &collection)
        case .sortedSet: put(item.key.raw, score: item.score, in: &collection)
        default: put(item.key.raw, value: item.value.raw, in: &collection)
        }
    }

    /// `member:0`, `member:1` and so on, each with 16 bytes.
    @discardableResult mutating func fill(
        _ kind: ValueKind, _ name: String = "key", count: Int, in db: DatabaseIndex = db0
    ) throws -> CollectionRef {
        var collection = try open(kind, name, in: db)
        for number in 0..<count { put(Item.numbered(number, kind), in: &collection) }
        return collection
    }

    mutating func items(_ kind: ValueKind, _ name: String = "key", in db: DatabaseIndex = db0) throws
        -> [Item]
    {
        let collection = try open(kind, name, in: db)
        return view(of: collection).items()
    }

    func expectSound(at location: SourceLocation = #_sourceLocation) {
        let faults = checkInvariants()
        #expect(faults.isEmpty, "\(faults.prefix(5))", sourceLocation: location)
    }
}

extension Item {
    static func numbered(_ number: Int, _ kind: ValueKind) -> Item {
        let key = bytes("member:\(100_000_000 + number)")
        return Item(
            key: key, value: kind == .hash || kind == .stream ? key : [],
            score: kind == .sortedSet ? Double(number) : 0)
    }
}

let collectionKinds: [ValueKind] = [.list, .set, .sortedSet, .hash, .stream]
