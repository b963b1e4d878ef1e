import Hooks
import Journal
import Testing
import Wire

@testable import Replication

struct PrimaryTests {
    let core = TestCore()
    let replica = client(5)

    @Test func aPlainNodeIsNotInUse() {
        #expect(core.command("WAIT", "0", "0") == ":0\r\n")
        #expect(core.state.isInUse == false)
        #expect(core.conditions.isEmpty)
        #expect(core.info["role"] == "master")
    }

    @Test func aFullSyncSendsTheSnapshotAndThenTheStream() throws {
        let sent = core.attach(replica)
        let id = try #require(core.info["master_replid"])
        #expect(sent.hasPrefix("+FULLRESYNC \(id) 1\r\n$EOF:"))
        #expect(core.requestNames.filter { $0 == "saveSnapshot" }.count == 1)
        core.write("SET", "k", "v")
        #expect(core.flush(to: replica) == resp(["SET", "k", "v"]))
        #expect(core.info["slave0"]?.contains("state=catch_up") == true)
        core.command("REPLCONF", "ACK", "\(core.journal.offset)", from: replica)
        #expect(core.info["slave0"]?.contains("state=online") == true)
    }

    @Test func aBusyCoreCollectsWritesUnlessAClientWaits() {
        core.attach(replica)
        func sent(_ key: String) -> String {
            core.write("DEL", key)
            return core.flush(to: replica, isBatching: true)
        }
        #expect(sent("a") == resp(["DEL", "a"]))
        #expect(sent("b") == "")
        core.pass(millis: 2)
        #expect(sent("c") == resp(["DEL", "b"]) + resp(["DEL", "c"]))
        core.write("DEL", "d")
        core.command("WAIT", "1", "0")
        #expect(core.flush(to: replica, isBatching: true).hasPrefix(resp(["DEL", "d"])))
    }

    @Test func aWaitOnAnotherCoreEndsTheBatch() {
        core.attach(replica)
        core.write("DEL", "a")
        _ = core.flush(to: replica, isBatching: true)
        core.write("DEL", "b")
        #expect(core.flush(to: replica, isBatching: true) == "")
        // That leaves this core as a request of another does: only the journal and the shared offset tell of it.
        core.state.wantsAcks = true
        core.state.requestAcksIfWanted()
        #expect(
            core.state.deadline(at: core.state.inputs.moment.instant, isLoading: false, canSendFrames: false)
                == .past)
        #expect(
            core.flush(to: replica, isBatching: true) == resp(["DEL", "b"])
                + resp(["REPLCONF", "GETACK", "*"]))
    }

    @Test func aReplicaWithinTheBacklogResumes() throws {
        core.attach(replica)
        core.state.closeFeed(on: replica)
        core.write("SET", "k", "v")
        let id = try #require(core.info["master_replid"])
        core.command("PSYNC", id, "2", from: client(6))
        #expect(core.flush(to: client(6)) == "+CONTINUE\r\n" + resp(["SET", "k", "v"]))
    }

    @Test func aSnapshotWaitsForTheOneUnderWay() {
        core.state.inputs.isPersistenceIdle = false
        core.command("PSYNC", "?", "-1", from: replica)
        core.turn()
        #expect(core.state.awaitsSnapshots == true)
        #expect(!core.requestNames.contains("saveSnapshot"))
        core.state.inputs.isPersistenceIdle = true
        core.turn()
        #expect(core.requestNames.contains("saveSnapshot"))
        core.state.snapshotEnded(.failed("the disk is full"))
        core.settle()
        #expect(core.closed == [replica])
        #expect(core.state.coordinator.isBusy == false)
    }

    @Test func aSilentReplicaIsDropped() {
        core.attach(replica)
        core.pass(millis: 61_000)
        core.turn()
        #expect(core.closed == [replica])
        #expect(core.info["connected_slaves"] == "0")
    }

    @Test func waitEndsWithTheAcknowledgement() {
        core.attach(replica)
        core.write("SET", "k", "v")
        let offset = core.journal.offset
        #expect(core.command("WAIT", "1", "0") == "")
        #expect(core.flush(to: replica).hasSuffix(resp(["REPLCONF", "GETACK", "*"])))
        core.turn()
        #expect(core.replies.isEmpty)
        core.command("REPLCONF", "ACK", "\(offset)", from: replica)
        core.turn()
        #expect(core.replies == [":1\r\n"])
    }

    @Test func waitEndsWithItsTimeOrItsClient() {
        core.command("WAIT", "1", "50", from: client(1))
        core.command("WAIT", "1", "0", from: client(2))
        core.state.clientClosed(client(2))
        core.pass(millis: 51)
        core.turn()
        #expect(core.replies == [":0\r\n"])
        #expect(core.state.hasWaits == false)
    }

    @Test(arguments: [true, false]) func heldRepliesLeaveOrBecomeErrors(isAcknowledged: Bool) {
        let core = TestCore(["sync-replicas": "1"])
        core.attach(replica)
        #expect(core.conditions == .synchronous)
        var replies = ReplyWriter(version: .v2)
        core.state.holdWrites(of: client(1), replyStart: 0)
        core.write("SET", "k", "v")
        replies.ok()
        core.state.settleHeldWrites(
            of: client(1), HeldClient(), by: core.state.shared.offsets, replies: &replies)
        let blocks = core.state.blocksBehindHeldWrites(client(1), isBrief: true, isWrite: true)
        #expect(blocks)
        if isAcknowledged { core.command("REPLCONF", "ACK", "\(core.journal.offset)", from: replica) }
        core.pass(millis: 50_000)
        core.state.settleHeldWrites(
            of: client(1), HeldClient(), by: core.state.shared.offsets, replies: &replies)
        core.settle()
        let text = replies.buffer.bytes.text
        #expect(text.hasPrefix(isAcknowledged ? "+OK" : "-REPLTIMEOUT"))
        #expect(core.requestNames.last == "releaseReplies")
    }

    @Test func failoverWaitsUntilTheReplicaHasEveryWrite() {
        core.attach(replica)
        core.write("SET", "k", "v")
        core.command("FAILOVER")
        core.turn(2)
        #expect(core.replies == ["+OK\r\n"])
        #expect(core.info["master_failover_state"] == "waiting-for-sync")
        core.command("REPLCONF", "ACK", "\(core.journal.offset)", from: replica)
        core.turn(2)
        #expect(core.info["master_failover_state"] == "failover-in-progress")
        #expect(core.info["master_port"] == "7001")
        core.command("FAILOVER", "ABORT")
        core.turn(3)
        #expect(core.info["role"] == "master")
        #expect(core.state.isPausedForFailover == false)
    }

    @Test(arguments: [
        (["REPLICAOF", "localhost", "port"], "-ERR Invalid master port\r\n"),
        (["WAIT", "1", "-1"], "-ERR timeout is negative\r\n"),
        (["REPLCONF", "color", "red"], "-ERR Unrecognized REPLCONF option: color\r\n"),
    ])
    func badArgumentsAreRefused(words: [String], error: String) {
        #expect(core.command(words[0], words[1], words[2]) == error)
    }
}
