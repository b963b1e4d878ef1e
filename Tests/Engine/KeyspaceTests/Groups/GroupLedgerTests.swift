import Testing

@testable import Keyspace

/// `other`, and a group for each prefix.
func groupRules(_ prefixes: [String]) -> [KeyGroupRule] {
    [.other] + prefixes.map { KeyGroupRule(name: $0, prefix: bytes($0), reservedBytes: 1) }
}

/// A shard whose `checkInvariants` also counts its key groups again.
func makeGroupedShard() -> Shard {
    var shard = makeShard()
    shard.setKeyGroups(groupRules(["k", "key:1", "l", "s"]))
    shard.setEvictionRules(EvictionRules(policy: .allKeysLRU))
    shard.startCurve(at: start)
    return shard
}

struct GroupLedgerTests {
    @Test func theTreeFindsWhatASearchOfAllPrefixesFinds() {
        var dice = Dice(seed: freshSeed("prefix tree"))
        func text(_ lengths: ClosedRange<Int>) -> [UInt8] {
            (0..<lengths.lowerBound + dice.below(lengths.count)).map { _ in
                [0, 97, 97, 97, 97, 255][dice.below(6)]
            }
        }
        for count in [0, 1, 2, 5, 20, 300] {
            let prefixes = Array(Set((0..<count).map { _ in text(1...12) }))
            let tree = PrefixTree(prefixes.indices.map { (prefixes[$0], $0 + 1) })
            for _ in 0..<300 {
                let key = text(0...14)
                let longest = prefixes.indices.filter { key.starts(with: prefixes[$0]) }
                    .max { prefixes[$0].count < prefixes[$1].count }
                let found = tree.group(of: ByteRun(key.raw))
                #expect(found == longest.map { $0 + 1 } ?? 0, "\(key)")
            }
        }
    }

    @Test func theNodesOwnKeysAreInNoGroup() {
        var shard = makeShard()
        shard.setKeyGroups(groupRules(["_", "__region__:x"]))
        let groups = ["_a", "__region__:x", "__coronet_partial__:x"].map { shard.keyGroup(of: bytes($0).raw) }
        #expect(groups == [1, 0, 0])
    }

    @Test func aRecountTakesSlicesAndSeesWhatChangesMeanwhile() {
        var shard = makeShard()
        var dice = Dice(seed: 3)
        for number in 0..<3000 { shard.set(bytes("a\(number)"), [1], in: number % 3 == 0 ? db1 : db0) }
        shard.setKeyGroups(groupRules(["a1", "a"]))
        var slices = 0
        while shard.isRecountingGroups {
            shard.recountGroups(buckets: 4)
            slices += 1
            for _ in 0..<20 {
                let key = bytes("a\(dice.below(6000))")
                if dice.below(3) > 0 {
                    shard.set(key, Array(repeating: 1, count: dice.below(200)))
                } else if let id = shard.look(key) {
                    shard.remove(id, in: db0)
                }
            }
            if slices == 20 { shard.swap(db0, db1, at: start) }
        }
        let counted = shard.footprint(ofGroup: 1).keys + shard.footprint(ofGroup: 2).keys
        #expect(slices > 50 && counted == shard.keyCount)
        #expect(shard.checkInvariants() == [])
    }

    @Test func aRecountMeasuresChangesAsAShardWithoutOneDoes() {
        var counted = makeShard()
        var counting = makeShard()
        var dice = Dice(seed: freshSeed("changes during a recount"))
        func change(_ key: [UInt8], to length: Int, on shard: inout Shard) {
            if length % 3 > 0 {
                shard.set(key, Array(repeating: 1, count: length))
            } else if let id = shard.look(key) {
                shard.remove(id, in: db0)
            }
        }
        func changeBoth(times: Int) {
            for _ in 0..<times {
                let (key, length) = (bytes("a\(dice.below(3000))"), dice.below(300))
                change(key, to: length, on: &counted)
                change(key, to: length, on: &counting)
            }
        }
        counted.setKeyGroups(groupRules(["a1"]))
        changeBoth(times: 5000)
        counting.setKeyGroups(groupRules(["a1"]))
        let offset = counted.usedBytes(of: .group(1)) - counting.netStoredBytes(of: .group(1))
        var offsets: [Int] = []
        while counting.isRecountingGroups {
            counting.recountGroups(buckets: 4)
            changeBoth(times: 20)
            offsets.append(counted.usedBytes(of: .group(1)) - counting.netStoredBytes(of: .group(1)))
        }
        #expect(offsets.count > 20 && Set(offsets) == [offset])
    }

    @Test(arguments: EvictionPolicy.allCases.filter { $0 != .noEviction })
    func evictionStopsAtAGroupsFloor(policy: EvictionPolicy) {
        var shard = makeShard()
        shard.setEvictionRules(EvictionRules(policy: policy))
        shard.setKeyGroups(groupRules(["a"]))
        for number in 100..<300 {
            for prefix in ["a", "b"] {
                shard.set(
                    bytes("\(prefix)\(number)"), [1], in: number % 2 == 0 ? db1 : db0,
                    expiry: .at(start + 9000))
            }
        }
        shard.setBounds(ofGroup: 1, floor: shard.footprint(ofGroup: 1).bytes / 2, ceiling: .max)
        while let victim = shard.chooseVictim(at: start) { shard.evict(victim) }
        let left = [shard.footprint(ofGroup: 0).keys, shard.footprint(ofGroup: 1).keys, shard.evictableCount]
        #expect(left == [0, 100, 0])
        #expect(shard.checkInvariants() == [])
    }

    @Test func anAgeInTicksIsToldAsATime() {
        var timeline = TickTimeline()
        for second in 0..<5000 { timeline.note(ticks: UInt64(10 * second), at: start + Int64(1000 * second)) }
        for ago in [1, 100, 4000] {
            let millis = timeline.millis(
                sinceTick: UInt64(50_000 - 10 * ago), ticksNow: 50_000, at: start + 5_000_000)
            #expect(abs(millis - 1000 * ago) < 100)
        }
    }
}
