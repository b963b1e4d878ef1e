import ReplicationProtocol
import Testing
import Wire

struct PrimarySideTests {
    private func roster() -> ReplicaRoster {
        var roster = ReplicaRoster()
        for id: UInt64 in 1...2 {
            roster.add(
                id, address: NodeAddress(host: "localhost", port: UInt16(id)), streamOffset: 0, now: 0)
            roster.set(id, to: .online, now: 0)
        }
        return roster
    }

    @Test func aFormerHistoryCountsUpToTheBranch() {
        var history = ReplicationHistory(id: "old")
        history.branch(to: "new", at: 100)
        #expect(history.contains(id: "old", offset: 100) && history.contains(id: "new", offset: 500))
        #expect(!history.contains(id: "old", offset: 101) && !history.contains(id: "other", offset: 0))
    }

    @Test func onlyAcknowledgementsCount() throws {
        var roster = roster()
        #expect(roster.replicas.allSatisfy { $0.offset == nil })
        roster.acknowledge(2, offset: 70, now: 5000)
        #expect(roster.replicas.compactMap(\.offset) == [70])
        #expect(roster.count(heardWithinSeconds: 2, now: 6000) == 1)
        #expect(try FailoverRequest([]).successor(in: roster, offset: 70)?.port == 2)
        #expect(try FailoverRequest(["TO", "localhost", "1"]).successor(in: roster, offset: 70) == nil)
    }

    @Test func lagIsTheAgeOfTheOldestUnacknowledgedWrite() {
        var roster = roster()
        for time: Int64 in 1...3000 { roster.noteStream(at: time * 10, now: time) }
        roster.acknowledge(1, offset: 29_990, now: 3005)
        #expect(roster.replicas.map { roster.lagMillis(of: $0, now: 3005) } == [5, 3004])
        roster.acknowledge(1, offset: 30_000, now: 3005)
        #expect(roster.lagMillis(of: roster.replicas[0], now: 9000) == 0)
    }

    @Test func aTimeOutReplacesWholeReplies() {
        var writer = ReplyWriter(version: .v3)
        writer.buffer.append(
            Array(":7\r\n+OK\r\n-ERR no\r\n*2\r\n$1\r\n-\r\n*1\r\n_\r\n>1\r\n:1\r\n*-1\r\n".utf8))
        ReplyScan.fail(from: 4, in: &writer, with: "LATE")
        let text = writer.buffer.bytes.text
        #expect(text == ":7\r\n-LATE\r\n-ERR no\r\n-LATE\r\n>1\r\n:1\r\n-LATE\r\n")
    }
}
