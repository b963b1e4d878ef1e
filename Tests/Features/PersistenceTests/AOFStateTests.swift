import Durability
import Hooks
import Journal
import Reactor
import ReplicationProtocol
import Testing

@testable import Persistence

@Suite struct AOFStateTests {
    private func started(_ policy: SyncPolicy) throws -> AOFBench {
        let bench = try AOFBench(policy)
        #expect(bench.start() == [])
        _ = bench.takeSeen()
        return bench
    }

    private func wait(on bench: AOFBench, replicas: Int64 = 0, millis: Int64 = 0) {
        let wanted = WaitAOF(local: 1, replicas: replicas, millis: millis)
        bench.aof.beginWait(wanted, for: AOFBench.client, offset: 0, at: bench.world.now)
    }

    @Test func keysExpireAndClientsAreServedOnlyOnceWritesGoToTheAOF() throws {
        let bench = try AOFBench(.always)
        let wasInUse = bench.aof.isInUse
        bench.start()
        #expect(!wasInUse)
        #expect(
            bench.takeSeen() == [
                "loading true", "setReplaying(true)", "setReplaying(true)", "startFeeding",
                "setReplaying(false)",
                "beginServing",
            ])
    }

    @Test func underAlwaysAWriteIsAcknowledgedAfterItsSyncAndSurvivesAPowerCut() throws {
        let bench = try started(.always)
        bench.disk.faults.syncMillis = 100
        let position = bench.append()
        bench.run(millis: 90)
        #expect(bench.acknowledged < position)
        bench.run(millis: 40)
        #expect(bench.acknowledged == position)
        var random = SimulatedRandom(seed: 1)
        bench.disk.crash(&random)
        #expect(try AOFBench(.always, on: bench.disk).start() == [AOFBench.record])
    }

    @Test func underAlwaysAFailedSyncStopsTheNodeWithoutAcknowledging() throws {
        let bench = try started(.always)
        bench.disk.faults.failingSyncs = 1
        let position = bench.append()
        bench.run()
        let health = bench.shared.status.health.load(ordering: .acquiring)
        #expect(bench.takeSeen().contains("stopWithFailure"))
        #expect(bench.acknowledged < position && health == .gaveUp)
    }

    @Test func aFullDiskRefusesWritesUntilItTakesTheBatch() throws {
        let bench = try started(.everySecond)
        bench.disk.faults.bytesFree = 0
        let position = bench.append()
        bench.run()
        #expect(bench.takeSeen() == ["cannotLog true"] && bench.acknowledged < position)
        bench.disk.faults.bytesFree = nil
        bench.run(millis: 3000)
        #expect(bench.takeSeen() == ["cannotLog false"] && bench.acknowledged == position)
    }

    @Test func waitAOFRepliesAfterASyncOfItsOwn() throws {
        let bench = try started(.never)
        bench.disk.faults.syncMillis = 100
        _ = bench.append()
        wait(on: bench)
        bench.run(millis: 90)
        #expect(bench.takeSeen() == [])
        bench.run(millis: 40)
        #expect(bench.takeSeen() == ["*2\r\n:1\r\n:0\r\n"])
    }

    @Test func waitAOFGetsTheCurrentCountsAtItsTimeout() throws {
        let bench = try started(.never)
        wait(on: bench, replicas: 1, millis: 50)
        for expected in [[], ["*2\r\n:1\r\n:0\r\n"]] {
            bench.run(millis: 30)
            bench.aof.endWaits(
                AcknowledgedOffsets(), isReplica: false, isStopping: false, at: bench.world.now)
            bench.run(millis: 1)
            #expect(bench.takeSeen() == expected)
        }
    }

    @Test func aClientThatHasGoneIsForgotten() throws {
        let bench = try started(.never)
        wait(on: bench, replicas: 1)
        bench.aof.clientClosed(AOFBench.client.client)
        bench.run()
        let waitCount = bench.aof.waits.count
        #expect(bench.takeSeen() == [] && waitCount == 0)
    }

    @Test func switchingOffWritesWhatIsInTheJournal() throws {
        let bench = try started(.everySecond)
        let position = bench.append()
        bench.aof.apply(AOFSettings(), latencyCyclesMin: .max)
        bench.run()
        let isInUse = bench.aof.isInUse
        #expect(bench.takeSeen() == ["stopFeeding"] && bench.acknowledged == position && !isInUse)
        #expect(try AOFBench(.always, on: bench.disk).start() == [AOFBench.record])
    }

    @Test func aStopPutsEverythingOnTheDisk() throws {
        let bench = try started(.never)
        _ = bench.append()
        #expect(bench.finish())
        var random = SimulatedRandom(seed: 1)
        bench.disk.crash(&random)
        #expect(try AOFBench(.always, on: bench.disk).start() == [AOFBench.record])
    }

    @Test func aRewriteReplacesWhatCameBeforeItsSnapshotPoint() throws {
        let bench = try started(.always)
        for _ in 0..<2 { bench.aof.askForRewrite(AOFBench.client) }
        bench.run()
        #expect(
            bench.takeSeen() == [
                "beginJob", "openBase", "-ERR Background append only file rewriting already in progress\r\n",
                "+Background append only file rewriting started\r\n",
            ])
        let (rewrite, job) = (try #require(bench.rewrite), try #require(bench.job))
        _ = bench.append()
        bench.readJournal()
        bench.aof.snapshotPointReached(of: rewrite, job, at: bench.world.now)
        let position = bench.append()
        bench.run(millis: 50)
        #expect(bench.acknowledged == position)
        bench.aof.commitBase(of: rewrite)
        bench.run()
        #expect(bench.takeSeen() == ["remove appendonly.aof.1.incr.aof"])
        bench.job = nil
        bench.aof.jobEnded(of: rewrite, job, in: bench.node)
        let info = bench.shared.persistenceLines(
            [bench.aof.report(isLoading: false)], measuresFiles: false, nowSeconds: 0)
        #expect(info["aof_rewrites"] == "1" && info["aof_rewrite_in_progress"] == "0")
        #expect(bench.shared.folder.manifest.files.count == 2)
    }

    @Test func aRewriteWithoutItsIncrementEndsItsJob() throws {
        let bench = try started(.always)
        bench.disk.faults.failingFolderSyncs = 1
        bench.aof.askForRewrite(AOFBench.client)
        bench.run()
        let seen = bench.takeSeen()
        #expect(
            seen.dropLast() == ["beginJob", "endJob"] && seen.last?.hasPrefix("-ERR Can't execute") == true)
        #expect(bench.job?.failure != nil)
    }
}
