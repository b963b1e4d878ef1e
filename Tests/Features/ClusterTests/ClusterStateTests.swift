import ClusterProtocol
import Commands
import Hooks
import Keyspace
import Reactor
import Testing
import Wire

@testable import Cluster

@Suite struct ClusterStateTests {
    @Test func aChangeIsRoutedAtOnceAndAnsweredOnceItIsSaved() throws {
        let node = try HandDrivenCluster()
        #expect(node.refusesSync == true)
        node.holdsSaves = true
        let added = try node.send(.clusterAddSlotsRange, "ADDSLOTSRANGE", "0", "16383")
        #expect(node.answers[added] == nil && node.saves.count == 1)
        for core in node.cores {
            let owned = core.state.routes.table.owned
            #expect(owned == .all)
        }
        node.holdsSaves = false
        node.settle()
        #expect(node.answers[added] == "+OK\r\n" && node.refusesSync == false)
        let served = node.cores[1].state.servedWords
        #expect(served == SlotSet.all.words)
    }

    @Test func aFailedSaveIsReportedAndRepeated() throws {
        let node = try HandDrivenCluster()
        node.holdsSaves = true
        let added = try node.send(.clusterAddSlotsRange, "ADDSLOTSRANGE", "0", "1")
        node.saves = [{ .bus(.saved(version: 0, DiskError(errno: 28))) }]
        node.holdsSaves = false
        node.settle()
        #expect(node.answers[added]?.hasPrefix("-ERR the cluster configuration is in effect but") == true)
        let bus = try #require(node.cores[0].state.bus as ClusterBus?)
        #expect(bus.savedVersion == bus.machine.fileVersion && bus.nextSaveAttempt == nil)
    }

    @Test(arguments: ["a", "b", "c", "d"]) func commandsSeeTheKeysOfEveryCore(key: String) throws {
        let node = try HandDrivenCluster()
        set(key, to: "v", on: &node.owner(of: key).shard)
        let number = "\(slot(of: key).rawValue)"
        let counted = try node.send(.clusterCountKeysInSlot, "COUNTKEYSINSLOT", number)
        let listed = try node.send(.clusterGetKeysInSlot, "GETKEYSINSLOT", number, "10")
        let reset = try node.send(.clusterReset, "RESET")
        #expect(node.answers[counted] == ":1\r\n")
        #expect(node.answers[listed] == "*1\r\n$1\r\n\(key)\r\n")
        #expect(node.answers[reset]?.hasPrefix("-ERR") == true)
    }

    @Test func requestsForALostSlotWaitUntilEvenItsLockedKeysAreDeleted() throws {
        let node = try HandDrivenCluster()
        let (core, lost) = (node.owner(of: "a"), Int(slot(of: "a").rawValue))
        for key in ["{a}1", "{a}2"] { set(key, to: "v", on: &core.shard) }
        node.lockedKeys = [Array("{a}2".utf8)]
        node.cores[0].state.bus?.toPurge = SlotSet(slots: [lost])
        node.settle()
        var (left, waiting) = (core.shard.keyCount(inGroup: lost), core.state.routes.waiting)
        #expect(left == 1 && waiting.contains(lost))
        node.lockedKeys = []
        node.settle()
        (left, waiting) = (core.shard.keyCount(inGroup: lost), core.state.routes.waiting)
        #expect(left == 0 && waiting.isEmpty)
    }

    @Test func theAnnouncedAddressIsTheCoresOwnCopy() throws {
        let node = try HandDrivenCluster()
        node.cores[1].state.apply(
            ClusterSettings(HandDrivenCluster.settings(["cluster-announce-ip": "10.0.0.1"])))
        let addresses = node.cores.map { $0.state.address(forClientAt: nil) }
        #expect(addresses == ["127.0.0.1", "10.0.0.1"])
    }

    @Test func aLeaseExtendsOnlyItsOwnRoutes() {
        let first = PublishedRoutes(Routes(version: 1, leaseEnd: Instant(nanoseconds: 5)))
        let second = first.append(Routes(version: 2, leaseEnd: Instant(nanoseconds: 6)))
        second.setLeaseEnd(Instant(nanoseconds: 9))
        #expect(first.leaseEnd.nanoseconds == 5)
        #expect(first.latest === second && first.latest.leaseEnd.nanoseconds == 9)
    }

    @Test func badArgumentsAreRefusedOnTheClientsCore() {
        func failure(_ subcommand: SubcommandID, _ words: String...) -> String? {
            let command = request(["CLUSTER"] + words)
            do throws(ClusterQuery.Failure) {
                _ = try ClusterQuery(subcommand, command.arguments, isInTransaction: true)
                return nil
            } catch {
                return error.text
            }
        }
        #expect(failure(.clusterCountKeysInSlot, "COUNTKEYSINSLOT", "16384") == "ERR Invalid slot")
        #expect(
            failure(.clusterGetKeysInSlot, "GETKEYSINSLOT", "1", "-1") == "ERR Invalid slot or number of keys"
        )
        #expect(failure(.clusterMeet, "MEET", "name", "1") == "ERR Invalid node address specified: name:1")
        #expect(failure(.clusterReset, "RESET") == "ERR Command not allowed inside a transaction")
        #expect(failure(.clusterNodes, "NODES") == nil)
    }

    @Test func theViewOfCoresNamesEachWithItsSlots() {
        let view = ClusterView(
            address: "10.0.0.1", ids: ["one", "two"], ports: [7001, 7002], own: CoreID(1))
        #expect(
            view.nodesText == """
                one 10.0.0.1:7001@0 master - 0 0 1 connected 0-8191
                two 10.0.0.1:7002@0 myself,master - 0 0 2 connected 8192-16383

                """)
    }
}
