/// What some changes invalidate.
struct Batch: Equatable {
    static let namesMax = 4096
    static let bytesMax = 4 << 20

    var keys: Set<[UInt8]> = []
    var tags: Set<[UInt8]> = []
    /// Rules of which every name must go.
    var sweeps: Set<Rule> = []
    /// These must be visible to readers first.
    var transactions: [Change.Transaction] = []
    /// Those of `sweeps` that are due to a row whose name is unknown.
    var unmapped: Set<Rule> = []
    var byteCount = 0

    var isFull: Bool {
        max(keys.count + tags.count, transactions.count) >= Self.namesMax || byteCount >= Self.bytesMax
    }
}

/// Applies the rules to a stream of changes. A batch may end inside a transaction, so the size of one does not matter.
struct ChangeMapper {
    /// A row with a longer name invalidates its whole rule.
    static let nameBytesMax = 64 << 10

    private struct Binding {
        let rule: Rule
        /// Where the rule's columns are in a row; nil if the table lacks one.
        let indices: [Int]?
        /// Whether updates and deletes reveal their old values.
        let knowsOldRows: Bool
    }

    private(set) var batch = Batch()
    /// Everything before it is in `batch` or in earlier ones.
    private(set) var position: LSN
    private(set) var rowCount: UInt64 = 0
    private var bindings: [UInt32: [Binding]] = [:]
    /// The one whose changes are arriving.
    private(set) var transaction: Change.Transaction?
    /// A transaction becomes visible as a whole, so one sweep of a rule covers all its rows.
    private var swept: Set<Rule> = []

    /// Values are in an encoding that the cache's names do not use, so only ASCII can be trusted.
    private let isUnconverted: Bool

    init(from position: LSN, isUnconverted: Bool = false) {
        (self.position, self.isUnconverted) = (position, isUnconverted)
    }

    mutating func takeBatch() -> Batch { exchange(&batch, with: Batch()) }

    /// - Parameter rules: gives the rules of a table, including those of the tables that it is a partition or child of.
    mutating func take(_ message: StreamMessage, rules: (UInt32) throws -> [Rule]) throws {
        switch message {
        case .keepalive(let sent, _): if transaction == nil { position = max(position, sent) }
        case .change(.begin(let begun)): (transaction, swept) = (begun, [])
        case .change(.commit(let end)): (transaction, position) = (nil, max(position, end))
        case .change(.relation(let relation)):
            // Tables without rules are remembered too, so that a change of an undescribed one is noticed.
            bindings[relation.id] = try rules(relation.id).map { Self.bind($0, to: relation) }
        case .change(.row(let table, let old, let new, let isInsert)):
            let bindings = try bindings(of: table)
            if !bindings.isEmpty { rowCount += 1 }
            for binding in bindings where !swept.contains(binding.rule) {
                guard isInsert || binding.knowsOldRows, add(old, before: nil, binding),
                    add(new, before: old, binding)
                else {
                    sweep(binding.rule)
                    batch.unmapped.insert(binding.rule)
                    continue
                }
            }
        case .change(.truncate(let tables)):
            for table in tables { for binding in try bindings(of: table) { sweep(binding.rule) } }
        case .change(.other): break
        }
    }

    private static func bind(_ rule: Rule, to relation: Change.Relation) -> Binding {
        let indices = rule.columns.compactMap { name in relation.columns.firstIndex { $0.name == name } }
        return Binding(
            rule: rule, indices: indices.count == rule.columns.count ? indices : nil,
            knowsOldRows: indices.allSatisfy { relation.columns[$0].isIdentity })
    }

    private mutating func bindings(of table: UInt32) throws -> [Binding] {
        guard let transaction, let found = bindings[table] else {
            throw FollowError(
                "PostgreSQL sent a change outside a transaction, or of a table that it has not described")
        }
        if !found.isEmpty, batch.transactions.last != transaction { batch.transactions.append(transaction) }
        return found
    }

    /// Returns false if the row's name cannot be known. A row with NULL in one of the columns has no name.
    private mutating func add(_ row: [Change.Value]?, before old: [Change.Value]?, _ binding: Binding) -> Bool
    {
        guard let row else { return true }
        guard let indices = binding.indices else { return false }
        var values: [ArraySlice<UInt8>] = []
        for index in indices {
            guard index < row.count else { return false }
            switch row[index] == .unchanged ? old?.dropFirst(index).first ?? .unchanged : row[index] {
            case .null: return true
            case .unchanged: return false
            case .text(let text): values.append(text)
            }
        }
        guard values.reduce(0, { $0 + $1.count }) <= Self.nameBytesMax else { return false }
        if isUnconverted, values.joined().contains(where: { $0 >= 0x80 }) { return false }
        let name = binding.rule.name(values)
        let isNew =
            binding.rule.kind == .key ? batch.keys.insert(name).inserted : batch.tags.insert(name).inserted
        if isNew { batch.byteCount += name.count }
        return true
    }

    private mutating func sweep(_ rule: Rule) {
        guard swept.insert(rule).inserted else { return }
        if rule.columns.isEmpty {
            _ = add([], before: nil, Binding(rule: rule, indices: [], knowsOldRows: true))
        } else {
            batch.sweeps.insert(rule)
        }
    }
}

/// The value of `pg_current_snapshot()`: which transactions a query that starts now can see.
struct TransactionSnapshot {
    private let end: UInt32
    private let running: Set<UInt32>

    /// Reads `xmin:xmax:running,running`.
    init(parsing text: String?) throws(FollowError) {
        let numbers = (text ?? "").split { $0 == ":" || $0 == "," }.map { UInt64($0) }
        // The stream has only the low half of an ID.
        let ids = numbers.compactMap { $0.map { UInt32(truncatingIfNeeded: $0) } }
        guard ids.count >= 2, ids.count == numbers.count else {
            throw FollowError("'\(text ?? "NULL")' is not a snapshot")
        }
        (end, running) = (ids[1], Set(ids.dropFirst(2)))
    }

    func shows(_ id: UInt32) -> Bool { Int32(bitPattern: id &- end) < 0 && !running.contains(id) }
}
