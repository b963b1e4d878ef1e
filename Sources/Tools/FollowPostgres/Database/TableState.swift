/// What the catalogs say about the rows of a rule's table. The log has no record of a migration, so the follower compares this
/// with the digest that it took earlier. Pure.
struct TableState: Equatable {
    /// A partition, a child or an enum label. A new one may change no row, but one that differs or is gone does.
    struct Part: Equatable {
        enum Kind: Equatable {
            case label
            /// It was created as a published partition or child, so the log has all of its rows.
            case bornTable(id: UInt32)
            /// It may have brought rows along.
            case joinedTable(id: UInt32)
        }

        var kind: Kind
        var stamp: String
    }

    /// What is kept of a state. Its size does not depend on the number of columns or partitions, since it is in every marker.
    struct Digest: Equatable {
        fileprivate var definition, versions, settings, file, partCount, parts: UInt64
    }

    enum Verdict: Equatable {
        case unchanged
        case changed
        case changedUnlessEmpty(tables: [UInt32])
    }

    /// The names and types of the columns, and how the table is published. Any difference may change every row.
    var definition = ""
    /// The transactions that last wrote the catalog rows of the columns and of the table's name.
    var versions = ""
    /// All that those catalog rows hold, including what changes no row of the table, such as a default or NOT NULL.
    var settings = ""
    /// Changes with every rewrite, also with VACUUM FULL.
    var file = ""
    /// The oldest first.
    var parts: [Part] = []

    var digest: Digest { digest(partCount: parts.count) }

    func holds(table: UInt32) -> Bool {
        parts.contains { $0.kind == .bornTable(id: table) || $0.kind == .joinedTable(id: table) }
    }

    /// Whether rows may have changed without a record in the log.
    ///
    ///     versions  settings  file
    ///     same      any       any      nothing, or VACUUM FULL
    ///     other     any       other    a column was converted, even if to its own type
    ///     other     same      same     a change that has been undone, and whose rows may have been cached meanwhile
    ///     other     other     same     a default, NOT NULL, a longer varchar and the like
    func verdict(since old: Digest) -> Verdict {
        guard old.partCount <= parts.count else { return .changed }
        let new = digest(partCount: Int(old.partCount))
        if new.definition != old.definition || new.parts != old.parts { return .changed }
        if new.versions != old.versions, new.file != old.file || new.settings == old.settings {
            return .changed
        }
        var (tables, hasJoined) = ([UInt32](), false)
        for part in parts.dropFirst(Int(old.partCount)) {
            switch part.kind {
            case .label: break
            case .bornTable(let id): tables.append(id)
            case .joinedTable(let id): (tables, hasJoined) = (tables + [id], true)
            }
        }
        // Those that were born count too, since their parent may be the one that has joined.
        return hasJoined ? .changedUnlessEmpty(tables: tables) : .unchanged
    }

    private func digest(partCount: Int) -> Digest {
        Digest(
            definition: definition.stableHash, versions: versions.stableHash, settings: settings.stableHash,
            file: file.stableHash, partCount: UInt64(partCount),
            parts: parts.prefix(partCount).map(\.stamp).sorted().joined(separator: "\n").stableHash)
    }
}

extension TableState.Digest {
    init?(_ text: Substring) {
        let fields = text.split(separator: ",")
        let numbers = fields.compactMap { UInt64($0, radix: 36) }
        guard fields.count == 6, numbers.count == 6 else { return nil }
        self.init(
            definition: numbers[0], versions: numbers[1], settings: numbers[2], file: numbers[3],
            partCount: numbers[4], parts: numbers[5])
    }

    var text: String {
        [definition, versions, settings, file, partCount, parts].map { String($0, radix: 36) }.joined(
            separator: ",")
    }
}
