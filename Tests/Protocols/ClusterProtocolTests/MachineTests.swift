import Reactor
import ReplicationProtocol
import Testing
import Wire

@testable import ClusterProtocol

/// One machine in a cluster of the primaries a, b and c, with replicas d and e of a, and f of b.
private final class Fixture {
    let machine: ClusterMachine
    var actions: [ClusterAction] = []

    static func name(_ letter: Character) -> String { String(repeating: letter, count: 40) }

    static func file(of myself: Character) -> String {
        let roles = [
            "master - 0 0 1 connected 0-99", "master - 0 0 2 connected 100-199",
            "master - 0 0 3 connected 200-16383",
            "slave \(name("a")) 0 0 0 connected", "slave \(name("a")) 0 0 0 connected",
            "slave \(name("b")) 0 0 0 connected",
        ]
        return zip("abcdef", roles).map { "\(name($0)) \($0):1@2 \($0 == myself ? "myself," : "")\($1)\n" }
            .joined()
            + "vars currentEpoch 3 lastVoteEpoch 0\n"
    }

    init(_ myself: Character, file: String? = nil, hasData: Bool = true) throws {
        machine = ClusterMachine(
            try NodesFile(parsing: file ?? Self.file(of: myself)), options: ClusterOptions(),
            random: SimulatedRandom(seed: 1))
        machine.start(occupied: hasData ? machine.myself.slots : .empty, isDurable: true)
        run(millis: 100)
        if hasData {
            machine.replication = ReplicationStatus(offset: 50, isLinkUp: true, millisSinceContact: 0)
        }
        run(millis: 2000)
    }

    func member(_ letter: Character) throws -> Member { try machine.member(named: Self.name(letter)) }

    func run(millis: Int) {
        for _ in 0..<millis / 100 {
            machine.now += 100
            // Votes are requested only on links that are connected.
            if machine.election != nil {
                for peer in machine.peers { peer.isConnected = peer.outbound != nil }
            }
            machine.tick()
            actions += machine.takeActions()
        }
    }

    /// Delivers a message that agrees with the machine's view, except as `edit` changes it.
    func hear(
        _ kind: BusMessage.Kind, from letter: Character, on link: LinkID? = nil,
        _ edit: (inout BusMessage) -> Void = { _ in }
    ) throws {
        let sender = try member(letter)
        let head = machine.primary(of: sender) ?? sender
        var message = BusMessage(
            kind: kind, sender: sender.id, currentEpoch: machine.config.currentEpoch,
            configEpoch: head.configEpoch,
            slots: head.slots, primaryID: sender.primaryID, body: kind == .pong ? .heartbeat(.init()) : .empty
        )
        edit(&message)
        machine.receive(message, on: link ?? machine.accepted(peerIP: "", localIP: ""))
        actions += machine.takeActions()
    }

    func fail(_ letter: Character) throws {
        let id = try member(letter).id
        try hear(.fail, from: "c") { $0.body = .fail(id) }
    }

    /// What has been sent on a member's present links.
    func bodies(_ kind: BusMessage.Kind, to letter: Character) throws -> [BusMessage.Body] {
        let member = try member(letter)
        return try actions.compactMap { action in
            guard case .send(let link, let frame, _) = action,
                link == member.outbound || link == member.inbound,
                let message = try BusMessage.parse(frame.span.raw)?.message, message.kind == kind
            else { return nil }
            return message.body
        }
    }

    func sent(_ kind: BusMessage.Kind) -> Int { machine.sentCounts[kind] ?? 0 }
}

@Suite struct ClusterMachineTests {
    @Test func aVoteWaitsForTheDiskAndIsNotRepeatedAfterARestart() throws {
        let voter = try Fixture("b")
        try voter.hear(.voteRequest, from: "d") { $0.currentEpoch = 4 }
        #expect(voter.sent(.vote) == 0)
        try voter.fail("a")
        let before = voter.machine.fileVersion
        try voter.hear(.voteRequest, from: "d")
        var required = 0
        if case .send(_, _, let version) = voter.actions.last { required = version }
        #expect(voter.sent(.vote) == 1 && required > before)

        let restarted = try Fixture("b", file: voter.machine.fileText)
        try restarted.hear(.voteRequest, from: "e")
        #expect(restarted.sent(.vote) == 0)
        try restarted.hear(.voteRequest, from: "e") { ($0.currentEpoch, $0.configEpoch) = (5, 0) }
        #expect(restarted.sent(.vote) == 0 && restarted.sent(.update) == 1)
        try restarted.hear(.voteRequest, from: "e")
        #expect(restarted.sent(.vote) == 1)
    }

