import NIOCore
import Testing

@testable import CoronetClient

@Suite struct RoutingTests {
    @Test func slotsAreThoseOfRedis() {
        // From CLUSTER KEYSLOT.
        #expect(["123456789", "foo", ""].map(HashSlot.of) == [12739, 12182, 0])
        #expect(HashSlot.of("a{foo}{b}") == 12182)
        #expect(HashSlot.of("foo{{bar}}zap") == HashSlot.of("{bar"))
        #expect(HashSlot.of("x{}{foo}") != 12182)
    }

    @Test func endpointsAreParsed() {
        #expect(Endpoint(parsing: "[::1]:7000") == Endpoint("::1", port: 7000))
        #expect(Endpoint(parsing: "::1:7000")?.description == "[::1]:7000")
        #expect(["host", "host:", "host:70000"].compactMap { Endpoint(parsing: $0) }.isEmpty)
    }

    @Test func aShortTTLIsRoundedUp() {
        let request = Command.set("k", 10, ttl: .microseconds(1)).request
        #expect(
            String(buffer: request.bytes)
                == "*5\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n10\r\n$2\r\nPX\r\n$1\r\n1\r\n")
    }

    @Test func onlyRefusalsCountAsNotRun() {
        #expect(!ClientError(server: "MOVED 1 host:1").mayHaveRun)
        #expect(ClientError(server: "UNBLOCKED force unblock").mayHaveRun)
        #expect(ClientError(server: "READONLY no script: 1234, on @user_script:1.").mayHaveRun)
    }

    private func shards(slots: [Int], _ nodes: [[String: String]]) throws -> [ShardLayout] {
        let nodes = nodes.map {
            Reply.map(Dictionary(uniqueKeysWithValues: $0.map { (.status($0), .status($1)) }))
        }
        let shard = Reply.map([
            .status("slots"): .array(slots.map(Reply.integer)), .status("nodes"): .array(nodes),
        ])
        return try ShardLayout.parse(shards: .array([shard]), askedHost: "asked", usesTLS: true)
    }

    @Test func failedNodesAreLeftOutOfAShard() throws {
        let layouts = try shards(
            slots: [0, 9],
            [
                ["endpoint": "a", "port": "1", "role": "master", "health": "fail"],
                ["endpoint": "", "port": "2", "tls-port": "3", "role": "master", "health": "online"],
                ["endpoint": "c", "port": "4", "role": "replica", "health": "loading"],
            ])
        #expect(
            layouts == [ShardLayout(slots: [0...9], primary: .init(endpoint: Endpoint("asked", port: 3)))])
    }

    @Test(arguments: [[0], [5, 4], [-1, 4], [0, 16384]])
    func invalidSlotRangesAreRefused(_ slots: [Int]) {
        #expect(throws: ClientError.self) { try shards(slots: slots, []) }
    }
}
