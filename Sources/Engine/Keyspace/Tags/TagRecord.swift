import Memory

// Invalidation tags. (An `ItemTag` is something else: the Memcached flags and soft TTL of a value.)
//
// A tagged entry ends with the handles of its tags' records, and a record counts the entries that name it.
//
//     entry   | header | key | value | n | handle ... |
//                                           │
//     names ──▶ root record ◀── root ── later record
//                    └───── current ───────▶┘
//
// An invalidation marks the root and takes it out of the table of names, whatever the number of its keys. Those keys are absent from
// then on, like expired ones, and the next key with that tag gets a new root. A soft invalidation only clears `current`: a key whose
// record is not the current one is stale. A record is freed with its last reference and not before, so none leaks and none is
// forgotten while a key could come back to life. Records lie in their database's heap, so a flush frees them with the keys.

/// One generation of a tag. It has the layout of an entry without a value, so that a `Table` can hold it.
///
///      0        8            12     16        20               24
///      | header | references | root | current | invalidated at | [lengths] | name ... |
///
/// Only a root has a name, `current` and `invalidatedAt`.
@safe struct TagRecord {
    // Unsafe: points at a record that something still refers to.
    private let base: UnsafeMutableRawPointer

    /// The flags that give an entry the two words.
    static var flags: UInt8 { EntryHeader.versioned | EntryHeader.tagged }

    init(_ handle: Handle, _ addresses: AddressMap) { unsafe base = addresses.address(of: handle) }

    /// Entries that name it, and for a root also its later records.
    var references: UInt32 {
        get { word(at: 8) }
        nonmutating set { set(newValue, at: 8) }
    }

    var root: Handle {
        get { Handle(rawValue: word(at: 12)) }
        nonmutating set { set(newValue.rawValue, at: 12) }
    }

    /// The record of the keys that are not stale; none after a soft invalidation.
    var current: Handle {
        get { Handle(rawValue: word(at: 16)) }
        nonmutating set { set(newValue.rawValue, at: 16) }
    }

    /// 0 while the tag is valid; then the number of the first snapshot that leaves its keys out.
    var invalidatedAt: UInt32 {
        get { word(at: 20) }
        nonmutating set { set(newValue, at: 20) }
    }

    private func word(at offset: Int) -> UInt32 { unsafe base.load(fromByteOffset: offset, as: UInt32.self) }

    private func set(_ word: UInt32, at offset: Int) {
        unsafe base.storeBytes(of: word, toByteOffset: offset, as: UInt32.self)
    }
}

/// The tags of one database.
struct TagTable {
    /// The roots of the valid tags.
    var names = Table()
    var recordCount = 0
    var taggedKeyCount = 0
    /// Invalidated tags that still have keys, and where the search for those goes on.
    var invalidCount = 0
    var cursor: UInt64 = 0
    /// Counts of the shard's invalidations: so many have no keys left here, and so many will have none when the search ends its pass.
    var reclaimed = 0
    var reclaimedAfterPass = 0
}

extension Entry {
    /// The bytes behind the value of an entry with so many tags.
    static func tagListBytes(count: Int) -> Int { 1 + 4 * count }

    /// Only of an entry with a tag list.
    var tagCount: Int { unsafe Int(base.load(fromByteOffset: valueRange.upperBound, as: UInt8.self)) }

    var tagListBytes: Int { header.hasTagList ? Self.tagListBytes(count: tagCount) : 0 }

    /// Only of an entry with a tag list.
    @inline(__always) func containsTag(where isMeant: (Handle) -> Bool) -> Bool {
        // Unsafe: the count and that many handles follow the value.
        let list = unsafe base + valueRange.upperBound
        for index in 0..<Int(unsafe list.load(as: UInt8.self)) {
            let word = unsafe list.loadUnaligned(fromByteOffset: 1 &+ 4 &* index, as: UInt32.self)
            if isMeant(Handle(rawValue: word)) { return true }
        }
        return false
    }

    /// Only of an entry with a tag list. Set it once the lengths are in place, in a block that has room for it.
    var tagRecords: [Handle] {
        @inline(never) get {
            var records: [Handle] = []
            records.reserveCapacity(tagCount)
            _ = containsTag { record in
                records.append(record)
                return false
            }
            return records
        }
        @inline(never) nonmutating set {
            let list = unsafe base + valueRange.upperBound
            unsafe list.storeBytes(of: UInt8(newValue.count), as: UInt8.self)
            for (index, record) in newValue.enumerated() {
                unsafe list.storeBytes(of: record.rawValue, toByteOffset: 1 + 4 * index, as: UInt32.self)
            }
        }
    }
}
