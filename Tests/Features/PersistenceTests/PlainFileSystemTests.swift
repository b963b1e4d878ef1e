import Durability
import Testing

@testable import Configuration
@testable import Persistence
@testable import Reactor
@testable import SimulatedIO

/// Snapshots and the AOF's folder on file systems that offer little more than `write`, `fsync` and `rename`.
@Suite struct PlainFileSystemTests {
    private let dump = "\(workingFolder())/dump.rdb"

    private func keyCount(in path: String, of bench: SnapshotBench) throws -> Int {
        let reader = try SnapshotBench(cores: 1)
        try reader.beginLoad(bench.disk.read(path, from: 0, count: .max))
        reader.settle()
        #expect(reader.requests == ["adoptLibraries", "startLoaded"])
        return reader.keyCount
    }

    private func saveTwice(without features: Set<FileFeature>, _ bench: SnapshotBench, isLate: Bool) throws {
        try bench.fill(keys: 0..<100)
        if !isLate { bench.disk.missingFeatures = features }
        bench.afterPoint = { [unowned bench] in bench.disk.missingFeatures = features }
        for _ in 0..<2 {
            bench.submit(.save)
            bench.settle()
            #expect(try keyCount(in: dump, of: bench) == 100, "without \(features)")
        }
        #expect(bench.replies == ["+OK", "+OK"])
        #expect(try bench.disk.list(workingFolder()).map(\.name) == ["dump.rdb"])
    }

    @Test(arguments: FileFeature.allCases, [false, true])
    func snapshotsDoWithout(feature: FileFeature, isLate: Bool) throws {
        try saveTwice(without: [feature], SnapshotBench(cores: 4), isLate: isLate)
    }

    /// Each set lacks something that preallocation needs, since simulating that is slow.
    @Test(arguments: 1...12 as ClosedRange<UInt64>) func largeSnapshotsDoWithoutSeveral(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let needed: [FileFeature] = [.preallocation, .truncation, .freeSpace, .randomWrites]
        let features = Set(FileFeature.allCases.filter { _ in random.once(in: 3) } + [needed[Int(seed % 4)]])
        try saveTwice(
            without: features, SnapshotBench(cores: 1 + random.below(8), isDirect: true, seed: seed),
            isLate: false)
    }

    @Test func aSnapshotStaysIfItsRenameHasRemovedTheOldOne() throws {
        let bench = try SnapshotBench()
        try saveTwice(without: [.replacingOpenFiles], bench, isLate: false)
        _ = try bench.disk.open(dump, .read).get()
        bench.submit(.save)
        bench.settle()
        #expect(bench.replies.last == "-ERR")
        #expect(try keyCount(in: dump + ".new", of: bench) == 100)
    }

    @Test func aManifestIsPutBackIfItsRenameHasRemovedTheOldOne() throws {
        let disk = SimulatedDisk()
        disk.missingFeatures = Set(FileFeature.allCases)
        let folder = AOFFolder(name: "aof", names: LogNames(stem: "aof"), disk: disk)
        _ = try folder.beginIncrement(hasChecksums: true)
        let manifest = folder.path(of: folder.names.manifest)
        let before = try disk.read(manifest, from: 0, count: .max)
        _ = try disk.open(manifest, .read).get()
        #expect(throws: DiskError.self) { _ = try folder.beginIncrement(hasChecksums: true) }
        #expect(try disk.read(manifest, from: 0, count: .max) == before)
    }
}
