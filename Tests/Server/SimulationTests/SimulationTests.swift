import Commands
import TestSupport
import Testing

@testable import Node

/// The simulation on fixed seeds. `Tests/simulate` runs new ones.
@Suite struct SimulationTests {
    @Test(arguments: 0..<8) func theJudgeFindsNothing(part: UInt64) {
        for seed in (1 + 20 * part...20 * (part + 1)).prefix(isTour ? 1 : 20) {
            let scenario = Scenario(seed: seed)
            for finding in Simulation.run(scenario) { Issue.record("\(scenario)\n\(finding)") }
        }
    }

    /// Rare situations, which few seeds reach.
    @Test(
        .slow,
        arguments: [
            (62_001_190, "a step catches up during a wave from before the clock was set back"),
            (210_004_293, "the clock is set back during CLIENT PAUSE"),
            (200_000_036, "a step has locked all keys that could be evicted for its result"),
            (101_000_369, "the same in a key group"),
            (250_006_988, "a script that computes its keys writes to a full key group"),
            (260_001_616, "one wave appends to many compressed values on a full node"),
            (260_009_569, "a wave with an earlier time waits behind a SORT with a pattern"),
            (280_002_179, "a script reaches its core before the news that the cluster is up"),
            (
                280_004_127,
                "a time slice ends with a wave's last message, and mail comes during the next turn"
            ),
            (290_013_587, "a key group becomes full between MULTI and EXEC"),
            (310_006_137, "a write passes the limit of a key group just after a RESTORE"),
            (340_009_924, "the last requests behind a step for the whole shard run in a turn without mail"),
            (370_006_479, "RANDOMKEY finds a key expired at a time from before the clock was set back"),
            (380_015_330, "a write to a key with read copies waits behind TAG.INVALIDATE on its own core"),
            (420_002_452, "a queue of steps locks all keys that could be evicted"),
            (420_007_863, "the source of a BITOP expires before the result is in the AOF"),
            (
                430_029_694,
                "a request is received behind a large one in the middle of a turn, after more mail has come"
            ),
            (450_000_819, "a DEL finds a key expired that was so when it was watched"),
            (
                470_002_168,
                "writes wait behind a relay for less than a millisecond, on a core with nothing to evict"
            ),
            (480_026_667, "a key is to be evicted when only the later of a relay's two readers has run"),
            (850_002_057, "a copy is read while its owner stalls after a write that has changed nothing"),
        ])
    func theJudgeFindsNothing(seed: UInt64, situation: String) {
        var scenario = Scenario(seed: seed)
        scenario.switches.subtract(Switch.drawnLast)
        for finding in Simulation.run(scenario) { Issue.record("\(situation)\n\(finding)") }
    }

    @Test(
        .slow,
        arguments: [
            (610_001_124, "waiting writes and a debt search a key group for the same rare keys"),
            (640_007_059, "a core stalls right after it has evicted the node's last key"),
            (640_008_439, "a key group gets its only evictable key while it is below its limit"),
            (730_000_475, "a key group's limit is lowered while its keys are still being counted"),
            (920_006_959, "a transaction swaps in an expired key, which goes right after it"),
            (710_005_680, "CLIENT REPLY drops replies with large values"),
        ])
    func theJudgeFindsNothingAtALimit(seed: UInt64, situation: String) {
        var scenario = Scenario(seed: seed)
        scenario.switches.remove(.recounts)
        if seed == 610_001_124 { scenario.switches.remove(.longTransactions) }
        for finding in Simulation.run(scenario) { Issue.record("\(situation)\n\(finding)") }
    }

    @Test(.slow, arguments: [800_000_537, 800_000_565, 800_000_616] as [UInt64])
    func writesDoNotWaitForWhatARecountFinds(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.switches.formUnion([.keyGroup, .loweredLimits, .calm, .recounts])
        for finding in Simulation.run(scenario) { Issue.record("\(finding)") }
    }

    @Test(.slow, arguments: [890_001_462, 910_001_761, 911_003_193] as [UInt64])
    func aWatchSeesAWriteToAnExpiredKey(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        if seed == 910_001_761 { scenario.switches.formUnion([.transactions, .earlyWatches, .clockSteps]) }
        for finding in Simulation.run(scenario) { Issue.record("\(finding)") }
    }

    @Test(
        .slow,
        arguments: [
            (930_005_961, "a request arrives in pieces while an excess is evicted"),
            (940_003_008, "a pipeline fills a key group whose keys are still being counted"),
            (940_005_043, "a key group seems to have a key to evict, but the node has none"),
            (940_006_858, "a core stalls right after a command has removed the node's last evictable key"),
            (950_002_387, "a core counts large client buffers and evicts for them within one turn"),
            (950_002_756, "a key group is full before some cores have had a turn"),
        ])
    func theJudgeFindsNothingWithAllSwitchesDrawn(seed: UInt64, situation: String) {
        for finding in Simulation.run(Scenario(seed: seed)) { Issue.record("\(situation)\n\(finding)") }
    }

    @Test func everyCommandIsSentOrExcused() {
        let sent = Set((Template.common + Template.rare).map(\.command) + Template.sentOtherwise)
        let excused = Set(Template.excused.flatMap(\.commands))
        #expect(CommandID.allCases.filter { !sent.contains($0) && !excused.contains($0) } == [])
        #expect(sent.intersection(excused) == [])
    }

    /// A new feature does not compile here before it has a switch or a reason.
    @Test(arguments: Feature.allCases) func everyFeatureIsSwitchedOnOrExcused(feature: Feature) {
        let name: Switch
        switch feature {
        case .keyGroups: name = .keyGroup
        case .memory: name = .memoryLimit
        case .compression: name = .compression
        case .aof, .diskWaits: name = .aof
        case .cluster: name = .cluster
        case .snapshots: name = .snapshots
        case .pause: name = .pauses
        case .blocking: name = .blocking
        case .replication: name = .replica
        case .caching: name = .readCopies
        // They need several primaries, and have simulations of their own in NodeTests.
        case .regions, .migration: return
        }
        #expect((1...160).contains { Scenario(seed: $0)[name] })
    }
}
