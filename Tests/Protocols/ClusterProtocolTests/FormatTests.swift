import Reactor
import Testing
import Wire

@testable import ClusterProtocol

@Suite struct ClusterFormatTests {
    private static let (a, b) = (String(repeating: "a", count: 40), String(repeating: "b", count: 40))

    private func parse(_ bytes: [UInt8]) throws -> (message: BusMessage?, length: Int)? {
        try BusMessage.parse(bytes.span.raw)
    }

    private func samples() throws -> [BusMessage] {
        let (a, b) = (try #require(NodeID(Self.a)), try #require(NodeID(Self.b)))
        let address = MemberAddress(ip: "::1", port: 7000, busPort: 17000)
        let gossip = BusMessage.Gossip(
            id: b, pingSentSeconds: 1, pongReceivedSeconds: 2, address: address, flags: .suspected)
        let layout = MemberLayout(
            coreCount: 4, corePortBase: 7001, otherCorePortBase: 8001, stripeWidth: 2, weight: 3,
            zone: "east-1")
        let bodies: [(BusMessage.Kind, BusMessage.Body)] = [
            (.ping, .heartbeat(.init(gossip: [gossip], hostname: "cache-01", layout: layout))),
            (.fail, .fail(b)), (.fail, .failures([a, b])),
            (.publish, .publish(channel: [], payload: [0, 255])), (.update, .update(b, configEpoch: 9, .all)),
            (.vote, .empty),
        ]
        return bodies.map { kind, body in
            BusMessage(
                kind: kind, sender: a, currentEpoch: .max, configEpoch: 7, slots: SlotSet(9...70), offset: 5,
                primaryID: b,
                address: address, otherPort: 8000, flags: .replica, isPaused: true, body: body)
        }
    }

    @Test func framesSurviveCuttingAndGluing() throws {
        for message in try samples() {
            let frame = message.encoded()
            let parsed = try parse(frame + frame)
            #expect(parsed?.message == message && parsed?.length == frame.count)
            let early = try frame.indices.filter { try parse(Array(frame[..<$0])) != nil }
            #expect(early.isEmpty)
        }
    }

    @Test func aDamagedFrameIsRefusedOrReadConsistently() throws {
        let frame = try samples()[0].encoded()
        var refused = 0
        for index in frame.indices where index < 80 || index >= 2128 {
            var damaged = frame
            damaged[index] ^= 0x84
            guard let message = (try? parse(damaged))?.message else {
                refused += 1
                continue
            }
            #expect(try parse(message.encoded())?.message == message)
        }
        #expect(refused > 120)
    }

    @Test func nodeIDsAreCheckedAndOrderedLikeTheirText() throws {
        let middle = try #require(NodeID(Self.b))
        for position in [0, 7, 8, 23, 39] {
            for byte in UInt8.min...UInt8.max {
                var bytes = Array(Self.b.utf8)
                bytes[position] = byte
                let (id, text) = (NodeID(in: bytes.span.raw, at: 0), String(decoding: bytes, as: UTF8.self))
                let isValid = "0123456789abcdefghijklmnopqrstuvwxyz".utf8.contains(byte)
                #expect(id?.description == (isValid ? text : nil))
                if let id { #expect((id < middle) == (text < Self.b) && (id == middle) == (text == Self.b)) }
            }
        }
    }

    @Test func slotSetsAgreeWithAModel() {
        var random = SimulatedRandom(seed: 1)
        var (slots, model) = (SlotSet(16383...16383), Set([16383]))
        for _ in 0..<100 {
            let first = random.below(16200)
            let range = first...first + random.below(150)
            let repeated = slots.insert(range)
            #expect(repeated == range.first { model.contains($0) })
            model.formUnion(range)
        }
        #expect(Array(slots.ranges.joined()) == model.sorted())
        #expect(
            slots.count == model.count && SlotSet.all.subtracting(slots).union(slots).ranges == [0...16383])
    }

    private static let file = """
        \(a) 10.0.0.1:7000@17000,cache-01 myself,master - 0 0 3 connected 0-99 101 [5->-\(b)] [200-<-\(b)]
        \(b) ::1:7001@17001 master,fail - 0 0 4 disconnected 200-300
        vars currentEpoch 6 lastVoteEpoch 5

        """

    @Test func nodesFileRoundTrips() throws {
        #expect(try NodesFile(parsing: Self.file).text == Self.file)
        let newer = Self.file.replacing("17001", with: "17001,,tls-port=0,shard-id=\(Self.a)")
        #expect(try NodesFile(parsing: newer).text == Self.file)
    }

    @Test func everyChangeReachesTheNextSave() throws {
        let (file, id) = (try NodesFile(parsing: Self.file), NodeID(String(repeating: "c", count: 40)))
        let member = file.members[1]
        let changes: [() -> Void] = [
            { member.address.port = 9 }, { member.hostname = "h" }, { member.flags = .replica },
            { member.primaryID = file.members[0].id }, { member.configEpoch = 9 },
            { member.isConnected = true },
            { member.slots.insert(999) }, { member.id = id ?? member.id },
        ]
        for change in changes {
            let before = file.text
            change()
            #expect(file.text != before)
        }
    }

    @Test func everyTruncatedNodesFileIsRefused() {
        let accepted = (0..<Self.file.count).filter {
            (try? NodesFile(parsing: String(Self.file.prefix($0)))) != nil
        }
        #expect(accepted.isEmpty)
    }

    @Test(arguments: [
        ("200-300", "90-300", 2), ("200-300", "300-200", 2), (" 101", " 16384", 1),
        ("master,fail", "slave", 2),
        ("master,fail", "myself,master", 2), ("@17001", "@70000", 2), ("[5->-b", "[5->-c", 1),
        ("Epoch 5", "Epoch -5", 3),
    ])
    func damageIsReportedWithItsLine(old: String, new: String, line: Int) {
        let failure = #expect(throws: NodesFile.Failure.self) {
            _ = try NodesFile(parsing: Self.file.replacing(old, with: new))
        }
        #expect(failure?.line == line)
    }
}
