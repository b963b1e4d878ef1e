import Testing

@testable import Memory

struct PageOrderTests {
    private let piece = Region.hugePageBytes

    @Test func piecesAreMadeFromBeyondTheFrontierUpToWhatIsWanted() {
        let order = PageOrder(byteCount: 64 * piece)
        order.reach(1)
        #expect(order.beginPiece() == nil, "nothing is wanted")
        order.want(4 * piece)
        var made: [Int] = []
        while let offset = order.beginPiece() {
            made.append(offset / piece)
            order.endPiece()
        }
        #expect(made == [2, 3], "the first two may be touched by the core at any time")
        order.want(100 * piece)
        order.reach(61 * piece)
        #expect(order.beginPiece() == 62 * piece, "not what the core has passed")
        order.endPiece()
        #expect(order.beginPiece() == 63 * piece)
        order.endPiece()
        #expect(order.beginPiece() == nil, "not beyond the region")
    }

    @Test func whatIsWithdrawnIsMadeAgainWhenItIsWanted() {
        let order = PageOrder(byteCount: 64 * piece)
        order.reach(1)
        order.want(6 * piece)
        for expected in 2..<5 {
            #expect(order.beginPiece() == expected * piece)
            order.endPiece()
        }
        #expect(order.beginPiece() == 5 * piece)
        let tooEarly = order.withdraw(to: 3 * piece)
        #expect(!tooEarly, "a piece is under way")
        order.endPiece()
        let isWithdrawn = order.withdraw(to: 3 * piece)
        #expect(isWithdrawn)
        #expect(order.beginPiece() == nil, "nothing is wanted any more")
        order.want(6 * piece)
        #expect(order.beginPiece() == 3 * piece)
    }

    @Test func theCoreStepsOverThePieceUnderWay() {
        let order = PageOrder(byteCount: 64 * piece)
        order.want(8 * piece)
        #expect(order.detour(from: 0, to: piece) == nil, "nothing is under way")
        #expect(order.beginPiece() == 2 * piece)
        #expect(order.detour(from: piece, to: 2 * piece) == nil, "up to it is fine")
        #expect(order.detour(from: piece, to: 2 * piece + 1) == 3 * piece)
        #expect(order.isWorking(onPieceTo: 3 * piece) && !order.isWorking(onPieceTo: 4 * piece))
        #expect(order.detour(from: 3 * piece - 1, to: 3 * piece) == 3 * piece)
        #expect(order.detour(from: 3 * piece, to: 4 * piece) == nil, "behind it is fine")
        order.endPiece()
        #expect(order.detour(from: piece, to: 3 * piece) == nil && !order.isWorking(onPieceTo: 3 * piece))
    }
}
