import Hooks
import Reactor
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
        let spool = Spool(in: "/tmp", thread: thread)
        let (given, taken) = try exercise(spool, seed: seed)
        #expect(spool.writeError == nil)
        let areEqual = given.span.raw.isEqual(to: taken.span.raw)
        #expect(areEqual)
    }

    @Test func aSpoolThatCannotWriteLosesNothing() throws {
        let spool = Spool(in: "/no/such/folder", thread: DiskThread())
        let (given, taken) = try exercise(spool, seed: 1)
        #expect(spool.writeError == .notFound && !spool.hasRoom)
        let areEqual = given.span.raw.isEqual(to: taken.span.raw)
        #expect(areEqual)
    }
}
