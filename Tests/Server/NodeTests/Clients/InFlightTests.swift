import Journal
import Testing

@testable import Node

@Suite struct InFlightTests {
    private static let needs: [InFlight.Need] = [
        .connection, .allReplies, .report, .scan, .message, .readCopy, .watch(isOwn: true),
        .watch(isOwn: false),
        .shard(isOwn: true), .shard(isOwn: false), .shares, .locks,
    ]

    /// A letter for each of `needs`: here (h), in the wave (w), in a step (s), or wait (.).
    private func ways(_ sent: InFlight, isWrite: Bool = false, followsSteps: Bool = true) -> String {
        String(
            Self.needs.map { need in
                switch sent.way(for: need, isWrite: isWrite, followsSteps: followsSteps) {
                case .here: "h"
                case .inWave: "w"
                case .inStep: "s"
                case .wait: "."
                }
            })
    }

    @Test func theWayOfARead() {
        let table: [(InFlight, String)] = [
            (.init(), "hhhwhhwwhwws"),
            (.init(awaitsReplies: true, isInWave: true), "h...ww.wwwws"),
            (.init(awaitsReplies: true, keepsOneOrder: false), "h...hhwwhwws"),
            (.init(awaitsReplies: true, isInWave: true, keepsOneOrder: false), "h...wh.wwwws"),
            (.init(awaitsReplies: true, hasRoom: false, keepsOneOrder: false), "h....h..h..."),
            (.init(awaitsReplies: true, keepsOneOrder: false, steps: .behindSteps), "h...hhwwwwws"),
            (.init(awaitsReplies: true, isInWave: true, steps: .wait), "h.hwww......"),
            (.init(awaitsReplies: true, hasRoom: false, isInWave: true, steps: .wait), "h.h..w......"),
            (.init(awaitsReplies: true, isInWave: true, writes: .replies), "h...ww.wwwws"),
        ]
        for (sent, expected) in table { #expect(ways(sent) == expected, "\(sent)") }
    }

    @Test func theWayOfAWrite() {
        let table: [(InFlight, String)] = [
            (.init(writes: .replies), "hwws"),
            (.init(awaitsReplies: true, isInWave: true), "wwws"),
            (.init(awaitsReplies: true, isInWave: true, steps: .behindSteps), "wwws"),
            (.init(awaitsReplies: true, isInWave: true, writes: .blocks), "www."),
            (.init(awaitsReplies: true, isInWave: true, steps: .behindSteps, writes: .blocks), "...."),
            (.init(awaitsReplies: true, isInWave: true, writes: .replies), "...."),
            (.init(awaitsReplies: true, writes: .replies), "...."),
        ]
        for (sent, expected) in table { #expect(ways(sent, isWrite: true).suffix(4) == expected, "\(sent)") }
    }

    @Test func whatCannotFollowAStepWaitsForIt() {
        let sent = InFlight(awaitsReplies: true, isInWave: true, steps: .behindSteps)
        #expect(ways(sent, followsSteps: false) == "h...ww......")
    }

    @Test func aWriteFollowsAChainOnlyIfThatHasBlocks() {
        var order = WriteOrder()
        let lone = order.chain
        #expect(order.hasBlocks(lone), "its batch is still open")
        order.endChain()
        #expect(!order.hasBlocks(lone))

        var chain = order.chain
        order.follow(&chain)
        let first = WaveBlock(of: [], awaiting: 1)
        order.append(first)
        order.endChain()
        order.endChain()
        #expect(order.hasBlocks(chain), "a later chain without blocks does not hide it")
        order.follow(&chain)
        #expect(chain == order.chain)
        let second = WaveBlock(of: [], awaiting: 1)
        order.append(second)

        let journal = Journal()
        #expect(second.countDown(into: journal) == nil)
        #expect(first.countDown(into: journal)?.followers.first === second)
        #expect(second.countDown(into: journal) != nil && second.isAppended)
        for block in [first, second] { order.remove(block) }
        #expect(order.isEmpty)
    }
}
