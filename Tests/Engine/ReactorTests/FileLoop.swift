import Glibc
import Testing

@testable import Reactor

/// Files through a ring, driven by hand; generic over the ring, so that both are held to one contract.
final class FileLoop<Driver: RingDriver & ~Copyable> {
    var driver: Driver
    var events = EventBatch(capacity: 16)

    init(_ driver: consuming Driver) { self.driver = driver }

    /// Turns until an event of this kind comes for the file; nil if none does.
    ///
    /// What else the last turn brought is gone: one thing is under way at a time.
    func wait(_ kind: Event.Kind, _ file: FileID) -> Event? {
        for _ in 0..<2000 {
            driver.turn(until: driver.now().advanced(byMillis: 10), into: &events)
            for index in 0..<events.count where events[index].kind == kind && events[index].file == file {
                return events[index]
            }
        }
        return nil
    }

    func open(_ path: String, _ mode: FileMode, isDirect: Bool = false) throws -> FileID {
        let file = driver.openFile(path, mode, isDirect: isDirect)
        let event = try #require(wait(.fileOpened, file))
        try #require(event.failure == 0)
        return file
    }

    /// Writes a pattern in pieces that cross each other's ends, syncs, reads it back, closes, opens again.
    func writeAndRead(in folder: String) throws {
        let bytes = unsafe borrowedBytes(300_000)
        let copy = UnsafeMutableRawBufferPointer.allocate(byteCount: 400_000, alignment: 1)
        defer {
            unsafe bytes.deallocate()
            unsafe copy.deallocate()
        }
        let file = try open(folder + "/data", .create)
        unsafe driver.write(
            file, UnsafeRawBufferPointer(rebasing: bytes[0..<200_000]), at: 0, tag: 7, durable: false)
        let written = try #require(wait(.fileWritten, file))
        #expect(written.count == 200_000 && written.tag == 7)
        var done = 200_000
        while done < bytes.count {
            let count = unsafe driver.writeNow(
                file, UnsafeRawBufferPointer(rebasing: bytes[done...]), at: Int64(done))
            try #require(count > 0)
            done += count
        }
        try fill(file, from: 300_000, upTo: 300_020)
        let filled = try driver.disk.read(folder + "/data", from: 300_000, count: 100)
        let expected = [7, 7, 6].flatMap { unsafe Array(bytes[..<$0]) }
        #expect(filled == expected)
        driver.cut(file, to: 300_000)
        #expect(wait(.fileCut, file)?.failure == 0)
        driver.sync(file, dataOnly: true, tag: 9)
        let synced = try #require(wait(.fileSynced, file))
        #expect(synced.failure == 0 && synced.tag == 9)
        driver.closeFile(file)
        #expect(wait(.fileClosed, file)?.failure == 0)

        let again = try open(folder + "/data", .read)
        #expect(again != file)
        unsafe driver.read(again, into: copy, at: 100, tag: 3)
        let read = try #require(wait(.fileRead, again))
        #expect(read.count == 299_900)
        #expect(unsafe copy[0..<299_900].elementsEqual(bytes[100...]))
        driver.closeFile(again)
        #expect(wait(.fileClosed, again) != nil)
    }

    /// Writes the same seven bytes again and again.
    private func fill(_ file: FileID, from start: Int64, upTo end: Int64) throws {
        let bytes = unsafe borrowedBytes(7)
        defer { unsafe bytes.deallocate() }
        var count = 0
        // A simulated file may take less at a time.
        while count < Int(end - start) {
            count = unsafe driver.writeNow(
                file, repeating: UnsafeRawBufferPointer(bytes), at: start, upTo: end)
            try #require(count > 0)
        }
    }

    /// What cannot be opened says why, and its slot is free again.
    func openFailures(in folder: String) throws {
        let missing = driver.openFile(folder + "/missing", .read)
        #expect(wait(.fileOpened, missing)?.failure == ENOENT)
        let first = try open(folder + "/once", .create)
        let second = driver.openFile(folder + "/once", .create)
        #expect(wait(.fileOpened, second)?.failure == EEXIST)
        driver.closeFile(first)
        #expect(wait(.fileClosed, first) != nil)
    }

    /// A close asked for while a write is under way lets it end.
    func closeDuringWrite(in folder: String) throws {
        let bytes = unsafe borrowedBytes(100_000)
        defer { unsafe bytes.deallocate() }
        let file = try open(folder + "/closing", .replace)
        unsafe driver.write(file, UnsafeRawBufferPointer(bytes), at: 0, tag: 1, durable: true)
        driver.closeFile(file)
        #expect(wait(.fileClosed, file)?.failure == 0)
        #expect(try driver.disk.size(folder + "/closing") == 100_000)
    }

