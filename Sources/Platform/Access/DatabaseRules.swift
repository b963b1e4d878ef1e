import CommandSpecs
import Wire

/// Which databases a selector allows: Valkey's `alldbs`, `resetdbs` and `db=0,1`.
struct DatabaseRules: Sendable {
    /// Nil for all.
    private(set) var numbers: Set<Int>?

    /// Returns false for a rule that is not about databases.
    /// - Parameter rule: in lower case.
    mutating func apply(_ rule: String) throws(RuleError) -> Bool {
        if rule == "alldbs" || rule == "resetdbs" {
            numbers = rule == "alldbs" ? nil : []
            return true
        }
        guard rule.hasPrefix("db=") else { return false }
        let words = rule.dropFirst(3).split(separator: ",", omittingEmptySubsequences: false)
        let listed = words.compactMap { UInt16($0) }
        guard listed.count == words.count else { throw .syntax }
        numbers = Set(listed.map { Int($0) })
        return true
    }

    /// Nothing where all are allowed, so that Redis reads the file.
    var rules: [[UInt8]] {
        guard let numbers else { return [] }
        let rule =
            numbers.isEmpty ? "resetdbs" : "db=" + numbers.sorted().map { String($0) }.joined(separator: ",")
        return [Array(rule.utf8)]
    }

    func allows(_ database: Int) -> Bool { numbers?.contains(database) ?? true }

    /// - Parameter selected: the client's database.
    func check(_ spec: CommandSpec, _ arguments: borrowing Arguments, selected: Int) -> Denial? {
        guard let numbers else { return nil }
        let isAllowed =
            switch Reach(of: spec) {
            case .none: true
            case .selected: numbers.contains(selected)
            case .first: numbers.contains(0)
            case .all: false
            }
        if !isAllowed {
            return Denial(reason: .database, object: Array(spec.name.utf8))
        }
        for index in Self.indicesOfDatabases(spec.id, arguments) {
            // What is no number fails without running.
            guard let number = Decimal.parse(arguments[index]), !numbers.contains(Int(number)) else {
                continue
            }
            return Denial(reason: .database, object: Array(String(number).utf8), index: index)
        }
        return nil
    }

    private static func indicesOfDatabases(_ command: CommandID, _ arguments: borrowing Arguments) -> [Int] {
        switch command {
        case .select: return [1]
        case .swapdb: return [1, 2]
        case .move: return [2]
        case .copy:
            var indices: [Int] = []
            for index in 3..<arguments.count where arguments[index - 1].spells("db") && index > 3 {
                indices.append(index)
            }
            return indices
        default: return []
        }
    }
}

extension DatabaseRules {
    /// The databases whose data a command shows, changes or moves, besides those that its arguments name.
    private enum Reach {
        case none, selected, first, all

        init(of spec: CommandSpec) {
            self =
                switch (spec.id, spec.subcommand) {
                case (.flushall, _), (.hotkeys, _), (.trimslots, _), (.debug, _), (.monitor, _), (.sync, _),
                    (.psync, _),
                    (.replicaof, _), (.slaveof, _), (.failover, _), (_, .regionHello), (_, .regionActivate),
                    (_, .slowlogGet), (_, .commandlogGet), (_, .clusterFlushSlot):
                    .all
                // Memcached and a cluster have only database 0.
                case (.mcflush, _), (_, .clusterCountKeysInSlot), (_, .clusterGetKeysInSlot): .first
                case (.cluster, _): spec.flags.contains(.admin) ? .first : .none
                case (.swapdb, _): .none
                case (.watch, _): .selected
                default: spec.flags.isDisjoint(with: [.write, .readonly]) ? .none : .selected
                }
        }
    }
}
