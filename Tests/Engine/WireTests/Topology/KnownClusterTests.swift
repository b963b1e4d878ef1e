import Testing
import Wire

@Suite struct KnownClusterTests {
    private static func address(_ port: UInt16) -> NodeAddress { NodeAddress(host: "h", port: port) }

    /// The cluster has the nodes `a` and `b`. Each answer is the port that was asked, and the nodes that it has named.
    @Test(
        arguments: [
            ([1], "9:bc 9:cd", [true, true]),
            ([1], "9:x 9:x 9:x", [false, false, false]),
            ([1], "1:x 2:ab 1:x 2:ab 1:x", [false, true, false, true, false]),
            ([1], "1:x 1:x 2:ab", [false, true, false]),
            ([1], "1:x 1:y 1:x", [false, false, false]),
            ([1], "1:x 2:loading 1:x", [false, false]),
            ([1, 2], "1:x 1:x 1:x", [false, false, false]),
            ([1, 2], "1:x 2:y 1:x 2:y", [false, false, false, false]),
            ([1, 2, 3], "1:xy 2:y 1:xy", [false, false, true]),
        ] as [([UInt16], String, [Bool])])
    func whichTopologyIsFollowed(seeds: [UInt16], answers: String, expected: [Bool]) throws {
        var cluster = KnownCluster(seeds: seeds.map(Self.address))
        cluster.adopt(["a", "b"])
        var verdicts: [Bool] = []
        for answer in answers.split(separator: " ") {
            let (port, nodes) = (try #require(UInt16(answer.prefix(1))), answer.dropFirst(2))
            if nodes == "loading" {
                cluster.noteLoadingNode()
            } else {
                verdicts.append(cluster.accepts(nodes.map { String($0) }, from: Self.address(port)))
            }
        }
        #expect(verdicts == expected)
    }

    @Test func aGreetingShowsAStranger() {
        func greeting(_ id: String) -> Reply {
            .array([.bulk(Array("node_id".utf8)), .bulk(Array(id.utf8))])
        }
        let (node, corePort) = (
            "0000" + String(repeating: "a", count: 36), "0001" + String(repeating: "a", count: 36)
        )
        var cluster = KnownCluster(seeds: [])
        #expect(!cluster.isStranger(greeting: greeting("x")))
        cluster.adopt([corePort])
        #expect(!cluster.isStranger(greeting: greeting(node)))
        #expect(!cluster.isStranger(greeting: .error(Array("ERR Syntax error".utf8))))
        #expect(cluster.isStranger(greeting: greeting(String(repeating: "b", count: 40))))
        #expect(cluster.isStranger(greeting: greeting("")))
    }
}
