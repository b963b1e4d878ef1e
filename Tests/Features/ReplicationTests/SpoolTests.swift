import Hooks
import Reactor
import SimulatedIO
import Synchronization
import Testing
import Wire

@testable import Replication

struct SpoolTests {
    /// Appends and reads at random, and returns what was appended and what was read.
    private func exercise(_ spool: Spool, seed: UInt64) throws -> (given: [UInt8], taken: [UInt8]) {
        var (state, given, taken) = (seed, [UInt8](), [UInt8]())
        func next(below limit: UInt64) -> Int {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return Int((state >> 33) % limit)
        }
        func read() throws {
            var buffer = ByteBuffer()
            try spool.read(into: &buffer, bytesMax: 1 + next(below: 300_000))
            taken += buffer.bytes.copied()
        }
        for number in 0..<200 {
            if next(below: 4) == 0 {
                try read()
                continue
            }
            let piece = [UInt8](repeating: UInt8(number), count: 1 + next(below: 200_000))
            given += piece
            spool.append(ByteBuffer(piece.span.raw))
        }
        while !spool.isEmpty { try read() }
        spool.close()
        return (given, taken)
    }

    @Test(arguments: [false, true], 1...3 as ClosedRange<UInt64>)
    func bytesKeepTheirOrder(hasThread: Bool, seed: UInt64) throws {
        let thread = DiskThread()
        if hasThread { try thread.begin() }
        let spool = Spool(in: "/tmp", thread: thread, space: SpoolSpace(), disk: SystemDisk())
        let (given, taken) = try exercise(spool, seed: seed)
        #expect(spool.writeError == nil)
        let areEqual = given.span.raw.isEqual(to: taken.span.raw)
        #expect(areEqual)
    }

    @Test func spoolsShareHalfOfWhatIsNotReservedAndGiveWay() {
        let (space, disk, piece) = (SpoolSpace(), SimulatedDisk(), [UInt8](repeating: 1, count: 1 << 20))
        let spools = (0..<3).map { _ in Spool(in: "/tmp", thread: DiskThread(), space: space, disk: disk) }
        // Spools do not write to the simulated disk, so its free space stands for what they have left.
        disk.faults.bytesFree = 61 << 20
        space.reserve(30 << 20)
        for _ in 0..<20 {
            for spool in spools where spool.hasRoom { spool.append(ByteBuffer(piece.span.raw)) }
        }
        #expect(spools.allSatisfy { $0.writeError != nil } && !space.isOverdrawn)
        let onDisk = spools.reduce(0) { $0 + $1.count } - space.memoryBytes.load(ordering: .relaxed)
        #expect((25 << 20...30 << 20).contains(onDisk))
        disk.faults.bytesFree = 20 << 20
        spools[0].measureDisk()
        #expect(space.isOverdrawn)
        for spool in spools { spool.close() }
        #expect(!space.isOverdrawn && space.memoryBytes.load(ordering: .relaxed) == 0)
    }

    @Test func aSpoolFreesItsMemoryAlthoughItsDiskHasStalled() {
        let (space, thread, piece) = (SpoolSpace(), DiskThread(), [UInt8](repeating: 1, count: 1000))
        thread.point.set(.held)
        let spool = Spool(in: "/tmp", thread: thread, space: space, disk: SystemDisk())
        spool.append(ByteBuffer(piece.span.raw))
        #expect(space.memoryBytes.load(ordering: .relaxed) == 1000)
        spool.close()
        #expect(space.memoryBytes.load(ordering: .relaxed) == 0)
        thread.point.set(.open)
        thread.resume()
        #expect(thread.point.operationCount == 0)
    }

    @Test func aSpoolThatCannotWriteLosesNothing() throws {
        let spool = Spool(
            in: "/no/such/folder", thread: DiskThread(), space: SpoolSpace(), disk: SystemDisk())
        let (given, taken) = try exercise(spool, seed: 1)
        #expect(spool.writeError == .notFound && !spool.hasRoom)
        let areEqual = given.span.raw.isEqual(to: taken.span.raw)
        #expect(areEqual)
    }
}
