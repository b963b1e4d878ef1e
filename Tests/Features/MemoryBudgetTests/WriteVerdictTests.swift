import Keyspace
import Testing

@testable import MemoryBudget

/// The table of docs/internals/memory.md.
struct WriteVerdictTests {
    /// By what can free memory: eviction, also expiry or compression, only those, and nothing. Each has `above`, `behind` and `beyond`.
    private static let table: [WriteKind: [[WriteVerdict]]] = [
        .request: [[.go, .wait, .refuse], [.go, .wait, .refuse], waits, refuses],
        .copy: [[.go, .wait, .refuse], waits, waits, refuses],
        .slot: [[.go, .wait, .refuse], waits, waits, refuses],
        .asSent: [goes, goes, goes, refuses],
        .unbounded: [[.go, .go, .refuse], [.go, .go, .refuse], [.go, .go, .refuse], refuses],
        .result: [[.go, .go, .refuse], [.go, .go, .refuse], [.go, .go, .refuse], refuses],
    ]
    private static let goes: [WriteVerdict] = [.go, .go, .go]
    private static let waits: [WriteVerdict] = [.wait, .wait, .wait]
    private static let refuses: [WriteVerdict] = [.refuse, .refuse, .refuse]

    @Test(arguments: WriteKind.allCases, EvictionPolicy.allCases)
    func eachWriteGetsWhatTheTableSays(kind: WriteKind, policy: EvictionPolicy) throws {
        let row = try #require(Self.table[kind])
        for (column, (hasVictims, isUnderWay)) in [
            (true, false), (true, true), (false, true), (false, false),
        ].enumerated() {
            let relief = Relief(hasVictims: hasVictims, isUnderWay: isUnderWay)
            let expected = [.go] + row[policy == .noEviction ? (isUnderWay ? 2 : 3) : column] + [.refuse]
            for (isRefusable, isNear) in [(true, false), (true, true), (false, false), (false, true)] {
                var write = PendingWrite(kind)
                write.isRefusable = isRefusable
                let verdicts = Strain.allCases.map {
                    WriteVerdict(for: write, at: $0, isNear: isNear, under: policy, with: relief)
                }
                let isSpared = !isRefusable || kind == .slot && isNear
                #expect(verdicts == expected.map { $0 == .refuse && isSpared ? .go : $0 })
            }
        }
    }
}
