import Glibc
import Keyspace
import TestSupport
import Testing

@testable import MemoryBudget

/// Wherever the keys lie, several cores keep about those that one core keeps.
struct OneCacheTests {
    enum Placement: CaseIterable {
        case even
        /// The most popular keys share a core.
        case hotTag
        /// Two fifths of the memory is one key that is used all the time.
        case giantKey
        /// The same without a TTL.
        case queue
        /// The popular keys all lie on one core, and then others on another.
        case shift
        /// A busy tenant fills the cache from one core, and a second one begins on another.
        case newTenant
    }

    private static let isLong = unsafe getenv("CORONET_LONG") != nil
    private static let cacheKeys = isLong ? 8000 : 1500
    private static let batch = 16

    private struct Result {
        var percent = 0.0
        var giantLosses = 0
    }

    private func run(_ placement: Placement, _ policy: EvictionPolicy, cores: Int) -> Result {
        let keys = Self.cacheKeys
        let node = ModelNode(cores: cores, limit: keys * 1000 + cores * 4096, policy: policy)
        var (dice, result, hits) = (Dice(seed: 3), Result(), 0)
        let batches = 12 * keys / Self.batch
        for number in 0..<batches {
            let isLate = number >= batches / 4
            var requests = (0..<Self.batch).map { _ -> ModelNode.Request in
                // The product of three uniform numbers favours the small ones.
                let rank = (0..<2).reduce(dice.below(8 * keys)) { product, _ in
                    product * dice.below(1000) / 1000
                }
                switch placement {
                case .hotTag: return .init(key: rank, core: rank < keys / 2 ? 0 : rank)
                case .shift: return .init(key: isLate ? -1 - rank : rank, core: isLate ? 1 : 0)
                case .newTenant where isLate && dice.below(2) == 0: return .init(key: -1 - rank / 2, core: 1)
                case .newTenant: return .init(key: rank, core: 0)
                default: return .init(key: rank, core: rank)
                }
            }
            if placement == .giantKey || placement == .queue {
                let life: Int64? = placement == .queue ? nil : 1_000_000
                requests.append(
                    ModelNode.Request(
                        key: .max, core: 0, bytes: keys * 400, secondsToLive: life, isWrite: true))
            }
            let found = node.run(requests, takingMillis: 300_000 / Int64(batches))
            if number >= batches / 2 { hits += found.prefix(Self.batch).count { $0 } }
            if number > 0, found.dropFirst(Self.batch) == [false] { result.giantLosses += 1 }
        }
        #expect(node.refusals == 0 && node.owedBytes == node.debts.reduce(0, +))
        #expect(node.usedBytesMax <= node.limit + node.limit / 64, "on \(cores) cores")
        result.percent = Double(hits) * 100 / Double((batches - batches / 2) * Self.batch)
        return result
    }

    /// Small keys on one core are read again and again, while large values pass through another.
    @Test(arguments: [EvictionPolicy.allKeysRandom, .allKeysLRM])
    func smallKeysGoNoSoonerBesideLargeOnes(_ policy: EvictionPolicy) {
        let misses = [1, 2, 8].map { cores in
            let node = ModelNode(cores: cores, limit: 16 << 20, policy: policy)
            return (0..<1500).reduce(0) { misses, number in
                let small = (0..<10).map {
                    ModelNode.Request(key: (number * 10 + $0) % 500, core: 0, bytes: 10)
                }
                let large = ModelNode.Request(key: -1 - number, core: 1, bytes: 100_000)
                return misses + node.run(small + [large], takingMillis: 100).dropLast().count { !$0 }
            }
        }
        #expect(misses.allSatisfy { $0 < misses[0] * 5 / 4 }, "\(misses)")
    }

    /// The quick tier has each policy with one placement, and takes the placements in turn.
    static let cases = EvictionPolicy.allCases.filter { $0 != .noEviction }.enumerated().flatMap {
        index, policy in
        let placements = Placement.allCases
        return (isLong ? placements : [placements[index % placements.count]]).map { (policy, $0) }
    }

    @Test(arguments: cases)
    func theHitRatioIsThatOfOneCore(_ policy: EvictionPolicy, _ placement: Placement) {
        let one = run(placement, policy, cores: 1)
        for cores in Self.isLong ? [2, 8] : [8] {
            let many = run(placement, policy, cores: cores)
            #expect(many.percent >= one.percent - (Self.isLong ? 1.5 : 2.5), "on \(cores) cores")
            let isByChance = policy == .allKeysRandom || policy == .volatileRandom
            #expect(many.giantLosses <= (isByChance ? 2 * one.giantLosses + 12 : 0), "on \(cores) cores")
        }
    }
}
