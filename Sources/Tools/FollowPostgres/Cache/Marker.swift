import Wire

/// The value of a key in each shard that says up to which position the shard has applied the invalidations.
///
/// A cache can lose acknowledged invalidations: a replica takes over before it has them, or a node restarts from an older
/// file. The marker is written after them, so it is lost with them. If it is still at or beyond the slot's confirmed position,
/// replaying the stream repairs the loss. Otherwise, everything that the rules cover must go.
struct Marker: Equatable {
    static let keyPrefix = "coronet:postgres:"

    /// The timeline and the setup's fingerprint. Positions of different histories say nothing about each other.
    let history: String
    let position: LSN
    /// Empty in a marker of version 0.8.0, which is taken to belong to the catalogs as they are.
    let catalog: CatalogRecord

    init(history: String, position: LSN, catalog: CatalogRecord = CatalogRecord()) {
        (self.history, self.position, self.catalog) = (history, position, catalog)
    }

    init?(_ reply: Reply) {
        guard case .bulk(let bytes) = reply else { return nil }
        let words = String(decoding: bytes, as: UTF8.self).split(separator: " ")
        guard words.count >= 2, let position = try? LSN(parsing: String(words[1])),
            let catalog = CatalogRecord(words: words.dropFirst(2))
        else { return nil }
        self.init(history: String(words[0]), position: position, catalog: catalog)
    }

    var text: String { ([history, position.description] + catalog.words).joined(separator: " ") }

    /// Whether replaying from `start` brings the shard up to date. A marker beyond `end`, the end of the log, was written
    /// before the database was restored from a backup.
    func allowsReplay(from start: Marker, end: LSN) -> Bool {
        history == start.history && start.position <= position && position <= end
    }

    /// The first key of a fixed series that lies in these slots, so that most slot moves leave it the same.
    static func key(source: String, in slots: [ClosedRange<Int>]) -> [UInt8] {
        var number = 0
        while true {
            let key = Array("\(keyPrefix)\(source):{\(number)}".utf8)
            let slot = Int(Slot.of(key: key.span.raw).rawValue)
            if slots.contains(where: { $0.contains(slot) }) { return key }
            number += 1
        }
    }
}
