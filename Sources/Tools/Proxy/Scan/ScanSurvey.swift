import Etcd
import Wire

/// What the primaries say about themselves. If it is the same before and after a pass over them, no key has changed its
/// node and every cursor has kept its meaning.
///
/// Slots and migration marks can change and change back. The run ID, the config epoch and the counts of the commands that
/// move keys cannot. None of them changes while a slot just stays half-moved.
struct ScanSurvey {
    static let questions = [["CLUSTER", "NODES"], ["INFO", "server"], ["INFO", "commandstats"]]
    private static let fields = ["run_id:", "cmdstat_migrate:", "cmdstat_restore-asking:"]
    /// Regions send pieces of large keys all the time, so these count only on a node that imports a slot.
    private static let importFields = ["cmdstat_restore.piece:"]

    /// A node that has keys, or may have, and is not among the primaries.
    private(set) var missingNode: String?
    private let primaries: Set<String>
    private var hash = StableHash()

    init(primaries: [String]) { self.primaries = Set(primaries) }

    var value: UInt64 { hash.value }

    /// - Parameter answers: One for each of `questions`; nil if the node refused it.
    mutating func add(_ node: ClusterTopology.Member, answers: [[UInt8]?]) {
        var isImporting = false
        // A node whose answer cannot be read counts like one that refuses the question.
        if let view = answers[0].flatMap({ try? ClusterNodes(parsing: $0) }) {
            add(view)
            isImporting = view.myself.isImporting
        } else {
            hash.add("\(node.id) \(node.epoch) \(node.slots)".utf8)
        }
        let fields = Self.fields + (isImporting ? Self.importFields : [])
        for line in answers.dropFirst().flatMap({ Self.lines($0 ?? []) })
        where fields.contains(where: { line.starts(with: $0.utf8) }) {
            // `calls` comes first.
            hash.add(line.prefix { $0 != UInt8(ascii: ",") })
        }
    }

    private mutating func add(_ view: ClusterNodes) {
        let own = view.myself
        let slots = own.slots.sorted { $0.lowerBound < $1.lowerBound }.map {
            "\($0.lowerBound)-\($0.upperBound)"
        }
        let moves = own.moves.map { "\($0.slot) \($0.source) \($0.target)" }.sorted()
        for word in [own.id, own.primaryID ?? "-", "\(own.configEpoch)"] + slots + moves {
            hash.add(word.utf8)
        }
        for member in view.members where !primaries.contains(member.id) {
            // A target that has failed or has become a replica serves no keys.
            let isTarget =
                member.flags.isDisjoint(with: ["slave", "fail", "noaddr"])
                && own.moves.contains { $0.source == own.id && $0.target == member.id }
            if isTarget || !member.slots.isEmpty || !member.moves.isEmpty { missingNode = member.id }
        }
    }

    private static func lines(_ text: [UInt8]) -> [ArraySlice<UInt8>] {
        text.split { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }
    }
}
