import Hooks
import Journal
import Testing

@testable import Node

@Suite struct PipelineTests {
    private typealias Request = (need: Pipeline.Need, write: Pipeline.Write?)

    private static let (own, other, third) = (
        Pipeline.Need.shard(CoreID(0)), Pipeline.Need.shard(CoreID(1)), Pipeline.Need.shard(CoreID(2))
    )
    private static let needs: [Pipeline.Need] = [
        .allReplies, .report, .scan, .message(isLarge: false), .message(isLarge: true),
        .watch(hasOwnKey: true),
        .watch(hasOwnKey: false), own, other, .lockedKey, .shares, .locks,
    ]
    private static let (write, heard) = (Pipeline.Write(), Pipeline.Write(isHeard: true))

    /// A letter for each need, behind some unanswered requests: here (h), sent (s), sent with the own share fenced (f), or wait (.).
    private func decisions(
        behind earlier: [Request], for write: Pipeline.Write? = nil,
        _ change: (inout Pipeline.Facts) -> Void = { _ in }
    ) -> String {
        let letters: [Character] = (write == nil ? Self.needs : Self.needs.suffix(5)).map { need in
            var (pipeline, facts, blocks, needsFence) = (Pipeline(), Pipeline.Facts(), WriteOrder(), false)
            change(&facts)
            let last = (
                hasRoom: exchange(&facts.hasRoom, with: true),
                hasShards: exchange(&facts.hasShards, with: false)
            )
            for request in earlier {
                #expect(
                    pipeline.schedule(request.need, request.write, facts, &blocks, needsFence: &needsFence)
                        != .wait)
                facts.awaitsReplies = true
            }
            (facts.hasRoom, facts.hasShards) = last
            switch pipeline.schedule(need, write, facts, &blocks, needsFence: &needsFence) {
            case .runHere: return "h"
            case .wait: return "."
            case .send(let permit):
                #expect(needsFence || !permit.isFenced)
                return permit.isFenced ? "f" : "s"
            }
        }
        return String(letters)
    }

    @Test func howAReadGoes() {
        let hop: [Request] = [(Self.other, nil)]
        #expect(decisions(behind: []) == "hhshhsshsfff")
        #expect(decisions(behind: []) { $0.hasShards = true } == "hhshhhhhhfhh")
        #expect(decisions(behind: hop) == "...s..sfsfff")
        #expect(decisions(behind: [(.locks, nil)]) == "...s..sfsfff")
        #expect(decisions(behind: hop) { $0.hasRoom = false } == "............")
        #expect(decisions(behind: hop) { $0.isStrict = false } == "...h.sshsfff")
        #expect(decisions(behind: hop) { ($0.isStrict, $0.hasRoom) = (false, false) } == ".......h....")
        #expect(decisions(behind: [(.shares, nil)]) { $0.isStrict = false } == "...s..sfsfff")
        #expect(decisions(behind: [(.scan, nil)]) == ".hss........")
        #expect(decisions(behind: [(.lockedKey, nil)]) { $0.hasPeers = false } == "......ssssss")
    }

    @Test func howTheCommandsOfATransactionGo() {
        #expect(decisions(behind: [(Self.other, nil)]) { $0.holdsKeys = true }.suffix(5) == "hssss")
        #expect(decisions(behind: [(.shares, nil)]) { $0.holdsKeys = true }.suffix(5) == "sssss")
        #expect(decisions(behind: [(.locks, nil)]) { $0.holdsKeys = true }.suffix(5) == ".....")
    }

    @Test func howAWriteGoes() {
        let (read, hop, step): ([Request], [Request], [Request]) = (
            [(Self.other, nil)], [(Self.other, Self.write)], [(.locks, Self.write)]
        )
        #expect(decisions(behind: step, for: Self.write) == "fsfff")
        #expect(decisions(behind: read, for: Self.write) { $0.needsBlocks = true } == "fsfff")
        #expect(decisions(behind: hop, for: Self.write) { $0.needsBlocks = true } == "fsff.")
        #expect(decisions(behind: step, for: Self.write) { $0.needsBlocks = true } == ".....")
        #expect(
            decisions(behind: hop, for: Self.write) { ($0.needsBlocks, $0.mayFormBlocks) = (true, false) }
                == ".....")
        #expect(
            decisions(behind: step, for: Self.write) { ($0.needsBlocks, $0.isStrict) = (true, false) }
                == "fsfff")
    }

    @Test func onlyAHeardWriteWaitsAndOnlyForOneOnAnotherCore() {
        #expect(decisions(behind: [(Self.other, Self.heard)], for: Self.heard) == ".s...")
        #expect(decisions(behind: [(Self.third, Self.heard)], for: Self.heard) == ".....")
        #expect(decisions(behind: [(Self.third, Self.heard)], for: Self.write) == "fsfff")
        #expect(decisions(behind: [(Self.third, Self.write)], for: Self.heard) == "fsfff")
    }

    @Test func aMessageWaitsForThePushesOfEarlierWrites() {
        func message(behind request: Request, isTracked: Bool = false) -> Character {
            Array(decisions(behind: [request]) { $0.isTracked = isTracked })[3]
        }
        #expect(
            message(behind: (Self.other, Self.write)) == "s"
                && message(behind: (Self.other, Self.heard)) == ".")
        #expect(message(behind: (Self.other, Self.write), isTracked: true) == ".")
        #expect(message(behind: (Self.other, nil), isTracked: true) == "s")
    }

    @Test func rareRoundTripsNeverAddUpToALoan() {
        var credit = LoanCredit()
        for _ in 0..<100 {
            credit.age()
            for _ in 0..<3 { credit.noteRoundTrip() }
            #expect(!credit.wantsLoan)
        }
        credit.noteRoundTrip()
        #expect(credit.wantsLoan)
    }

    @Test(arguments: [(3, false), (50, true)])
    func onlyALoanThatHasPaidIsTakenAgainAtOnce(spared: Int, isRepeated: Bool) {
        var credit = LoanCredit()
        while !credit.wantsLoan { credit.noteRoundTrip() }
        credit.pay(forShards: 8)
        for _ in 0..<spared { credit.noteRoundTrip() }
        credit.age()
        #expect(credit.wantsLoan == isRepeated)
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
