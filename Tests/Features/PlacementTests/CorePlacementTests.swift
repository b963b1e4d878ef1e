import Hooks
import Reactor
import Testing

@testable import Placement

@Suite struct CorePlacementTests {
    private let node = NodePlacement(coreCount: 3)
    private let streak = Int(CorePlacement.streakMin)

    private func core(_ index: Int) -> CorePlacement { CorePlacement(id: CoreID(index), node: node) }

    /// Where a client of core 0 goes after a streak of writes to core 1.
    private func destinationOfAWriter() -> CoreID? {
        var origin = core(0)
        for _ in 0..<streak { _ = origin.noteRequest(of: 5, to: CoreID(1), isWrite: true) }
        return origin.destination(of: 5, isEnabled: true)
    }

    /// A client of core 0 repeats a pattern: a digit is a write for that core, and a, b or c a read for core 0, 1 or 2.
    @Test(
        arguments: [
            ("1", 1), ("1b", 1), ("1bbbbbbbbb", 1), ("11110", 1), ("1bbbba", 1), ("22221", 2),
            ("1bbbbbbbc", 1),
            ("b", nil), ("0", nil), ("10", nil), ("12", nil), ("1110", nil), ("1aa", nil), ("1bbc", nil),
        ] as [(String, Int?)])
    func aConnectionThatWritesGoesWhereMostOfItsRequestsGo(row: (pattern: String, core: Int?)) {
        var (origin, writes) = (core(0), 0)
        for letter in String(repeating: row.pattern, count: 200).utf8 {
            let isWrite = letter < UInt8(ascii: "a")
            let core = CoreID(Int(letter - UInt8(ascii: isWrite ? "0" : "a")))
            if isWrite { writes += 1 }
            if origin.noteRequest(of: 0, to: core, isWrite: isWrite).isDrawn { break }
        }
        #expect(origin.destination(of: 0, isEnabled: true)?.index == row.core)
        #expect(row.core == nil || writes >= streak)
    }

    @Test func aBusyCoreSendsItsGuestsHomeAndRests() {
        var (host, now, used) = (core(1), Instant.past, UInt64(0))
        host.clientArrived(3, home: CoreID(2))
        let steps: [(seconds: UInt64, percent: UInt64, takes: Bool, keeps: Bool)] = [
            (1, 10, true, true), (1, 50, false, true), (1, 30, true, true), (1, 90, false, false),
            (5, 0, false, true), (6, 0, true, true),
        ]
        for step in steps {
            now = now.advanced(byMillis: step.seconds * 1000)
            used += step.seconds * step.percent * 10_000_000
            host.noteLoad(usedNanos: used, at: now)
            let guestGoes = host.destination(of: 3, isEnabled: true)
            #expect(guestGoes == (step.keeps ? nil : CoreID(2)), "\(step)")
            #expect(destinationOfAWriter() == (step.takes ? CoreID(1) : nil), "\(step)")
        }
    }

    @Test func guestsAreLimited() {
        var host = core(1)
        for index in 0..<CorePlacement.guestsMax { host.clientArrived(index, home: .first) }
        host.clientArrived(100, home: CoreID(1))
        host.clientClosed(100)
        #expect(destinationOfAWriter() == nil)
        host.clientClosed(7)
        #expect(destinationOfAWriter() == CoreID(1))
    }

    @Test func searchesAndAMigrationExcludeEachOther() {
        #expect(node.beginSearch() && node.beginSearch())
        node.endSearch()
        #expect(!node.beginMigration())
        node.endSearch()
        #expect(node.beginMigration())
        #expect(!node.beginMigration() && !node.beginSearch())
        node.endMigration()
        #expect(node.beginSearch())
    }
}
