import ClusterProtocol
import Hooks
import Journal
import Testing
import Wire

@testable import Migration

@Suite struct MigrationStateTests {
    let node = HandDrivenMigration()

    @Test func onlyKeysThatTheTargetHasStoredAreDeleted() throws {
        for key in ["one", "two"] { set(key, to: "v", on: &node.shard) }
        try node.migrate("KEYS", "one", "two", "missing")
        #expect(!node.turn().contains("RESTORE"), "no key is sent before SELECT has succeeded")
        #expect(node.turn(replies: "+OK\r\n").split(separator: "RESTORE-ASKING").count == 3)
        #expect(node.log == ["lock"] && node.keyCount == 2)
        node.turn(replies: "+OK\r\n-BUSYKEY exists\r\n")
        #expect(
            node.log == ["lock", "unlock", "-ERR Target instance replied with error: BUSYKEY exists\r\n"])
        let deletions = node.effects.commandCount
        #expect(node.keyCount == 1 && deletions > 0)
    }

    @Test func theLinkIsKeptForAWhile() throws {
        set("one", to: "v", on: &node.shard)
        try node.migrate("COPY", "KEYS", "one")
        node.turn(replies: "+OK\r\n")
        node.turn(replies: "+OK\r\n")
        #expect(node.log.last == "+OK\r\n" && node.keyCount == 1)
        let idle = node.state.idleLinkCount
        node.turn(afterMillis: 10_000)
        let isInUse = node.state.isInUse
        #expect(idle == 1 && !isInUse)
    }

    @Test func withoutKeysNothingIsOpened() throws {
        try node.migrate("KEYS", "missing")
        #expect(node.log == ["lock", "unlock", "+NOKEY\r\n"] && node.links.queued.isEmpty)
    }

    @Test func aSilentTargetLeavesTheKeysHere() throws {
        set("one", to: "v", on: &node.shard)
        try node.migrate("KEYS", "one")
        node.turn(afterMillis: 1001)
        #expect(node.log.last?.hasPrefix("-IOERR") == true && node.keyCount == 1)
    }

    @Test func aLargeKeyIsSentInPieces() throws {
        set("large", to: String(repeating: "x", count: 300 << 10), on: &node.shard)
        try node.migrate("KEYS", "large")
        #expect(node.turn(replies: "+OK\r\n").contains("PROBE"))
        var sent = node.turn(replies: "+OK\r\n")
        for _ in 0..<10 { sent += node.turn() }
        #expect(sent.contains("COMMIT") && node.keyCount == 1)
        let commandCount = sent.split(separator: "RESTORE.PIECE").count - 1
        node.turn(replies: String(repeating: "+OK\r\n", count: commandCount))
        #expect(node.log.last == "+OK\r\n" && node.keyCount == 0)
    }

    @Test func anExportSendsTheKeysOfItsSlotsAndTheirChanges() {
        for key in ["{a}moved", "{b}stays"] { set(key, to: "first", on: &node.shard) }
        node.perform(.connect(job: "job", host: "127.0.0.1", port: 7000))
        node.perform(.ask(["CLUSTER", "SYNCSLOTS", "BEGIN"]))
        #expect(node.turn().hasPrefix("*3\r\n$4\r\nAUTH\r\n$7\r\ndefault\r\n"))
        node.turn(replies: "+OK\r\n+OK\r\n+0 0\r\n")
        #expect(node.log == ["0 0"])

        node.perform(.copy(SlotSet(slots: [Int(slot(of: "a").rawValue)]), bytesPerSecond: 0))
        #expect(node.turn().contains("PROBE"))
        var sent = node.turn(replies: "+OK\r\n")
        for _ in 0..<20 { sent += node.turn() }
        #expect(sent.contains("{a}moved") && !sent.contains("{b}stays"))

        set("{a}moved", to: "second", on: &node.shard)
        let record = Array("*3\r\n$3\r\nSET\r\n$8\r\n{a}moved\r\n$6\r\nsecond\r\n".utf8)
        node.journal.append(record.span.raw, for: .migration)
        #expect(node.turn().contains("second"))

        node.turn(replies: "-OOM full\r\n")
        node.perform(.disconnect)
        let isInUse = node.state.isInUse
        #expect(node.log == ["0 0", "the target replied: OOM full", "end"] && !isInUse)
    }
}
