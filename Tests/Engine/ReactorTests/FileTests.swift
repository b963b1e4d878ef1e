import Glibc
import Testing

@testable import Reactor
@testable import SimulatedIO

@Suite(EachBackend()) struct FileTests {
    /// A folder of its own for each test.
    private func withFolder(_ body: (String) throws -> Void) throws {
        var template = Array("/tmp/coronet-files-XXXXXX".utf8CString)
        let path = unsafe try #require(unsafe mkdtemp(&template))
        let folder = unsafe String(cString: path)
        defer {
            for name in ["data", "once", "closing", "full", "sub/a", "sub/b"] {
                _ = unsafe unlink("\(folder)/\(name)")
            }
            _ = unsafe rmdir(folder + "/sub")
            _ = unsafe rmdir(folder)
        }
        try body(folder)
    }

    @Test(arguments: [1 << 30, 10_000])
    func writesAndReads(piece: Int) throws {
        try withFolder { folder in
            var ring = try IORing.make(.small, backend: .underTest)
            ring.filePieceBytes = piece
            let loop = FileLoop(ring)
            try loop.writeAndRead(in: folder)
            if piece < 100_000 { #expect(loop.driver.counters.shortTransfers > 30) }
        }
    }

    @Test func opensCloseAndBlockingSteps() throws {
        try withFolder { folder in
            let loop = FileLoop(try IORing.make(.small, backend: .underTest))
            try loop.openFailures(in: folder)
            try loop.closeDuringWrite(in: folder)
            try loop.diskSteps(in: folder)
            try loop.namesThroughTheRing(in: folder)
            try loop.passingWrites(in: folder)
        }
    }

    @Test func theRunOfTheMachineHasAName() {
        // As uuidgen(1) writes it.
        #expect(SystemDisk().boot?.utf8.count == 36)
    }

    @Test func aFolderIsClaimedByOne() throws {
        try withFolder { folder in
            let claim = try SystemDisk().claim(folder)
            // Another opening of it counts as somebody else, in this process too.
            #expect(throws: DiskError(errno: EWOULDBLOCK)) { try SystemDisk().claim(folder) }
            withExtendedLifetime(claim) {}
        }
    }

    @Test func aFolderThatIsLetGoCanBeClaimedAgain() throws {
        try withFolder { folder in
            _ = try SystemDisk().claim(folder)
            _ = try SystemDisk().claim(folder)
        }
    }

    /// A tmpfs takes no such writes: the ring notices, and writes as ever.
    @Test func passingWritesAreOrdinaryWhereTheyCannotBeHad() throws {
        let file = "/dev/shm/coronet-files-\(getpid())"
        defer { _ = unsafe unlink(file) }
        let loop = FileLoop(try IORing.make(.small, backend: .underTest))
        let bytes = unsafe borrowedBytes(10_000)
        defer { unsafe bytes.deallocate() }
        let open = try loop.open(file, .replace)
        unsafe loop.driver.write(open, UnsafeRawBufferPointer(bytes), at: 0, tag: 0, .passing)
        #expect(loop.wait(.fileWritten, open)?.count == 10_000)
        let canPass = loop.driver.files.canPass
        #expect(!canPass)
        #expect(unsafe try loop.driver.disk.read(file, from: 0, count: 20_000).elementsEqual(bytes))
    }

    @Test(arguments: [1 << 30, 12_288])
    func writesPastThePageCache(piece: Int) throws {
        try withFolder { folder in
            var ring = try IORing.make(.small, backend: .underTest)
            ring.filePieceBytes = piece
            let loop = FileLoop(ring)
            try loop.directWrites(in: folder)
            try loop.hints(in: folder)
        }
    }

    /// The first write that is not aligned ends it, and only for its file.
    @Test func directUntilAWriteIsNotAligned() throws {
        try withFolder { folder in
            let loop = FileLoop(try IORing.make(.small, backend: .underTest))
            let memory = UnsafeMutableRawBufferPointer.allocate(
                byteCount: 8192, alignment: DirectWrite.alignment)
            defer { unsafe memory.deallocate() }
            for index in 0..<memory.count { unsafe memory[index] = 7 }
            let files = try ["data", "once"].map {
                try loop.open("\(folder)/\($0)", .replace, isDirect: true)
            }
            func isDirect(_ file: FileID) -> Bool {
                let descriptor = loop.driver.files.files[Int(file.slot)].descriptor
                let isSet = fcntl(descriptor, F_GETFL) & directFlag != 0
                #expect(isSet == loop.driver.files.files[Int(file.slot)].isDirect)
                return isSet
            }
            for count in [4096, 4095] {
                for file in files { #expect(isDirect(file)) }
                let part = unsafe UnsafeRawBufferPointer(rebasing: memory[0..<count])
                unsafe loop.driver.write(files[0], part, at: 0, tag: 0, durable: false)
                #expect(loop.wait(.fileWritten, files[0])?.count == Int32(count))
            }
            #expect(!isDirect(files[0]) && isDirect(files[1]))
        }
    }

    /// A file of the kernel's own is never written past its cache. The caller decides what follows.
    @Test func directIsRefusedWhereItCannotBeHad() throws {
        let loop = FileLoop(try IORing.make(.small, backend: .underTest))
        let file = loop.driver.openFile("/proc/self/oom_score_adj", .write, isDirect: true)
        #expect(loop.wait(.fileOpened, file)?.failure == EINVAL)
    }

    @Test(IOUringOnly()) func registeredMemoryIsWrittenAsItIs() throws {
        try withFolder { folder in
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 1 << 17, alignment: 4096)
            defer { unsafe memory.deallocate() }
            for index in 0..<memory.count { unsafe memory[index] = UInt8(truncatingIfNeeded: index / 3) }
            let regions = unsafe [memory[..<(1 << 16)], memory[(1 << 16)...]].map {
                unsafe UnsafeRawBufferPointer(rebasing: $0)
            }
            let loop = FileLoop(try IORing.make(.small, backend: .underTest))
            #expect(unsafe loop.driver.registerFileBuffers(regions) == 0)
            #expect(loop.driver.files.isMapped == [true, false])
            let file = try loop.open(folder + "/data", .replace)
            for index in 0..<2 {
                let region = unsafe regions[index]
                let part = unsafe UnsafeRawBufferPointer(rebasing: region[4096..<20_000])
                #expect(unsafe loop.driver.files.region(of: part) == index)
                unsafe loop.driver.write(file, part, at: 0, tag: 0, durable: false)
                #expect(loop.wait(.fileWritten, file)?.count == 15_904)
                let read = try loop.driver.disk.read(folder + "/data", from: 0, count: 1 << 20)
                #expect(unsafe read.elementsEqual(part))
                #expect(loop.driver.counters.fixedWrites == UInt64(index + 1))
            }
            #expect(loop.driver.files.isMapped == [true, true])
            loop.driver.unregisterFileBuffers()
            let part = unsafe UnsafeRawBufferPointer(rebasing: regions[0][..<100])
            #expect(unsafe loop.driver.files.region(of: part) == -1)
            unsafe loop.driver.write(file, part, at: 0, tag: 0, durable: false)
            #expect(loop.wait(.fileWritten, file)?.count == 100)
            #expect(loop.driver.counters.fixedWrites == 2)
            #expect(unsafe loop.driver.registerFileBuffers(regions) == 0)
        }
    }

    /// Memory that nobody has: the kernel refuses it, and the others go on.
    @Test(IOUringOnly()) func memoryThatTheKernelDoesNotTakeIsWrittenFromPlainly() throws {
        let loop = FileLoop(try IORing.make(.small, backend: .underTest))
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 8192, alignment: 4096)
        defer { unsafe memory.deallocate() }
        let nothing = unsafe UnsafeRawBufferPointer(start: UnsafeRawPointer(bitPattern: 4096), count: 4096)
        #expect(unsafe loop.driver.registerFileBuffers([nothing]) == EFAULT)
        #expect(unsafe loop.driver.registerFileBuffers([UnsafeRawBufferPointer(memory), nothing]) == 0)
        let file = try loop.open("/dev/null", .write)
        unsafe loop.driver.write(file, nothing, at: 0, tag: 0, durable: false)
        #expect(loop.wait(.fileWritten, file) != nil)
        #expect(loop.driver.counters.fixedWrites == 0)
        #expect(unsafe loop.driver.files.region(of: nothing) == -1)
    }

    /// The kernel takes a gigabyte at a time, and an event's count ends at two.
    @Test func aWriteMayBeOfAnyLength() throws {
        let loop = FileLoop(try IORing.make(.small, backend: .underTest))
        let file = try loop.open("/dev/null", .write)
        let count = 5 << 29
        let memory = unsafe mmap(nil, count, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0)
        defer { unsafe munmap(memory, count) }
        unsafe loop.driver.write(
            file, UnsafeRawBufferPointer(start: memory, count: count), at: 0, tag: 0, durable: false)
        #expect(loop.wait(.fileWritten, file)?.count == .max)
    }

    @Test func aWriteThatFailsSaysWhy() throws {
        try withFolder { folder in
            let loop = FileLoop(try IORing.make(.small, backend: .underTest))
            let bytes = unsafe borrowedBytes(1000)
            defer { unsafe bytes.deallocate() }
            let file = try loop.open("/dev/full", .write)
            unsafe loop.driver.write(file, UnsafeRawBufferPointer(bytes), at: 0, tag: 0, durable: false)
            #expect(loop.wait(.fileWritten, file)?.failure == ENOSPC)
            #expect(unsafe loop.driver.writeNow(file, UnsafeRawBufferPointer(bytes), at: 0) == Int(-ENOSPC))
        }
    }

    @Test func theSimulatedRingKeepsTheSameContract() throws {
        for seed in 1...20 as ClosedRange<UInt64> {
            let world = SimulatedWorld(seed: seed)
            let loop = FileLoop(SimulatedRing(world, core: 0))
            try loop.writeAndRead(in: "/d")
            try loop.openFailures(in: "/d")
            try loop.closeDuringWrite(in: "/d")
            try loop.diskSteps(in: "/d")
            try loop.namesThroughTheRing(in: "/d")
            try loop.passingWrites(in: "/d")
            try loop.directWrites(in: "/d")
            try loop.hints(in: "/d")
        }
    }

    @Test func aCrashKeepsWhatWasSyncedAndAPrefixOfTheRest() throws {
        var losses = 0
        for seed in 1...200 as ClosedRange<UInt64> {
            let world = SimulatedWorld(seed: seed)
            let loop = FileLoop(SimulatedRing(world, core: 0))
            let disk = world.disk
            try disk.write("/d/keep", Array("synced".utf8))
            try disk.syncFolder("/d")
            let file = try loop.open("/d/keep", .write)
            let bytes = unsafe borrowedBytes(50)
            defer { unsafe bytes.deallocate() }
            for index in 0..<5 {
                unsafe loop.driver.write(
                    file, UnsafeRawBufferPointer(rebasing: bytes[(index * 10)..<(index * 10 + 10)]),
                    at: Int64(6 + 10 * index), tag: 0, durable: false)
                _ = try #require(loop.wait(.fileWritten, file))
            }
            try disk.write("/d/unnamed", [1])
            var random = SimulatedRandom(seed: seed)
            disk.crash(&random)
            let found = try disk.read("/d/keep", from: 0, count: 1000)
            #expect(found.starts(with: "synced".utf8))
            let tail = Array(found.dropFirst(6))
            let good = unsafe zip(tail, bytes).prefix { $0 == $1 }.count
            #expect(tail[good...].allSatisfy { $0 == 0 }, "a tail is a prefix, then nothing or zeros")
            if good < 50 { losses += 1 }
        }
        #expect(losses > 50)
    }

    @Test func aDurableWriteCoversItselfOnly() throws {
        var losses = 0
        for seed in 1...50 as ClosedRange<UInt64> {
            let world = SimulatedWorld(seed: seed)
            let loop = FileLoop(SimulatedRing(world, core: 0))
            let file = try loop.open("/d/a", .create)
            try world.disk.syncFolder("/d")
            let bytes = unsafe borrowedBytes(20)
            defer { unsafe bytes.deallocate() }
            for (start, durable) in [(0, false), (10, true)] {
                unsafe loop.driver.write(
                    file, UnsafeRawBufferPointer(rebasing: bytes[start..<(start + 10)]), at: Int64(start),
                    tag: 0, durable: durable)
                #expect(try #require(loop.wait(.fileWritten, file)).failure == 0)
            }
            var random = SimulatedRandom(seed: seed)
            world.disk.crash(&random)
            let found = try world.disk.read("/d/a", from: 0, count: 100)
            #expect(found.count == 20)
            #expect(unsafe found.dropFirst(10).elementsEqual(bytes[10...]))
            if unsafe !found.prefix(10).elementsEqual(bytes[..<10]) { losses += 1 }
        }
        #expect(losses > 5)
    }

    @Test func aFailedSyncLosesItsWritesForGood() throws {
        let world = SimulatedWorld(seed: 3)
        let loop = FileLoop(SimulatedRing(world, core: 0))
        let bytes = unsafe borrowedBytes(10)
        defer { unsafe bytes.deallocate() }
        let file = try loop.open("/d/a", .create)
        try world.disk.syncFolder("/d")
        world.disk.faults.failingSyncs = 1
        unsafe loop.driver.write(file, UnsafeRawBufferPointer(bytes), at: 0, tag: 0, durable: false)
        _ = try #require(loop.wait(.fileWritten, file))
        loop.driver.sync(file, dataOnly: true, tag: 0)
        #expect(loop.wait(.fileSynced, file)?.failure == EIO)
        loop.driver.sync(file, dataOnly: true, tag: 0)
        #expect(loop.wait(.fileSynced, file)?.failure == 0)
        #expect(try world.disk.size("/d/a") == 10)
        var random = SimulatedRandom(seed: 1)
        world.disk.crash(&random)
        #expect(try world.disk.size("/d/a") == 0)
    }

    @Test func aFullDiskTakesWhatFits() throws {
        let world = SimulatedWorld(seed: 5)
        world.disk.faults.bytesFree = 15
        world.disk.faults.cutsTransfers = false
        let loop = FileLoop(SimulatedRing(world, core: 0))
        let bytes = unsafe borrowedBytes(10)
        defer { unsafe bytes.deallocate() }
        let file = try loop.open("/d/a", .create)
        let all = UnsafeRawBufferPointer(bytes)
        #expect(unsafe loop.driver.writeNow(file, all, at: 0) == 10)
        #expect(unsafe loop.driver.writeNow(file, all, at: 10) == 5)
        #expect(unsafe loop.driver.writeNow(file, all, at: 15) == Int(-ENOSPC))
        unsafe loop.driver.write(file, all, at: 15, tag: 0, durable: false)
        #expect(loop.wait(.fileWritten, file)?.failure == ENOSPC)
        try world.disk.truncate("/d/a", to: 10)
        #expect(world.disk.faults.bytesFree == 5)
    }
}
