import Keyspace
import Wire

/// Checks one large entry piece by piece, as a load would, and keeps only a hash of each member: some 20 bytes.
struct LargeEntryCheck: ~Copyable {
    private var decoder = PieceDecoder()
    private var head: RDBEntry?
    private var isDamaged = false
    private var members: Set<Int> = []
    private var deadlines: Set<Int> = []

    /// After the last piece: the entry, unless a load would refuse it.
    var readableEntry: RDBEntry? { isDamaged || !deadlines.isSubset(of: members) ? nil : head }

    mutating func add(_ piece: RDBPiece, of window: borrowing ByteBuffer, version: Int) {
        if case .head(let entry) = piece.content { head = entry }
        guard !isDamaged else { return }
        do throws(RDBError) { try decoder.decode(piece, in: window, version: version) } catch {
            return isDamaged = true
        }
        let image = decoder.image
        decoder.image = CollectionImage(kind: image.kind)
        guard image.kind != .list else { return }
        var hashes: [Int] = []
        image.forEach { hashes.append($0.key.copied().hashValue) }
        for hash in hashes where !members.insert(hash).inserted { isDamaged = true }
        for (field, _) in image.deadlines where !deadlines.insert(field.hashValue).inserted {
            isDamaged = true
        }
    }
}
