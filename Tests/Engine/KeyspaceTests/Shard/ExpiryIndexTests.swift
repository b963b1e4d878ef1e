import Testing

@testable import Keyspace

/// The deadline bounds in the table: through splits and merges, and where writes have left them too early.
struct ExpiryIndexTests {
    private func name(_ number: Int) -> [UInt8] { bytes("\(number)") }

    private func drain(_ shard: inout Shard, at now: UnixMillis) {
        repeat { _ = shard.expire(at: now, atMost: 50) } while shard.isDue(at: now)
    }

    @Test func aDeadlineTakesEightBytes() {
        var plain = makeShard()
        var expiring = makeShard()
        for number in 0..<5_000 {
            plain.set(name(number), bytes("value"))
            expiring.set(name(number), bytes("value"), expiry: .at(start + Int64(number)))
        }
        #expect(expiring.usedBytes - plain.usedBytes == 8 * 5_000)
    }

    @Test(arguments: [1, 2, 3] as [UInt64])
    func whatIsDueGoesWhileTheTableGrowsAndShrinks(seed: UInt64) throws {
        var dice = Dice(seed: seed)
        var shard = makeShard()
        var (deadlines, now) = ([Int: Int64](), Int64(0))
        for round in 0..<24 {
            for _ in 0..<(round % 12 < 4 ? 2_000 : 30) {
                let (number, deadline) = (dice.below(8_000), now + Int64(dice.below(6_000)))
                let found = shard.look(name(number), at: start + now)
                switch (dice.below(40), found) {
                case (0, _):
                    shard.set(name(number), bytes("v"), at: start + now)
                    deadlines[number] = .max
                case (1..<6, let id?):
                    shard.remove(id, in: db0)
                    deadlines[number] = nil
                case (6..<20, let id?):
                    _ = try present(shard.setExpiry(of: id, to: start + deadline))
                    deadlines[number] = deadline
                default:
                    let value = [UInt8](repeating: 1, count: dice.below(30))
                    shard.set(name(number), value, expiry: .at(start + deadline), at: start + now)
                    deadlines[number] = deadline
                }
            }
            now += 1_024
            drain(&shard, at: start + now)
            while shard.shrinkTables(steps: 100) {}
            let over = (start + now).rawValue & ~63 - start.rawValue
            deadlines = deadlines.filter { $0.value >= over }
            #expect(shard.count(in: db0) == deadlines.count)
            #expect(shard.expiringCount(in: db0) == deadlines.values.count { $0 != .max })
            shard.expectSound()
        }
    }

    @Test func keysThatWereGivenMoreTimeCostBoundedSlicesAndStay() {
        var shard = makeShard()
        for deadline in [100, 100_000] as [Int64] {
            for number in 0..<5_000 { shard.set(name(number), bytes("v"), expiry: .at(start + deadline)) }
        }
        #expect(shard.expire(at: start + 1_000, atMost: 10) == 0)
        let isDue = shard.isDue(at: start + 1_000)
        #expect(isDue, "ten steps cannot have looked at all buckets")
        drain(&shard, at: start + 1_000)
        #expect(shard.count(in: db0) == 5_000)
        #expect(shard.nextExpiryDue ?? start > start + 100_000)
        drain(&shard, at: start + 100_064)
        #expect(shard.count(in: db0) == 0)
    }

    @Test func aDeadlineIsSeenBehindBoundsThatWereLeftOver() {
        var shard = makeShard()
        for number in 0..<300 { shard.set(name(number), bytes("v"), expiry: .at(start + 100)) }
        for number in 0..<300 { shard.set(name(number), bytes("v")) }
        shard.set(name(0), bytes("v"), expiry: .at(start + 900_000))
        shard.set(name(1), bytes("v"), expiry: .at(start + 5_000))
        shard.expectSound()
        drain(&shard, at: start + 6_000)
        #expect(shard.count(in: db0) == 299)
    }

    @Test(arguments: EvictionPolicy.allCases.filter(\.isVolatile))
    func evictionFindsTheFewKeysThatKeptTheirTTL(_ policy: EvictionPolicy) {
        var shard = makeShard()
        shard.setPolicy(policy)
        for number in 0..<5_000 {
            shard.set(name(number), bytes("v"), expiry: .at(start + Int64(100_000 - number)))
        }
        for number in 10..<5_000 { shard.set(name(number), bytes("v")) }
        let gone = (0..<11).compactMap { _ in shard.evictOne() }
        #expect(gone.count == 10 && Set(gone) == Set((0..<10).map(name)))
        shard.expectSound()
    }
}
