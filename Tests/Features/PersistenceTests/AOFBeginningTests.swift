import Durability
@testable import Service
@testable import Configuration
import Glibc
import Logging
import Reactor
import SimulatedIO
import Testing

@testable import Persistence

/// A node that is killed while its log begins, and the start after that.
@Suite struct AOFBeginningTests {
    private let disk = SimulatedDisk()
    private let names = LogNames(stem: "appendonly.aof")
    private let record = Array("*1\r\n$8\r\nFLUSHALL\r\n".utf8)

    private func folder() -> AOFFolder { AOFFolder(name: "appendonlydir", names: names, disk: disk) }

    /// What the next start decides.
    private func start(_ folder: AOFFolder) throws -> AOFStart? {
        var settings = Settings(SettingsStore())
        settings.log.isOn = true
        return AOFStart.prepare(settings, folder, disk, try quiet())
    }

    private func quiet() throws -> Logger {
        try LogSink(path: "/dev/null", format: .plain, level: .warning).logger()
    }

    private func beginsWithSnapshot(_ start: AOFStart?) -> Bool {
        if case .beginWithData("dump.rdb") = start { true } else { false }
    }

    @Test func nothingBeginsBeforeTheSnapshotIsLoaded() throws {
        try disk.write("dump.rdb", record)
        let folder = folder()
        #expect(beginsWithSnapshot(try start(folder)))
        #expect(throws: DiskError.notFound) { try disk.list(folder.path) }
    }

    @Test func filesThatDoNotCountYetAreNoLog() throws {
        try disk.write("dump.rdb", record)
        let folder = folder()
        try folder.takeFromDisk()
        try disk.write(folder.beginIncrement(hasChecksums: true, isProvisional: true).path, record)
        // Also where the base has its name already, and the manifest not.
        try disk.write(folder.path(of: names.base(1, isSnapshot: true)), record)
        #expect(beginsWithSnapshot(try start(self.folder())))
        #expect(try disk.list(folder.path) == [])
    }

    @Test func aBaseThatNoManifestNamesYetIsNoLog() throws {
        try disk.write("dump.rdb", record)
        let folder = folder()
        try disk.write(folder.path(of: names.temporaryManifest), record)
        try disk.link("dump.rdb", to: folder.path(of: names.base(1, isSnapshot: true)))
        #expect(beginsWithSnapshot(try start(folder)))
        #expect(try disk.size("dump.rdb") == record.count)
    }

    @Test func aLogWithoutItsManifestIsStillRefused() throws {
        let folder = folder()
        try disk.write(folder.path(of: names.increment(1)), record)
        #expect(try start(folder) == nil)
        #expect(try disk.list(folder.path).count == 1)
    }

    /// Killed between the last two steps: the manifest is whole, and has not got its name.
    @Test func aLogThatOnlyLacksItsNameGetsIt() throws {
        let folder = folder()
        try folder.takeFromDisk()
        let increment = try folder.beginIncrement(hasChecksums: true, isProvisional: true)
        let base = folder.nextBase(isSnapshot: false)
        try disk.write(folder.path(of: base.name), record)
        _ = try folder.replaceBase(base.name, base.sequence, before: increment.sequence)
        let manifest = folder.path(of: names.manifest)
        try disk.rename(manifest, to: folder.path(of: names.temporaryManifest))
        guard case .replay(let files, nil, _) = try start(self.folder()) else {
            Issue.record("it is not loaded")
            return
        }
        #expect(files.first?.path == folder.path(of: base.name))
        #expect(try disk.size(manifest) > 0)
    }

    /// A log that begins anew over an older one is no sign that the older one is none.
    @Test func anOlderLogIsNotTakenForOneThatWasBeginning() throws {
        let folder = folder()
        _ = try folder.beginIncrement(hasChecksums: true)
        try disk.write(folder.path(of: names.increment(1)), record)
        try folder.takeFromDisk()
        _ = try folder.beginIncrement(hasChecksums: true, isProvisional: true)
        try disk.remove(folder.path(of: names.manifest))
        #expect(try start(self.folder()) == nil)
        #expect(try disk.size(folder.path(of: names.increment(1))) == record.count)
        #expect(throws: DiskError(errno: ENOTEMPTY)) { try self.folder().takeFromDisk() }
    }

    @Test func aSingleFileThatWasBeingAdoptedIsNotForgotten() throws {
        let folder = folder()
        try disk.write("dump.rdb", record)
        try disk.write(folder.path(of: names.temporaryManifest), [])
        try disk.write(folder.path(of: names.stem), record)
        guard case .replay(let files, nil, _) = try start(folder) else {
            Issue.record("it is not loaded")
            return
        }
        #expect(files.map(\.path) == [folder.path(of: names.stem)])
    }

    /// A log that was to begin and could not leaves nothing that would keep the next start from going on.
    @Test func aLogThatDoesNotBeginLeavesNothing() throws {
        let folder = folder()
        let increment = try failToBegin(folder)
        folder.dropProvisional(try quiet())
        #expect(try disk.list(folder.path) == [])
        // A core that was held up may still write to those.
        #expect(try folder.beginIncrement(hasChecksums: true).path != increment.path)
    }

    /// Killed while those files go, one after the other.
    @Test(arguments: 0...2)
    func aLogThatDidNotBeginMayBeHalfGone(removed: Int) throws {
        try disk.write("dump.rdb", record)
        let folder = folder()
        _ = try failToBegin(folder)
        disk.faults.removals = removed
        folder.dropProvisional(try quiet())
        #expect(try disk.list(folder.path).count == 3 - removed)
        disk.faults.removals = nil
        #expect(beginsWithSnapshot(try start(self.folder())))
        #expect(try disk.list(folder.path) == [])
    }

    /// Everything is there, and the folder's last sync fails.
    private func failToBegin(_ folder: AOFFolder) throws -> AOFFolder.Increment {
        try folder.takeFromDisk()
        let increment = try folder.beginIncrement(hasChecksums: true, isProvisional: true)
        let base = folder.nextBase(isSnapshot: true)
        try disk.write(folder.path(of: base.name), record)
        disk.faults.failingFolderSyncs = 1
        #expect(throws: DiskError.self) {
            try folder.replaceBase(base.name, base.sequence, before: increment.sequence)
        }
        #expect(throws: DiskError.notFound) { try disk.size(folder.path(of: names.manifest)) }
        return increment
    }
}
