import Glibc
import Testing

@testable import Memory

struct PageFeederTests {
    /// The stretch ahead of the frontier gets pages without being touched; the arena works and goes away with the
    /// thread still at work.
    @Test func pagesAreThereBeforeTheyAreTouched() throws {
        guard let region = Region(byteCount: 64 << 20) else { return }
        var feeder = unsafe PageFeeder(base: region.base, byteCount: region.byteCount, enabled: true)
        feeder.reached(1 << 20)
        // The first piece that is clear of the frontier; populated within seconds even on a busy machine.
        var resident: UInt8 = 0
        for _ in 0..<500 where resident & 1 == 0 {
            usleep(10_000)
            unsafe mincore(region.base + (4 << 20), 4096, &resident)
        }
        #expect(resident & 1 == 1, "no page was put ahead of the frontier within five seconds")
        // Asking again and going away while there is work left.
        feeder.reached(40 << 20)
    }

    /// What was made ready for a growth that has ended goes back, in pieces; the arena goes on as before.
    @Test func whatIsReadyGoesBackWhenTheCoreRests() throws {
        guard let region = Region(byteCount: 256 << 20) else { return }
        var feeder = unsafe PageFeeder(
            base: region.base, byteCount: region.byteCount, enabled: true, startsThread: false)
        feeder.reached(100 << 20)
        #expect(feeder.look(at: 100 << 20) == nil)
        feeder.reached(101 << 20)
        #expect(feeder.look(at: 101 << 20) == nil, "it goes on")
        #expect(feeder.look(at: 101 << 20) == nil)
        var end = 112 << 20
        while let unused = feeder.look(at: 101 << 20) {
            #expect(unused.upperBound == end && unused.lowerBound >= 102 << 20 && unused.count <= 16 << 20)
            end = unused.lowerBound
        }
        #expect(end == 102 << 20, "all but the piece that is in use has gone back")
        // It goes on: little is made ready at first.
        feeder.reached(102 << 20)
        var made: [Int] = []
        while let piece = feeder.order({ $0.beginPiece() }) ?? nil {
            made.append(piece >> 20)
            feeder.order { $0.endPiece() }
        }
        #expect(made == [104, 106, 108])
    }

    @Test func aRestingArenaKeepsWhatItUsesAndNoMore() throws {
        guard var arena = Arena(byteCount: 64 << 20, hugePages: false) else { return }
        unsafe arena.feeder = PageFeeder(
            base: arena.region.base, byteCount: 64 << 20, enabled: true, startsThread: false)
        // Three large ones: where little is in use nothing is made ready.
        let all = try (0..<3).map { _ in
            Held(handle: try present(arena.allocate(1 << 20)), length: 1 << 20, pattern: 5, heap: 0)
        }
        for held in all { held.fill(arena) }
        // As the feeder does it.
        let page = unsafe arena.region.base + (6 << 20)
        unsafe page.storeBytes(of: 1, as: UInt8.self)
        var resident: UInt8 = 0
        unsafe mincore(page, 4096, &resident)
        #expect(resident & 1 == 1)
        for _ in 0..<4 { arena.giveBackUnused() }
        unsafe mincore(page, 4096, &resident)
        #expect(resident & 1 == 0)
        let areIntact = all.allSatisfy { $0.isIntact(arena) }
        #expect(areIntact)
    }

    @Test func switchedOffItDoesNothing() throws {
        guard let region = Region(byteCount: 64 << 20) else { return }
        var feeder = unsafe PageFeeder(base: region.base, byteCount: region.byteCount, enabled: false)
        feeder.reached(32 << 20)
        var resident: UInt8 = 0
        usleep(50_000)
        unsafe mincore(region.base + (36 << 20), 4096, &resident)
        #expect(resident & 1 == 0)
    }

    @Test func anArenaWithHugePagesGrowsAndGoes() throws {
        guard var arena = Arena(byteCount: 256 << 20, hugePages: true) else { return }
        for _ in 0..<20_000 {
            guard let handle = arena.allocate(1_000) else { break }
            Held(handle: handle, length: 1_000, pattern: 5, heap: 0).fill(arena)
        }
        #expect(arena.checkInvariants() == [])
    }

    /// The piece under way is left out, and used as soon as it is done; nothing is lost, nothing is handed out twice.
    @Test func anArenaComesBackToThePieceThatWasUnderWay() throws {
        guard var arena = Arena(byteCount: 64 << 20, hugePages: false) else { return }
        unsafe arena.feeder = PageFeeder(
            base: arena.region.base, byteCount: 64 << 20, enabled: true, startsThread: false)
        let piece = Region.hugePageBytes
        arena.feeder.order { $0.want(32 << 20) }
        var handles: [Handle] = []
        if let first = arena.allocate(64 << 10) { handles.append(first) }
        #expect(arena.feeder.order { $0.beginPiece() } == 2 * piece)
        func place(_ handle: Handle) -> Range<Int> {
            let start = Int(handle.rawValue) * 8
            return start..<start + 64 << 10
        }
        let underWay = 2 * piece..<3 * piece
        for _ in 0..<80 {
            guard let handle = arena.allocate(64 << 10) else { break }
            #expect(!place(handle).overlaps(underWay), "a block lies in the piece under way")
            handles.append(handle)
        }
        #expect(handles.contains { place($0).lowerBound >= 3 * piece })
        #expect(arena.checkInvariants() == [])
        arena.feeder.order { $0.endPiece() }
        for _ in 0..<40 {
            if let handle = arena.allocate(64 << 10) { handles.append(handle) }
        }
        #expect(handles.count == 121)
        #expect(handles.contains { place($0).overlaps(underWay) }, "the piece is used when it is done")
        #expect(arena.checkInvariants() == [])
        let places = handles.map(place).sorted { $0.lowerBound < $1.lowerBound }
        for (one, next) in zip(places, places.dropFirst()) { #expect(!one.overlaps(next)) }
        for handle in handles { arena.free(handle) }
        #expect(arena.usedBytes == 0 && arena.checkInvariants() == [])
    }
}
