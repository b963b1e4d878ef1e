import TestSupport
import Testing

@testable import Keyspace

/// A read-through cache on one shard, whose curve is for a quarter to four times its limit.
private struct ReadThrough: ~Copyable {
    var shard = makeShard()
    var now = start
    let limit: Int
    private let value = [UInt8](repeating: 1, count: 1500)

    init(limit: Int, policy: EvictionPolicy) {
        self.limit = limit
        shard.setEvictionRules(EvictionRules(policy: policy))
        shard.setKeyGroups([.other])
        shard.startCurve(at: start)
        for size in 0..<CurveSizes.count {
            shard.setCurveCapacity(CurveSizes.bytes(at: size, limit: limit), at: size)
        }
    }

    mutating func read(_ number: Int, millisToLive: Int64? = nil) {
        now = now + 5
        _ = shard.expire(at: now, atMost: 100)
        let key = bytes("\(number)")
        guard shard.look(key, at: now, .read) == nil else { return }
        shard.set(
            key, Array(value[..<(300 + number * 37 % 1200)]),
            expiry: millisToLive.map { .at(now + $0) } ?? .clear, at: now)
        while shard.groupedBytes > limit, let victim = shard.chooseVictim(at: now) { shard.evict(victim) }
    }

    var traffic: CurveTraffic { shard.curveSample(at: now)?.groups[0] ?? CurveTraffic() }
}

struct SimulatedCachesTests {
    @Test(arguments: [EvictionPolicy.allKeysLRU, .allKeysLFU, .allKeysS3FIFO])
    func theyMissAsRealCachesOfTheirSizesDo(policy: EvictionPolicy) {
        func run(limit: Int) -> CurveTraffic {
            var cache = ReadThrough(limit: limit, policy: policy)
            var dice = Dice(seed: 1)
            for _ in 0..<15_000 {
                let number = dice.below(1 + dice.below(1 + dice.below(6000)))
                cache.read(number, millisToLive: number % 3 == 0 ? 10_000 : nil)
            }
            return cache.traffic
        }
        let traffic = run(limit: 800_000)
        for size in [1, 5] {
            let real = run(limit: CurveSizes.bytes(at: size, limit: 800_000))
            let simulated = traffic.simulatedMisses[size] * traffic.misses / traffic.sampledMisses
            #expect(abs(simulated - real.misses) / real.reads < 0.03)
        }
    }

    @Test func deletingAKeyThatOnlyLargerCachesHoldRemovesItThere() {
        var cache = ReadThrough(limit: 100_000, policy: .allKeysLRU)
        for number in 0..<300 { cache.read(number) }
        for number in 0..<300 {
            if let id = cache.shard.look(bytes("\(number)"), at: cache.now, .alter) {
                cache.shard.remove(id, in: db0)
            }
        }
        cache.shard.resetGroupEvents()
        for number in 0..<300 { cache.read(number) }
        let traffic = cache.traffic
        #expect(traffic.sampledMisses > 0 && traffic.simulatedMisses[7] == traffic.sampledMisses)
    }

    @Test func oldTrafficFades() {
        var cache = ReadThrough(limit: 100_000, policy: .allKeysLRU)
        for number in 0..<1000 { cache.read(number) }
        for _ in 0..<5 { cache.shard.tendGroups(halfLife: 0, at: cache.now) }
        let traffic = cache.traffic
        #expect(traffic.reads == 1000 / 32 && traffic.misses == traffic.reads)
    }

    @Test func theSampleStaysWithinItsBound() {
        var caches = SimulatedCaches(rules: EvictionRules(policy: .allKeysLRU), groups: 1, shift: 4, seed: 1)
        var dice = Dice(seed: 1)
        for _ in 0..<4200 {
            caches.write(
                dice.next() & ~caches.mask, heap: 0, group: 0, bytes: 64, deadline: .max, touching: true,
                at: start)
            if caches.isTooDense { caches.thinOut() }
        }
        let (shift, keys, bytes) = (caches.shift, caches.keyCount, caches.caches[7].bytes)
        #expect(shift == 5 && (1900...2400).contains(keys) && bytes == 64 * keys)
        let perCache = MemoryLayout<SimulatedCache.Resident>.stride + 4
        #expect(
            SampledKey.countMax * (MemoryLayout<SampledKey>.stride + 2 + CurveSizes.count * perCache)
                < 4_000_000)
    }
}