    /// Names change and go through the ring; what cannot be done says why, and no slot stays taken.
    func namesThroughTheRing(in folder: String) throws {
        let disk = driver.disk
        try disk.write(folder + "/data", Array("old".utf8))
        try disk.write(folder + "/once", Array("new".utf8))
        let renamed = driver.renameFile(folder + "/once", to: folder + "/data")
        #expect(wait(.fileRenamed, renamed)?.failure == 0)
        #expect(try disk.read(folder + "/data", from: 0, count: 10) == Array("new".utf8))
        let missing = driver.renameFile(folder + "/once", to: folder + "/data")
        #expect(wait(.fileRenamed, missing)?.failure == ENOENT)
        let removed = driver.removeFile(folder + "/data")
        #expect(wait(.fileRemoved, removed)?.failure == 0)
        let gone = driver.removeFile(folder + "/data")
        #expect(wait(.fileRemoved, gone)?.failure == ENOENT)
        #expect(removed.slot == gone.slot && removed != gone)
    }

    /// Bytes that pass through the page cache arrive all the same, on any file system.
    func passingWrites(in folder: String) throws {
        let bytes = unsafe borrowedBytes(100_000)
        defer { unsafe bytes.deallocate() }
        let file = try open(folder + "/data", .replace)
        for index in 0..<4 {
            let part = unsafe UnsafeRawBufferPointer(
                rebasing: bytes[(index * 25_000)..<((index + 1) * 25_000)])
            unsafe driver.write(file, part, at: Int64(index * 25_000), tag: 5, .passing)
            #expect(wait(.fileWritten, file)?.count == 25_000)
        }
        #expect(unsafe try driver.disk.read(folder + "/data", from: 0, count: 200_000).elementsEqual(bytes))
        driver.closeFile(file)
        #expect(wait(.fileClosed, file) != nil)
    }

    /// Writes past the page cache, with room made before; and what is not aligned goes through it from then on.
    func directWrites(in folder: String) throws {
        let memory = UnsafeMutableRawBufferPointer.allocate(
            byteCount: 1 << 16, alignment: DirectWrite.alignment)
        defer { unsafe memory.deallocate() }
        for index in 0..<memory.count { unsafe memory[index] = UInt8(truncatingIfNeeded: index / 7) }
        let file = try open(folder + "/data", .replace, isDirect: true)
        driver.allocate(file, upTo: 1 << 17)
        #expect(wait(.fileAllocated, file)?.failure == 0)
        #expect(try driver.disk.size(folder + "/data") == 1 << 17)
        for offset in [32 << 10, 0] {
            let part = unsafe UnsafeRawBufferPointer(rebasing: memory[offset..<(offset + 32 << 10)])
            unsafe driver.write(file, part, at: Int64(offset), tag: 5, .passing)
            #expect(wait(.fileWritten, file)?.count == 32 << 10)
        }
        let end = unsafe UnsafeRawBufferPointer(rebasing: memory[9..<20])
        unsafe driver.write(file, end, at: 1 << 16, tag: 6, .passing)
        #expect(wait(.fileWritten, file)?.count == 11)
        driver.cut(file, to: 1 << 16 + 11)
        #expect(wait(.fileCut, file)?.failure == 0)
        let read = try driver.disk.read(folder + "/data", from: 0, count: 1 << 20)
        #expect(unsafe read.elementsEqual(Array(memory) + Array(end)))
        driver.closeFile(file)
        #expect(wait(.fileClosed, file) != nil)
    }

    /// Hints change nothing that a reader sees, and what is not written yet is no matter.
    func hints(in folder: String) throws {
        let bytes = unsafe borrowedBytes(100_000)
        defer { unsafe bytes.deallocate() }
        let file = try open(folder + "/data", .replace)
        unsafe driver.write(file, UnsafeRawBufferPointer(bytes), at: 0, tag: 1, durable: false)
        #expect(wait(.fileWritten, file)?.count == 100_000)
        driver.beginWriteback(file, from: 4096, count: 1 << 20)
        driver.sync(file, dataOnly: true, tag: 2)
        #expect(wait(.fileSynced, file)?.failure == 0)
        driver.uncache(file, from: 0, count: 1 << 20)
        driver.closeFile(file)
        #expect(wait(.fileClosed, file)?.failure == 0, "the hints have ended")
        #expect(unsafe try driver.disk.read(folder + "/data", from: 0, count: 200_000).elementsEqual(bytes))
    }

    /// The steps that block.
    func diskSteps(in folder: String) throws {
        let disk = driver.disk
        try disk.makeFolder(folder + "/sub")
        try disk.makeFolder(folder + "/sub")
        try disk.write(folder + "/sub/a", Array("one two".utf8))
        try disk.rename(folder + "/sub/a", to: folder + "/sub/b")
        try disk.syncFolder(folder + "/sub")
        #expect(try disk.list(folder + "/sub") == [DiskEntry(name: "b", size: 7, isFolder: false)])
        #expect(try disk.read(folder + "/sub/b", from: 4, count: 100) == Array("two".utf8))
        for durable in [false, true] {
            try disk.commit(folder + "/sub/b", Array("2".utf8), at: 8, durable: durable)
            #expect(try disk.read(folder + "/sub/b", from: 0, count: 100) == Array("one two\u{0}2".utf8))
        }
        try disk.truncate(folder + "/sub/b", to: 3)
        #expect(try disk.size(folder + "/sub/b") == 3)
        try disk.remove(folder + "/sub/b")
        #expect(throws: DiskError(errno: ENOENT)) { try disk.size(folder + "/sub/b") }
        #expect(throws: DiskError(errno: ENOENT)) { try disk.remove(folder + "/sub/b") }
    }
}
