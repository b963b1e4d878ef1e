import Testing
import Wire

@testable import FollowPostgres

@Suite struct TableStateTests {
    private let old = TableState(parts: [
        .init(kind: .bornTable(id: 1), stamp: "a"), .init(kind: .label, stamp: "b"),
    ])

    @Test(arguments: 0..<16) func everyCombinationOfDifferences(bits: Int) {
        var new = old
        if bits & 8 != 0 { new.definition = "x" }
        if bits & 4 != 0 { new.versions = "x" }
        if bits & 2 != 0 { new.settings = "x" }
        if bits & 1 != 0 { new.file = "x" }
        let isHarmless = [0b0000, 0b0001, 0b0010, 0b0011, 0b0110].contains(bits)
        #expect(new.verdict(since: old.digest) == (isHarmless ? .unchanged : .changed))
    }

    @Test func onlyNewPartsCanBeHarmless() {
        func verdict(_ parts: [TableState.Part]) -> TableState.Verdict {
            TableState(parts: parts).verdict(since: old.digest)
        }
        let born = TableState.Part(kind: .bornTable(id: 2), stamp: "c")
        let joined = TableState.Part(kind: .joinedTable(id: 3), stamp: "d")
        #expect(verdict(old.parts.reversed()) == .unchanged)
        #expect(verdict(old.parts + [born, .init(kind: .label, stamp: "e")]) == .unchanged)
        #expect(verdict(old.parts + [born, joined]) == .changedUnlessEmpty(tables: [2, 3]))
        #expect(verdict([old.parts[0]]) == .changed)
        #expect(verdict([old.parts[0], born]) == .changed)
    }

    @Test func aMarkerKeepsTheDigestsAndTheTypesOfKeys() throws {
        let (days, labels) = (
            KeyShapes.values(ofType: "date"), KeyShapes.values(ofType: "", labels: ["so so", "é|="])
        )
        let source = Setup.Source(id: 1, name: "t", columnValues: ["day": days, "mood": labels], state: old)
        let record = CatalogRecord(
            Setup(sources: ["\"a b\"": source]), rules: [try Rule(.key, "\"a b\"=k:{day}:{mood}")])
        let marker = Marker(history: "1-a", position: LSN(7), catalog: record)
        #expect(Marker(.bulk(Array(marker.text.utf8))) == marker)
        #expect(record.digest(ofTable: "\"a b\"") == old.digest)
        #expect(record.values(ofTable: "\"a b\"", column: "mood") == labels)
    }

    @Test(arguments: ["x", "t1=1,2", "t1=1,2,3,4,5,-6", "c1=.*", "c1=\\u{d800}", "z1=int4"])
    func aDamagedMarkerIsNoMarker(word: String) {
        #expect(Marker(.bulk(Array("1-a 0/7 \(word)".utf8))) == nil)
    }
}
