import Etcd
import Testing

@testable import Proxy

@Suite struct ProxyScanTests {
    @Test(arguments: [1, 3, ScanCursor.primariesMax]) func aCursorSurvivesItsEncoding(count: Int) throws {
        let ids = (0..<count).map { "\($0)" }
        var cursor = ScanCursor(survey: 12345, primaries: ids)
        for primary in [0, count - 1] {
            while cursor.primary < primary { cursor = try #require(cursor.advanced(to: 0)) }
            for position: UInt64 in [1, 77, 1 << 42 - 1] {
                let value = try #require(cursor.advanced(to: position)).value
                cursor = try #require(ScanCursor(value, primaries: ids))
                #expect(cursor.position == position && cursor.primary == primary)
            }
        }
        #expect(cursor.advanced(to: 1 << 42) == nil)
        #expect(cursor.isLast(before: 0) && !cursor.isLast(before: 1))
        #expect(cursor.valueAfterPass(survey: 12345) == 0)
        let again = try #require(ScanCursor(cursor.valueAfterPass(survey: 12346), primaries: ids))
        #expect(again.position == 0 && again.primary == 0 && again.valueAfterPass(survey: 12346) == 0)
    }

    @Test(arguments: [["a", "c"], ["a"], ["a", "b", "c"]])
    func onePageWithOtherPrimariesRepeatsThePass(others: [String]) throws {
        let start = ScanCursor(survey: 7, primaries: ["a", "b"])
        let next = try #require(ScanCursor(start.value, primaries: others)?.advanced(to: 5))
        let back = try #require(ScanCursor(next.value, primaries: ["a", "b"]))
        #expect(back.valueAfterPass(survey: 7) != 0)
    }

    private func survey(
        own: String = "1 connected 0-9", other: String = "master - 0 0 2 connected", info: String = ""
    ) -> ScanSurvey {
        var survey = ScanSurvey(primaries: ["a"])
        let nodes = "a :1@2 myself,master - 0 0 \(own)\nb :3@4 \(other)\n"
        survey.add(
            ClusterTopology.Member(id: "a", host: "127.0.0.1", port: 1, epoch: 1, slots: [0...9]),
            answers: [Array(nodes.utf8), Array(info.utf8), nil])
        return survey
    }

    @Test func aSurveyChangesOnlyWithWhatMovesKeys() {
        let importing = "1 connected 0-9 [10-<-b]"
        let pieces = "cmdstat_restore.piece:calls=1,usec=1\r\n"
        let values = [
            survey(), survey(own: "2 connected 0-9"), survey(own: "1 connected 0-8"), survey(own: importing),
            survey(own: importing, info: pieces), survey(info: "run_id:1\r\n"),
            survey(info: "cmdstat_migrate:calls=1,usec=1\r\n"),
            survey(info: "cmdstat_restore-asking:calls=1,usec=1\r\n"),
        ].map(\.value)
        #expect(Set(values).count == values.count)
        let busy = survey(other: "master - 5 6 3 connected", info: pieces + "cmdstat_restore:calls=1\r\n")
        #expect(busy.value == values[0])
    }

    @Test func aSurveyNamesANodeWithKeysThatWasNotAsked() {
        let leaving = "1 connected 0-9 [9->-b]"
        #expect(survey().missingNode == nil)
        #expect(survey(other: "master - 0 0 2 connected 10").missingNode == "b")
        #expect(survey(own: leaving).missingNode == "b")
        #expect(survey(own: leaving, other: "master,fail - 0 0 2 disconnected").missingNode == nil)
        #expect(survey(own: leaving, other: "slave a 0 0 2 connected").missingNode == nil)
    }
}
