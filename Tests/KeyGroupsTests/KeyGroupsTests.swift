import Configuration
import Hooks
import Keyspace
import Reactor
import TestSupport
import Testing
import Wire

@testable import KeyGroups

/// The cores of a node with the group `a:`, which take their turns one after another.
private final class Cores {
    final class Core {
        var shard = makeShard()
        var groups: CoreKeyGroups

        init(_ groups: CoreKeyGroups) { self.groups = groups }
    }

    let all: [Core]
    private var millis: UInt64 = 10

    init(count: Int) {
        let node = NodeKeyGroups(coreCount: count)
        all = (0..<count).map { Core(CoreKeyGroups(id: CoreID($0), node: node)) }
    }

    var bytes: Int { all.reduce(0) { $0 + $1.shard.footprint(ofGroup: 1).bytes } }

    func apply(prefix: String = "a:", max: Int, policy: EvictionPolicy = .allKeysLRU, on cores: [Core]? = nil)
    {
        let rule = KeyGroupRule(name: "a", prefix: Array(prefix.utf8), maxBytes: max)
        for core in cores ?? all {
            core.shard.setEvictionRules(EvictionRules(policy: policy))
            let terms = CoreKeyGroups.Terms(
                KeyGroupSettings(groups: [rule]), eviction: EvictionRules(policy: policy))
            core.groups.apply(terms, on: &core.shard, at: start)
        }
    }

    func store(_ count: Int, prefix: String = "a:", on core: Core) {
        let value = [UInt8](repeating: 7, count: 1000)
        for key in (0..<count).map({ Array("\(prefix)\($0)".utf8) }) {
            _ = core.shard.store(
                key.span.raw, core.shard.hash(key.span.raw), in: DatabaseIndex(number: 0),
                value: value.span.raw,
                encoding: .raw, expiry: .clear, at: start)
        }
    }

    /// Until no core has work.
    func run(mayEvict: Bool = true) {
        repeat {
            millis += 1
            let moment = Moment(now: start, instant: Instant(nanoseconds: millis * 1_000_000))
            for core in all {
                core.groups.run(
                    on: &core.shard, locks: NoLocks(), mayEvict: mayEvict,
                    use: CoreKeyGroups.NodeUse(bytes: 0, clientBytes: 0), at: moment)
            }
        } while all.contains { $0.groups.hasWork(mayEvict: mayEvict) }
    }

    var room: GroupRoom { all[0].groups.room(in: [1], on: all[0].shard) }
}

struct GroupLimitTests {
    @Test func coresLoseKeysInProportionToWhatTheyHold() {
        let cores = Cores(count: 4)
        cores.apply(max: 500_000)
        cores.store(900, on: cores.all[1])
        cores.store(300, on: cores.all[3])
        cores.run(mayEvict: false)
        #expect(cores.room == .later)
        cores.run()
        #expect((480_000...500_000).contains(cores.bytes))
        #expect((70...170).contains(cores.all[3].shard.keyCount))
        #expect(cores.room == .made)
    }

    @Test func withNothingToEvictWritesAreRefused() {
        let cores = Cores(count: 2)
        cores.apply(max: 10_000, policy: .volatileLRU)
        cores.store(20, on: cores.all[1])
        cores.run()
        #expect(
            cores.room == .refused("OOM command not allowed when key group 'a' uses more than its 'max'."))
    }

    @Test func aCoreWithTheOldPrefixesDoesNotChargeTheNewGroup() {
        let cores = Cores(count: 2)
        cores.apply(max: 1_000_000)
        cores.store(500, on: cores.all[1])
        cores.store(50, prefix: "b:", on: cores.all[0])
        cores.run()
        cores.apply(prefix: "b:", max: 100_000, on: [cores.all[0]])
        cores.run()
        #expect(cores.all.map { $0.shard.keyCount } == [50, 500])
    }
}

struct HitRatioCurveTests {
    private func sample(reads: Double, misses: Double, sampled: Double, seconds: Double = 1) -> CurveSample {
        var traffic = CurveTraffic()
        (traffic.reads, traffic.misses, traffic.sampledMisses) = (reads, misses, sampled)
        for size in 0..<CurveSizes.count { traffic.simulatedMisses[size] = sampled * 4 / Double(size + 1) }
        return CurveSample(groups: [traffic], seconds: seconds, keysPerSample: 16)
    }

    private func ratios(_ samples: CurveSample...) -> [Int]? {
        HitRatioCurve(samples, groups: 0..<1).map { curve in
            [1, 3, 7].map { Int((100 * curve.hitRatios[$0]).rounded()) }
        }
    }

    @Test func fewReadsGiveNoCurve() { #expect(ratios(sample(reads: 15_000, misses: 0, sampled: 0)) == nil) }

    @Test func aSampleThatIsTooSmallIsScaledUp() {
        #expect(ratios(sample(reads: 1e6, misses: 200_000, sampled: 180_000)) == [60, 80, 90])
    }

    @Test func aKeyThatIsNeverStoredMissesAtEverySize() {
        #expect(ratios(sample(reads: 1e6, misses: 520_000, sampled: 20_000)) == [46, 48, 49])
    }

    @Test func shardsCountByTheirRates() {
        let (busy, quiet) = (
            sample(reads: 1e5, misses: 0, sampled: 0),
            sample(reads: 1e5, misses: 2e4, sampled: 2e4, seconds: 3)
        )
        #expect(ratios(busy, quiet)?[1] == 95)
    }
}
