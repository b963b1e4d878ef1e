import Testing

/// Rare situations in which the node or the judge has been wrong. If a change takes a seed off its situation,
/// `Tests/simulate --situations` finds another.
@Suite struct PinnedSeedTests {
    private func check(_ seed: UInt64, reaches situation: String, with: [Switch] = [], without: [Switch] = [])
    {
        var scenario = Scenario(seed: seed)
        scenario.switches = scenario.switches.subtracting(Switch.allCases.drop { $0 != .defaultOrder }).union(
            with
        )
        .subtracting(without)
        let (findings, situations, _) = Simulation.outcome(of: scenario)
        for finding in findings { Issue.record("\(scenario)\n\(finding)") }
        #expect(situations[situation] != nil, "the seed no longer reaches its situation")
    }

    @Test(arguments: [
        (960_000_022, "CLIENT REPLY drops a reply with a large value"),
        (964_002_958, "a request runs at the earlier time of its step"),
        (964_002_482, "a copy is read during its owner's turn with a write"),
        (1_280_003_343, "a core finds no key with a TTL to evict far above a limit"),
        (960_001_528, "a group gets a key to evict while it is below its limit"),
        (960_000_151, "a group is full at EXEC"),
        (960_000_980, "a group is full just after a RESTORE"),
        (960_000_903, "a group's keys that could be evicted are locked"),
        (960_001_586, "a request arrives while an excess is evicted"),
        (960_000_308, "a shard grows while it counts the keys of its groups"),
        (960_000_938, "a time slice ends within a wave"),
        (964_000_564, "a wave appends to compressed values on a full node"),
        (960_000_599, "a write finds one of its keys expired"),
        (964_003_008, "a write has waited for a lock on a full core with nothing to evict"),
        (960_000_267, "a write is refused because no key is left to evict"),
        (964_002_897, "a write runs on a full node ahead of a step that has been granted the shard"),
        (960_000_455, "a write waits on its own core while keys have read copies"),
        (960_001_378, "an expired entry is watched"),
        (960_001_552, "an expired key is swapped in"),
        (960_000_581, "mail has come while a large request was received"),
        (964_002_374, "the clock is set during CLIENT PAUSE"),
        (960_000_519, "the keys that could be evicted are locked"),
        (964_000_382, "the last requests behind a step run in a turn without mail"),
        (960_000_737, "a write is refused because no key is left to evict"),
    ])
    func withItsOwnSwitches(seed: UInt64, situation: String) { check(seed, reaches: situation) }

    @Test func whileTheClockIsSet() {
        check(
            961_006_163, reaches: "a step gets its time in a wave from before the clock was set back",
            with: [.clockSteps, .wholeShards, .stalls, .deepPipelines, .transactions, .slowCommands],
            without: [
                .calm, .largeLimits, .cluster, .replica, .aof, .memoryLimit, .keyGroup, .largeValues,
                .largeReads, .syncReplicas, .scripts,
            ])
    }

    @Test func withFewKeysInAFullGroup() {
        check(
            964_004_056, reaches: "a waiting write searches a group for rare keys",
            with: [.keyGroup, .memoryLimit, .largeLimits],
            without: [.calm, .largeReads, .replica, .syncReplicas, .aof])
    }

    @Test func aTransactionTakesRoundTripsForEachStoreCommand() {
        check(1_220_001_401, reaches: "a request arrives while an excess is evicted")
    }

    @Test func aScriptWithoutDeclaredKeysIsJudgedOnItsCore() {
        check(
            964_000_148, reaches: "a script that computes its keys meets a full group",
            with: [.keyGroup, .scripts, .computedKeys, .storedResults, .deepPipelines, .transactions],
            without: [.calm])
    }

    @Test func aQueuedScriptLetsOtherWritesEvict() {
        check(
            960_003_001,
            reaches: "a write runs on a full node ahead of a step that has been granted the shard",
            with: [.largeLimits, .memoryLimit], without: [.calm, .compression, .largeValues, .recounts])
    }

    @Test func aWantedReplyIsNotCopiedForALaterSilence() {
        check(
            1_291_003_561, reaches: "a large reply arrives after CLIENT REPLY has silenced later ones",
            with: [.largeLimits, .memoryLimit, .pauses, .deepPipelines, .transactions, .longTransactions],
            without: [.calm])
    }

    /// Without room for all its shares in the block, such a transaction ends the node.
    @Test(arguments: [1, 2, 11, 18] as [UInt64]) func aBatchFillsUpBesideATrackingClient(seed: UInt64) {
        var scenario = Scenario(seed: seed)
        scenario.switches.formUnion([.defaultNode, .idleTracker, .transactions, .longWaves, .smallBounds])
        scenario.bounds = ["HopBatch.requestsMax": 2]
        let outcome = Simulation.outcome(of: scenario)
        for finding in outcome.findings { Issue.record("\(scenario)\n\(finding)") }
        #expect(outcome.smallBounds == scenario.bounds)
    }

    @Test(arguments: [
        (1_443_000_011, "mail has come while a large request was received"),
        (1_440_003_581, "a message waits on a node of one core"),
        (1_440_003_123, "a request finds that an owner has kept its shard"),
        (1_442_000_768, "a pipeline gives up a loan"),
    ])
    func withAllItsSwitches(seed: UInt64, situation: String) {
        let outcome = Simulation.outcome(of: Scenario(seed: seed))
        for finding in outcome.findings { Issue.record("\(finding)") }
        #expect(outcome.situations[situation] != nil, "the seed no longer reaches its situation")
    }

    @Test(
        arguments: [
            (1_440_000_000, nil), (1_440_000_022, nil),
            (1_440_000_030, "a request waits for room to arrive in"),
            (1_440_000_147, nil), (1_440_000_228, "a read waits for room for its reply"),
            (1_440_002_312, "a read across cores runs again for lack of room"),
        ] as [(UInt64, String?)])
    func withASmallBudget(seed: UInt64, situation: String?) {
        var scenario = Scenario(seed: seed)
        scenario.switches.formUnion([.memoryLimit, .smallBounds])
        let outcome = Simulation.outcome(of: scenario)
        for finding in outcome.findings { Issue.record("\(finding)") }
        if let situation {
            #expect(outcome.situations[situation] != nil, "the seed no longer reaches its situation")
        }
    }

    @Test func aClusterThatHasJustComeUp() {
        check(
            280_002_179, reaches: "a request reaches its core before the news that the cluster is up",
            without: Array(Switch.drawnLast))
    }
}