    @Test func aReplicaThatIsBehindWaitsAndNeedsDistinctVotesOfPrimaries() throws {
        let replica = try Fixture("d")
        try replica.hear(.pong, from: "e") { $0.offset = 51 }
        try replica.fail("a")
        replica.run(millis: 1000)
        #expect(replica.sent(.voteRequest) == 0)
        replica.run(millis: 400)
        for voter in "bbf" { try replica.hear(.vote, from: voter) }
        try replica.hear(.vote, from: "c") { $0.currentEpoch = 3 }
        #expect(replica.machine.myself.isReplica)
        try replica.hear(.vote, from: "c")
        #expect(
            replica.actions.contains(.becomePrimary)
                && replica.machine.routingTable().served == SlotSet(0...99))
    }

    @Test func groupsThatFailTogetherStandInTurn() throws {
        let replica = try Fixture("f")
        let ids = try "ab".map { try replica.member($0).id }
        try replica.hear(.fail, from: "c") { $0.body = .failures(ids) }
        replica.run(millis: 300)
        #expect(replica.sent(.voteRequest) == 0)
        try replica.hear(.pong, from: "d") { ($0.primaryID, $0.configEpoch, $0.currentEpoch) = (nil, 4, 4) }
        #expect(replica.machine.election?.epoch == 5)
    }

    @Test(arguments: [("f", true), ("e", false)] as [(Character, Bool)])
    func anElectionIsRepeatedEarlyOnlyIfAnotherGroupSplitTheVotes(rival: Character, isRepeated: Bool) throws {
        let replica = try Fixture("d")
        try replica.fail("a")
        replica.run(millis: 300)
        try replica.hear(.voteRequest, from: rival)
        replica.run(millis: 1500)
        #expect(replica.machine.election?.epoch == (isRepeated ? 5 : 4))
    }

    @Test func onlyTheSameReplicaGetsASecondVoteAtOnce() throws {
        let voter = try Fixture("b")
        try voter.fail("a")
        try voter.hear(.voteRequest, from: "d") { $0.currentEpoch = 4 }
        try voter.hear(.voteRequest, from: "e") { $0.currentEpoch = 5 }
        #expect(voter.sent(.vote) == 1)
        try voter.hear(.voteRequest, from: "d") { $0.currentEpoch = 6 }
        #expect(voter.sent(.vote) == 2)
    }

    @Test func aRedisMemberGetsOneFailMessageForEachFailure() throws {
        let node = try Fixture("a")
        try node.hear(.pong, from: "b")
        try node.hear(.pong, from: "c") { $0.isCoronet = false }
        let ids = try "ef".map { try node.member($0).id }
        node.machine.undeclaredFailures = Set(ids)
        node.run(millis: 100)
        #expect(try node.bodies(.fail, to: "b") == [.failures(ids)])
        #expect(try node.bodies(.fail, to: "c") == ids.map { .fail($0) })
    }

    @Test func gossipInALargeClusterIsShortButNamesMissedFailures() throws {
        let names = (0..<300).map { String(repeating: "0", count: 36) + "\(1000 + $0)" }
        let more = names.map { "\($0) x:1@2 slave \(Fixture.name("c")) 0 0 0 connected\n" }.joined()
        let node = try Fixture("a", file: more + Fixture.file(of: "a"))
        try node.fail("f")
        let failed = try node.member("f")
        let suspicion = BusMessage.Gossip(
            id: failed.id, pingSentSeconds: 0, pongReceivedSeconds: 0, address: failed.address,
            flags: .suspected)
        for (isCoronet, count) in [(true, 11), (false, 30)] {
            try node.hear(.ping, from: "b") {
                ($0.isCoronet, $0.body) = (isCoronet, .heartbeat(.init(gossip: [suspicion])))
            }
            var gossip: [BusMessage.Gossip] = []
            if case .heartbeat(let reply) = try node.bodies(.pong, to: "b").last { gossip = reply.gossip }
            #expect(gossip.count == count)
            #expect(!isCoronet || gossip.contains { $0.id == failed.id && $0.flags.has(.failed) })
        }
    }

    @Test(arguments: [nil, 200_000] as [Int64?])
    func anEmptyOrStaleReplicaDoesNotStand(silence: Int64?) throws {
        let replica = try Fixture("d")
        replica.machine.replication.millisSinceContact = silence
        try replica.fail("a")
        replica.run(millis: 3000)
        #expect(replica.sent(.voteRequest) == 0)
    }

    /// The replica is cut off from its primary only, so it never clears the flag.
    @Test(arguments: [false, true])
    func aCopyGrowsOldOnlyWhileOthersReachItsPrimary(isReached: Bool) throws {
        let replica = try Fixture("d")
        try replica.fail("a")
        let head = try replica.member("a")
        replica.machine.now += 200_000
        replica.machine.replication.millisSinceStream = 200_000
        let entry = BusMessage.Gossip(
            id: head.id, pingSentSeconds: isReached ? 0 : 1, pongReceivedSeconds: 1, address: head.address,
            flags: .primary)
        try replica.hear(.pong, from: "b") { $0.body = .heartbeat(.init(gossip: [entry])) }
        #expect(replica.machine.cannotStand == isReached)
    }

    @Test(arguments: [
        (starts: 1, isCoronet: true), (starts: 100, isCoronet: true), (starts: 0, isCoronet: false),
    ])
    func aVoterWaitsOnlyForALoadThatGoesOn(starts: Int64, isCoronet: Bool) throws {
        let voter = try Fixture("b")
        (voter.machine.options.nodeTimeout, voter.machine.options.savedWritesTimeout) = (2000, 20_000)
        try voter.hear(.pong, from: "a") { ($0.stopsWithData, $0.offset) = (true, 60) }
        try voter.hear(.pong, from: "d") { ($0.isCoronet, $0.offset) = (isCoronet, 50) }
        try voter.fail("a")
        let (head, replica) = try (voter.member("a"), voter.member("d"))
        #expect(voter.machine.isWithheld(replica, under: head))
        // A Redis replica would be too old after 22 s.
        for second in 0..<Int64(isCoronet ? 30 : 12) {
            voter.machine.now += 1000
            guard starts > 0 else { continue }
            try voter.hear(.pong, from: "a") { ($0.restartFlags, $0.offset) = (.loading, second % starts) }
        }
        #expect(voter.machine.isWithheld(replica, under: head) == (starts == 1))
    }

    @Test(arguments: 1...40 as ClosedRange<UInt64>)
    func aStopHoldsInAnyOrderOfTheTwoLinksUntilThePrimaryIsBack(seed: UInt64) throws {
        var random = SimulatedRandom(seed: seed)
        let voter = try Fixture("b")
        let (machine, head, replica) = try (voter.machine, voter.member("a"), voter.member("d"))
        let links = [machine.accepted(peerIP: "", localIP: ""), try #require(head.outbound)]
        // Whether each message says that the primary stops. Only its own link is sure to carry that.
        var unread = [1, 0].map {
            Array(repeating: false, count: random.below(3))
                + Array(repeating: true, count: $0 + random.below(2))
        }
        while let index = unread.indices.filter({ !unread[$0].isEmpty }).randomElement(using: &random) {
            let stops = unread[index].removeFirst()
            machine.now += Int64(random.below(2))
            try voter.hear(.pong, from: "a", on: links[index]) { ($0.stopsWithData, $0.offset) = (stops, 60) }
        }
        #expect(machine.isWithheld(replica, under: head))

        for link in links { machine.disconnected(link) }
        voter.run(millis: 200)
        let redialled = try #require(head.outbound)
        try voter.hear(.pong, from: "a", on: seed % 2 == 0 ? redialled : nil)
        #expect(!machine.isWithheld(replica, under: head))
    }

    @Test(arguments: [false, true])
    func aForcedRequestEndsTheWaitUnlessValkeyMayHaveSentItByItself(isValkey: Bool) throws {
        let voter = try Fixture("b")
        voter.machine.options.savedWritesTimeout = 20_000
        try voter.hear(.pong, from: "a") { ($0.stopsWithData, $0.offset) = (true, 60) }
        try voter.fail("a")
        try voter.hear(.voteRequest, from: "d") {
            ($0.isCoronet, $0.isForced, $0.offset) = (false, true, 50)
            if isValkey { $0.flags.insert(.hasFailedPrimary) }
        }
        #expect(voter.sent(.vote) == (isValkey ? 0 : 1))
    }

    @Test func aRestartedPrimaryYieldsOnlyToAReplicaWithData() throws {
        for offset: Int64 in [0, 7] {
            let primary = try Fixture("b", hasData: false)
            #expect(primary.machine.refusesSync && !primary.machine.isUp)
            try primary.hear(.pong, from: "f") { $0.offset = offset }
            primary.run(millis: 100)
            let yields = offset > 0
            #expect(
                [primary.sent(.fail) > 0, primary.machine.refusesSync, !primary.machine.isUp] == [
                    yields, yields, yields,
                ])
        }
    }

    @Test func aLinkThatWasUpOnlyBetweenTwoTicksLeavesACopy() throws {
        let replica = try Fixture("d", hasData: false)
        replica.machine.replication = ReplicationStatus(offset: 50, millisSinceContact: 0, hasSynced: true)
        replica.run(millis: 100)
        #expect(replica.machine.advertisedOffset == 50)
    }

    @Test func aRestartedPrimaryWaitsForAReplicaThatLoads() throws {
        let primary = try Fixture("b", hasData: false)
        try primary.hear(.pong, from: "f") { $0.restartFlags = [.reportsCopy, .loading] }
        primary.run(millis: 500)
        #expect(primary.machine.routingTable().isRecovering && primary.sent(.fail) == 0)
        try primary.hear(.pong, from: "f") {
            $0.restartFlags = [.reportsCopy, .hasLoadedCopy]
            $0.body = .heartbeat(.init(copy: DataCopy(source: .file, hasKeys: true)))
        }
        primary.run(millis: 100)
        #expect(primary.sent(.fail) > 0 && primary.machine.restartFlags.contains(.yielding))
    }

    @Test(arguments: [(0, true, true), (0, false, false), (100, true, false)])
    func aLoadedCopyStandsOnlyForItsOwnYieldingPrimary(slot: Int, isYielding: Bool, stands: Bool) throws {
        let replica = try Fixture("d", hasData: false)
        replica.machine.start(occupied: SlotSet(slot...slot), isDurable: false)
        let id = try replica.member("a").id
        try replica.hear(.fail, from: "a") {
            ($0.body, $0.restartFlags) = (.fail(id), isYielding ? [.recovering, .yielding] : .recovering)
        }
        replica.run(millis: 1500)
        #expect((replica.sent(.voteRequest) > 0) == stands)
    }

    @Test func restartStateAndOpenSlotsSurviveEncoding() throws {
        let machine = try Fixture("a").machine
        let copy = DataCopy(source: .file, hasKeys: true, position: .init(id: Fixture.name("1"), offset: 9))
        let open = [OpenSlot(slot: 16383, isImporting: true, peer: machine.id)]
        var message = machine.message(.ping, .heartbeat(.init(copy: copy, openSlots: open)))
        message.restartFlags = [.reportsCopy, .hasLoadedCopy]
        let frame = message.encoded()
        let parsed = try BusMessage.parse(frame.span.raw)?.message
        #expect(parsed == message)
    }

    @Test func openSlotsFollowAFailoverOfTheOtherSide() throws {
        let node = try Fixture("b")
        let (old, new) = (try node.member("a"), try node.member("d"))
        (node.machine.config.importing[5], node.machine.config.migrating[100]) = (old.id, old.id)
        try node.hear(.pong, from: "d") { ($0.primaryID, $0.configEpoch, $0.currentEpoch) = (nil, 4, 4) }
        #expect(new.slots == SlotSet(0...99) && node.machine.openSlots.map(\.peer) == [new.id, new.id])
    }

    @Test func aReturningPrimaryCannotWinAnEpochTie() throws {
        for isReturning in [true, false] {
            let primary = try Fixture("b", hasData: !isReturning)
            primary.machine.myself.configEpoch = 3
            try primary.hear(.pong, from: "c")
            #expect(primary.machine.myself.configEpoch == (isReturning ? 3 : 4))
        }
    }

    @Test func theOrderOfFailoverNewsDoesNotMatter() throws {
        let sibling = try Fixture("e")
        let (old, new) = (try sibling.member("a"), try sibling.member("d"))
        try sibling.hear(.pong, from: "a") { ($0.primaryID, $0.configEpoch) = (new.id, 4) }
        try sibling.hear(.pong, from: "d") { ($0.primaryID, $0.configEpoch) = (old.id, 1) }
        #expect(sibling.machine.isUp && new.slots == SlotSet(0...99))
        #expect(sibling.actions.contains(.follow(host: "d", port: 1)))
    }

    @Test func onlyTheSpareReplicaWithTheSmallestIDMigrates() throws {
        for (letter, barrier, moves) in [("d", 1, true), ("e", 1, false), ("d", 2, false)]
            as [(Character, Int, Bool)]
        {
            let replica = try Fixture(letter)
            replica.machine.options.migrationBarrier = barrier
            try replica.fail("f")
            replica.run(millis: 6500)
            #expect(replica.actions.contains(.follow(host: "b", port: 1)) == moves)
            // Its data is still the other group's.
            #expect(replica.machine.hasCopy == !moves)
        }
    }

    @Test func anAbandonedManualFailoverResumesWritesOnlyAfterTheReplicaGaveUp() throws {
        let primary = try Fixture("a")
        try primary.hear(.manualFailover, from: "d")
        #expect(!primary.machine.message(.ping).isPaused)
        primary.machine.writesPaused(at: 77)
        #expect(primary.machine.message(.ping).isPaused && primary.machine.message(.ping).offset == 77)
        primary.run(millis: 9000)
        #expect(!primary.actions.contains(.resumeWrites))
        primary.run(millis: 1000)
        #expect(primary.actions.contains(.resumeWrites))
    }

    @Test func aReplicaTakesOverOnlyWhenItsPrimaryAsksAndItIsAble() throws {
        let changes: [(ClusterMachine) -> Void] = [
            { $0.isStopping = true }, { $0.replication.isLinkUp = false },
            { $0.options.neverFailsOver = true },
        ]
        for change in changes {
            let replica = try Fixture("d")
            change(replica.machine)
            try replica.hear(.manualFailover, from: "a")
            #expect(replica.machine.manualFailover == nil && !replica.machine.message(.ping).canTakeOver)
        }
        let replica = try Fixture("d")
        let frame = replica.machine.message(.vote).encoded()
        let heard = try BusMessage.parse(frame.span.raw)?.message
        #expect(heard?.canTakeOver == true && heard?.restartFlags == replica.machine.restartFlags)
        try replica.hear(.manualFailover, from: "b")
        #expect(replica.machine.manualFailover == nil)
        try replica.hear(.manualFailover, from: "a")
        #expect(replica.sent(.manualFailover) == 1 && replica.machine.manualFailover?.isForced == false)
    }

    @Test(arguments: [false, true]) func aDepartingPrimaryAsksOnlyItsBestReplica(isAnswered: Bool) throws {
        let primary = try Fixture("a")
        let replicas = try ["d", "e"].map(primary.member)
        for replica in replicas { (replica.isConnected, replica.isCoronet) = (true, true) }
        primary.machine.depart()
        for (offset, replica) in replicas.enumerated() {
            (replica.canTakeOver, replica.offset) = (true, Int64(offset))
            (replica.pongReceivedAt, replica.pingSentAt) = (primary.machine.now, nil)
        }
        primary.run(millis: 100)
        #expect(try primary.bodies(.manualFailover, to: "e").count == 1)
        if isAnswered { try primary.hear(.manualFailover, from: "e") }
        #expect(!primary.actions.contains(.departed))
        primary.run(millis: 10_200)
        #expect(primary.sent(.manualFailover) == 1 && primary.actions.count { $0 == .departed } == 1)
    }

    @Test func publishedMessagesReachEveryPeerAndAreDelivered() throws {
        let node = try Fixture("a")
        node.machine.publish(channel: [1], payload: [2])
        try node.hear(.publish, from: "b") { $0.body = .publish(channel: [3], payload: [4]) }
        #expect(
            node.sent(.publish) == 5
                && node.actions.last == .deliver(channel: [3], payload: [4], isSharded: false))
    }
}
