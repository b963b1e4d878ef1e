/// The keys of a shard that blocked clients wait for, and which of them have been written since the core last looked.
///
/// A hash stands for its key in every database. Bound: the keys that blocked clients name.
package struct AwaitedKeys {
    private var hashes: Set<KeyHash> = []
    private var written: [KeyHash] = []
    private var writtenSet: Set<KeyHash> = []
    /// Whether `takeWritten` has anything.
    package private(set) var hasWritten = false

    package var isEmpty: Bool { hashes.isEmpty }

    package mutating func insert(_ hash: KeyHash) { hashes.insert(hash) }
    package mutating func remove(_ hash: KeyHash) { hashes.remove(hash) }

    /// The key may have changed.
    package mutating func noteWrite(_ hash: KeyHash) {
        guard hashes.contains(hash), writtenSet.insert(hash).inserted else { return }
        written.append(hash)
        hasWritten = true
    }

    /// Any key may have changed.
    package mutating func noteWriteToAll() {
        for hash in hashes.sorted(by: { $0.rawValue < $1.rawValue }) { noteWrite(hash) }
    }

    /// The keys written since the last call, in the order of their first writes.
    package mutating func takeWritten() -> [KeyHash] {
        defer { (written, writtenSet, hasWritten) = ([], [], false) }
        return written
    }
}
