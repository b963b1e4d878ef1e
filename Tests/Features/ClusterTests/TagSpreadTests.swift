import CacheTables
import ClusterProtocol
import Testing

@testable import Cluster

@Suite struct TagSpreadTests {
    private var spread = TagSpread(TagInvalidation(names: [[1]]), at: 0)
    private let halves = [Self.primary("a", 0...99), Self.primary("b", 100...16383)]

    private static func primary(_ id: String, _ slots: ClosedRange<Int>?, hasFailed: Bool = false)
        -> PrimaryContact
    {
        PrimaryContact(
            id: id, host: "h", port: 1, slots: slots.map { SlotSet($0) } ?? .empty, isMyself: false,
            hasFailed: hasFailed)
    }

    /// Sends what is due, gives it these outcomes, and returns to whom it went with which claim.
    private mutating func round(
        _ primaries: [PrimaryContact], at now: Int64 = 0, _ outcomes: TagSpread.Outcome...
    )
        -> [String]
    {
        let parts = spread.advance(among: primaries, needsAllSlots: true, at: now)
        for (part, outcome) in zip(parts, outcomes) { spread.note(outcome, of: part.number, at: now) }
        return parts.map { "\($0.primary.id) \($0.claim)" }
    }

    @Test mutating func slotsThatHaveMovedAreSentToTheirNewOwner() {
        let first = round(halves, .refused(SlotClaim.movedError), .applied)
        #expect(
            first == ["a 0-99", "b 100-16383"] && !spread.isDone && spread.deadline == TagSpread.retryMillis)
        let second = round(
            [Self.primary("a", 0...9), Self.primary("b", 10...16383)], at: 20, .applied, .applied)
        #expect(second == ["a 0-9", "b 10-99"] && spread.isDone && spread.error == nil)
    }

    @Test mutating func anOpenSlotTakesASecondRoundThatReachesEveryPrimary() {
        let all = halves + [Self.primary("empty", nil), Self.primary("dead", nil, hasFailed: true)]
        _ = round(all, .refused(SlotClaim.openSlotError), .applied)
        let repeated = round(all, .applied)
        #expect(repeated == ["a 0-99,twice"] && !spread.isDone)
        let second = round(all, .applied, .applied, .applied)
        #expect(second == ["a 0-99,twice", "b 100-16383,twice", "empty twice"])
        #expect(spread.isDone && spread.error == nil)
    }

    @Test mutating func aPrimaryWithoutItsReplicasHasBeenReached() {
        _ = round(halves, .refused(SlotClaim.openSlotError), .refused("REPLTIMEOUT late"))
        _ = round(halves, .applied)
        let second = round(halves, .applied, .applied)
        #expect(second.count == 2 && spread.isDone && spread.error == "REPLTIMEOUT late (h:1)")
    }

    @Test mutating func aShardThatWasNotReachedOutweighsLateReplicas() {
        _ = round(halves, .refused("REPLTIMEOUT late"), .refused("NOREPLICAS"))
        #expect(
            spread.error == "PARTIAL the invalidation has not reached h:1 (b, slots 100-16383): NOREPLICAS")
    }

    @Test mutating func aLostConnectionIsTriedOnceMore() {
        _ = round(halves, .disconnected("reset"), .disconnected("reset"))
        _ = round(halves, .disconnected("refused"), .applied)
        #expect(
            spread.isDone
                && spread.error == "PARTIAL the invalidation has not reached h:1 (a, slots 0-99): refused")
    }

    @Test mutating func silenceAndSlotsWithoutAnOwnerAreNamed() {
        _ = round([halves[0]])
        #expect(!spread.isDone && spread.deadline == TagSpread.millisMax)
        _ = round([halves[0]], at: TagSpread.millisMax)
        #expect(spread.isDone)
        #expect(
            spread.error?.hasSuffix("100-16383: no primary; h:1 (a, slots 0-99): no reply within 5000 ms")
                == true)
    }

    @Test(arguments: ["5", "5-", "-5", "9-5", "0-16384", "1-2-3", "0-5,5-6", "often"])
    func aMalformedClaimIsRefused(text: String) { #expect(SlotClaim(text) == nil) }
}
