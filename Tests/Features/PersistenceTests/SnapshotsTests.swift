@testable import Configuration
import Durability
import Hooks
import Journal
import Keyspace
import Reactor
import Testing
import Wire

@testable import Persistence

/// `Snapshots` without a node: what it asks for, and in which order.
@Suite struct SnapshotsTests {
    private let dump = "\(workingFolder())/dump.rdb"

    /// The keys that a fresh node has after loading these bytes.
    private func keyCount(in bytes: [UInt8]) throws -> Int {
        let bench = try SnapshotBench(cores: 3)
        try bench.beginLoad(bytes)
        bench.settle()
        #expect(bench.requests == ["adoptLibraries", "startLoaded"])
        #expect(bench.loaded?.keysLoaded == bench.keyCount)
        return bench.keyCount
    }

    @Test func anIdleCoreIsNotInUse() throws {
        let bench = try SnapshotBench()
        let snapshots = bench.cores[0].snapshots
        #expect(!snapshots.isInUse && snapshots.deadline(at: bench.world.now) == nil)
    }

    @Test(arguments: [1, 2, 4]) func saveWritesTheKeysOfAllCores(cores: Int) throws {
        let bench = try SnapshotBench(cores: cores)
        try bench.fill(keys: 0..<200)
        bench.submit(.save)
        bench.settle()
        #expect(bench.replies == ["+OK"] && bench.saves == 1)
        #expect(bench.requests == ["fixSnapshotPoint", "startWaitingRewrite"])
        #expect(try keyCount(in: bench.disk.read(dump, from: 0, count: .max)) == 200)
    }

