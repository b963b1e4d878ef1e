import Hooks
import Journal
import Keyspace
import ReplicationProtocol
import Testing
import Wire

@testable import Replication

struct ReplicaTests {
    let core = TestCore(["replicaof": "127.0.0.1 7000"])
    let set = resp(["SET", "k", "v"])

    @Test func replicaofRepliesOnceTheRoleHasChanged() {
        let core = TestCore()
        core.command("REPLICAOF", "127.0.0.1", "7000")
        core.turn()
        #expect(core.replies.isEmpty)
        #expect(core.conditions == .readOnlyReplica)
        #expect(core.state.maxMemory == 0)
        core.turn()
        #expect(core.replies == ["+OK\r\n"])
        #expect(core.takeSent() == resp(["PING"]))
    }

    @Test func aFullSyncLoadsBeforeItApplies() {
        core.syncFully()
        let order = ["registerLoad", "beginLoad", "endLoad", "openApplier", "linkEstablished"]
        #expect(core.requestNames.filter(order.contains) == order)
        #expect(core.info["master_link_status"] == "up")
        #expect(core.info["master_replid"] == TestCore.primaryID)
        #expect(core.state.holdsLoadedData == false)
    }

    @Test func aDamagedSnapshotLeavesNoHistory() {
        core.shakeHands()
        core.receive("+FULLRESYNC \(TestCore.primaryID) 100\r\n$3\r\nRDB")
        core.turn(2)
        #expect(core.state.inputs.conditions == [.loading, .fullSync])
        core.state.snapshotLoaded(
            LoadedSnapshot(auxiliaryFields: [:], keysLoaded: 0, keysExpired: 0, failure: "cut"))
        core.settle()
        core.turn()
        #expect(core.state.inputs.conditions == [])
        #expect(core.info["master_repl_offset"] == "0")
        #expect(core.info["master_link_last_error"] == "cannot load the primary's snapshot: cut")
    }

    @Test func onlyWhatIsAppliedIsAcknowledged() {
        core.syncFully()
        core.receive(set)
        core.turn(2)
        #expect(core.requestNames.last == "applyCommands")
        #expect(core.state.busyApplier == client(9))
        #expect(core.journal.offset == 100)
        #expect(core.state.currentPosition.isExact == false)
        core.pass(millis: 10)
        core.turn(applied: .good)
        #expect(core.takeSent() == resp(["REPLCONF", "ACK", "\(100 + set.utf8.count)"]))
    }

    @Test func framesAreAppliedInTheOrderOfTheirOffsets() {
        let core = TestCore(["replicaof": "127.0.0.1 7000"], coreCount: 2)
        core.syncFully(capabilities: "+FLOWS \(TestCore.primaryID) 2")
        let length = Int64(set.utf8.count)
        for offset in [100 + length, 100] {
            #expect(!core.requestNames.contains("applyPhase"))
            var header = ByteBuffer()
            Frame.appendHeader(for: offset..<offset + length, to: &header)
            core.link?.input.append(header.bytes)
            core.receive(set)
            core.turn()
        }
        #expect(core.requestNames.last == "applyPhase")
        #expect(core.journal.offset == 100)
        core.turn(applied: .good)
        #expect(core.journal.offset == 100 + 2 * length)
    }

    @Test func aFailedCommandAsksForAFullSync() {
        core.syncFully()
        core.receive(set)
        core.turn()
        core.turn(applied: ApplyOutcome(firstError: "WRONGTYPE", database: DatabaseIndex(number: 0)))
        #expect(core.requestNames.contains("closeApplier"))
        core.pass(millis: 30_000)
        core.shakeHands()
        #expect(core.takeSent().hasSuffix(resp(["PSYNC", "?", "-1"])))
    }

    @Test func aPromotionWaitsForWhatHasBeenReceived() {
        core.syncFully()
        core.receive(set)
        core.command("REPLICAOF", "NO", "ONE")
        core.turn(3)
        #expect(core.state.isReplica == true)
        core.turn(2, applied: .good)
        #expect(core.replies == ["+OK\r\n"])
        #expect(core.info["master_replid2"] == TestCore.primaryID)
        #expect(core.info["second_repl_offset"] == "\(101 + set.utf8.count)")
        #expect(core.state.hasStream == true)
    }

    @Test func aRestartedReplicaResumesFromItsSavedPosition() throws {
        let position = HistoryPosition(id: TestCore.primaryID, offset: 70, ancestors: [], isExact: true)
        let step = core.state.restoreHistory(SavedPosition(position, database: 0))
        core.run(try #require(step))
        core.shakeHands()
        #expect(core.takeSent().hasSuffix(resp(["PSYNC", TestCore.primaryID, "71"])))
    }

    @Test func aClusterReplicaConnectsOnlyToAConfirmedPrimary() {
        let core = TestCore(isCluster: true)
        #expect(core.command("REPLICAOF", "NO", "ONE") == "-ERR REPLICAOF not allowed in cluster mode.\r\n")
        core.state.setPrimary(NodeAddress(host: "127.0.0.1", port: 7000), &core.links)
        core.turn(2)
        #expect(core.requestNames.last == "confirmPrimary")
        #expect(core.link == nil)
        core.state.connect(toNode: TestCore.primaryID, &core.links)
        #expect(core.takeSent() == resp(["PING"]))
    }
}
