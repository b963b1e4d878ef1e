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
        for _ in 0..<streak { _ = origin.noteRequest(of: 5, to: CoreID(1), isWrite: true, continues: true) }
        return origin.destination(of: 5, continues: true, isEnabled: true)
    }

    @Test(arguments: [
        (1, true, true, 0), (1, false, true, 1), (2, false, true, 32), (2, true, true, 32),
        (1, true, false, 31),
    ])
    func onlyAnUnbrokenStreakOfWritesDraws(row: (core: Int, isWrite: Bool, continues: Bool, missing: Int)) {
        var origin = core(0)
        for _ in 1..<streak { _ = origin.noteRequest(of: 0, to: CoreID(1), isWrite: true, continues: true) }
        var isDrawn = origin.noteRequest(
            of: 0, to: CoreID(row.core), isWrite: row.isWrite, continues: row.continues)
        var count = 0
        while !isDrawn, count < 100 {
            isDrawn = origin.noteRequest(of: 0, to: CoreID(1), isWrite: true, continues: true)
            count += 1
        }
        #expect(count == row.missing)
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
            let guestGoes = host.destination(of: 3, continues: false, isEnabled: true)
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