    @Test func saveQueuesBehindBgsaveAndASecondBgsaveIsRefused() throws {
        let bench = try SnapshotBench()
        bench.submit(.backgroundSave(schedules: false))
        bench.submit(.backgroundSave(schedules: false))
        bench.submit(.save)
        bench.settle()
        #expect(
            bench.replies == [
                "-ERR Background save already in progress", "+Background saving started", "+OK",
            ])
        #expect(bench.saves == 2)
    }

    @Test func partlyLoadedDataIsNotSaved() throws {
        let bench = try SnapshotBench()
        try bench.beginLoad(SnapshotBench.file(keys: 0..<10))
        #expect(bench.cores.allSatisfy { $0.conditions == .loading })
        bench.submit(.backgroundSave(schedules: false))
        bench.settle()
        #expect(bench.replies.first?.hasPrefix("-LOADING") == true && bench.saves == 0)
    }

    @Test func aDamagedFileStopsTheNode() throws {
        let bench = try SnapshotBench()
        try bench.beginLoad(SnapshotBench.file(keys: 0..<10).dropLast(12))
        bench.settle()
        #expect(bench.requests == ["adoptLibraries", "stopWithFailure"])
    }

    @Test func aFailedSavePointRefusesWritesUntilASaveSucceeds() throws {
        let bench = try SnapshotBench(savePoints: [.init(seconds: 0, changes: 5)])
        let first = bench.cores[0]
        bench.disk.faults.bytesFree = 10
        first.snapshots.saveIfDue(.init(changes: 4), at: bench.moment)
        #expect(!first.snapshots.isSaving)
        first.snapshots.saveIfDue(.init(changes: 5), at: bench.moment)
        bench.performActions(of: first)
        bench.settle()
        #expect(bench.cores.allSatisfy { $0.conditions == .cannotPersist })
        #expect(try bench.disk.list(workingFolder()).isEmpty)
        first.snapshots.saveIfDue(.init(changes: 5), at: bench.moment)
        #expect(!first.snapshots.isSaving, "the next attempt waits five seconds")
        bench.disk.faults.bytesFree = nil
        bench.submit(.save)
        bench.settle()
        #expect(bench.cores.allSatisfy { $0.conditions.isEmpty })
    }

    @Test func shutdownHoldsWritesSavesAndStops() throws {
        let bench = try SnapshotBench()
        bench.submit(.stop(isForced: false))
        bench.settle()
        #expect(
            bench.requests == [
                "refuseClients", "holdWrites", "fixSnapshotPoint", "countChanges", "stopNode",
                "closeWithoutReply",
            ])
        #expect(bench.replies.isEmpty && bench.saves == 1)
    }

    @Test func shutdownSavesAgainAfterAWriteThatMissedTheSnapshotPoint() throws {
        let bench = try SnapshotBench()
        try bench.fill(keys: 0..<20)
        bench.afterPoint = { [unowned bench] in bench.cores[1].shard.flush(in: DatabaseIndex(number: 0)) }
        bench.submit(.stop(isForced: false))
        bench.settle()
        #expect(bench.saves == 2 && bench.requests.count { $0 == "stopNode" } == 1)
        #expect(try keyCount(in: bench.disk.read(dump, from: 0, count: .max)) == bench.keyCount)
    }

    @Test(arguments: [false, true]) func onlyAForcedShutdownStopsAfterAFailedSave(isForced: Bool) throws {
        let bench = try SnapshotBench()
        bench.disk.faults.bytesFree = 10
        bench.submit(.stop(isForced: isForced))
        bench.settle()
        #expect(
            bench.requests.suffix(2)
                == (isForced ? ["stopNode", "closeWithoutReply"] : ["admitClients", "holdWrites"]))
        #expect(bench.replies == (isForced ? [] : ["-ERR Errors trying to SHUTDOWN. Check logs."]))
    }

    @Test func aSignalBeforeTheNodeHasServedSavesNothing() throws {
        let bench = try SnapshotBench()
        let first = bench.cores[0]
        bench.status.savesBeforeStop.store(true, ordering: .relaxed)
        bench.status.isAskedToStop.store(true, ordering: .relaxed)
        for isWritingInitialAOF in [true, false] {
            #expect(first.snapshots.hasStopSignal)
            first.snapshots.takeUpStopSignal(
                .init(busyScriptError: nil, isWritingInitialAOF: isWritingInitialAOF, hasServed: false),
                .init(),
                at: bench.moment)
            bench.performActions(of: first)
            #expect(bench.requests == (isWritingInitialAOF ? [] : ["stopNode"]))
        }
        #expect(!first.snapshots.hasStopSignal && !first.snapshots.isSaving)
    }

    @Test func aSaveDuringAReloadWaitsForItsEnd() throws {
        let bench = try SnapshotBench()
        try bench.fill(keys: 0..<50)
        try bench.disk.write("dump.rdb", SnapshotBench.file(keys: 100..<130))
        bench.submit(.reload(saves: false))
        bench.submit(.save)
        bench.settle()
        #expect(
            bench.requests.prefix(4) == ["beginReload", "adoptLibraries", "endReload", "fixSnapshotPoint"])
        #expect(bench.replies == ["+OK", "+OK"] && bench.keyCount == 30)
        #expect(try keyCount(in: bench.disk.read(dump, from: 0, count: .max)) == 30)
    }

    @Test func aDisklessSyncStreamsAValidSnapshot() throws {
        let bench = try SnapshotBench()
        try bench.fill(keys: 0..<100)
        let (pipe, first) = (SnapshotPipe(), bench.cores[0])
        let reader = pipe.openReader()
        let framing = Array("$EOF:\(String(repeating: "0", count: 40))\r\n".utf8)
        pipe.write(framing)
        first.snapshots.beginSync(
            SyncTarget(pipe: pipe, isDiskless: true, dialect: .redis, needsStream: true), .init(),
            at: bench.moment)
        bench.performActions(of: first)
        bench.settle()
        #expect(
            bench.requests.prefix(4) == [
                "fixSnapshotPoint", "journalForReplicas", "journalForReplicas", "syncEnded",
            ])
        guard case .streamed(let end) = bench.syncOutcome else {
            Issue.record("the sync ended with \(String(describing: bench.syncOutcome))")
            return
        }
        var streamed = ByteBuffer()
        _ = pipe.read(reader, into: &streamed, bytesMax: 1 << 20)
        let bytes = streamed.bytes.copied()
        #expect(try keyCount(in: bytes.dropFirst(framing.count) + end) == 100)
        #expect(bench.saves == 0)
    }

    @Test func aBaseIsRenamedBeforeTheManifestAndAScheduledBgsaveFollows() throws {
        let bench = try SnapshotBench(cores: 1)
        let first = bench.cores[0]
        try bench.disk.makeFolder(first.snapshots.aofFolder.path)
        let rewrite = AOFRewrite(base: "aof.1.base.rdb", sequence: 1, writesRecords: false, begins: true)
        let job = first.snapshots.beginBase(of: rewrite, .init(), at: bench.moment)
        first.snapshots.createFile(of: job)
        bench.submit(.backgroundSave(schedules: true))
        bench.settle()
        #expect(
            bench.requests.prefix(4) == [
                "fixSnapshotPoint", "journalForAOF", "replaceManifest", "rewriteEnded",
            ])
        #expect(try bench.disk.list(first.snapshots.aofFolder.path).map(\.name) == [rewrite.base])
        #expect(bench.replies == ["+Background saving scheduled"] && bench.saves == 1)
    }
}
