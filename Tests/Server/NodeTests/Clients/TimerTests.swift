import Configuration
import Testing

@testable import Node

/// Timers on the monotonic clock, in both directions. A test on a real node can only see that one fires in the end.
struct TimerTests {
    private static let full = "-ERR max number of clients reached\r\n"

    /// A node whose one place is taken by the client that is returned.
    private func fullNode() throws -> (SimulatedNetwork, SimulatedClient) {
        let network = SimulatedNetwork(seed: 1)
        try network.add(cores: 1, ["maxclients": "1"])
        let holder = try #require(network.client(of: 0))
        holder.send(["CONFIG", "SET", "requirepass", "secret"])
        network.run(millis: 100)
        try #require(holder.replies == ["+OK\r\n"])
        return (network, holder)
    }

    /// The core looks at its reserve once a second, so the client comes at several times within a second.
    @Test(arguments: [0, 300, 600, 900], [0, 1, 3])
    func aNewcomerToAFullNodeHasHalfASecondAndASecondAfterEachGreeting(delay: Int, greetings: Int) throws {
        let (network, _) = try fullNode()
        network.run(millis: delay)
        let client = try #require(network.client(of: 0))
        for _ in 0..<greetings {
            client.send(["PING"])
            network.run(millis: 950)
        }
        if greetings == 0 { network.run(millis: 450) }
        #expect(client.replies.count == greetings && !client.replies.contains(Self.full))
        #expect(network.run(atMost: 1200) { client.replies.last == Self.full })
    }

    @Test func anAdministratorWhoPausesAfterLoggingInGetsAPlace() throws {
        let (network, _) = try fullNode()
        let client = try #require(network.client(of: 0))
        client.send(["AUTH", "secret"])
        network.run(millis: 10_000)
        client.send(["DBSIZE"])
        network.run(millis: 100)
        #expect(client.replies == ["+OK\r\n", ":0\r\n"])
    }

    @Test(arguments: [("5 3", 3, true), ("5 3", 2, false), ("", 3, false)])
    func aSavePointNeedsItsTimeAndItsChanges(points: String, changes: Int, saves: Bool) throws {
        let network = SimulatedNetwork(seed: 1)
        try network.add(cores: 2)
        try network[0]?.node.disk.makeFolder(workingFolder())
        #expect(network.ask(0, "SAVE") == "+OK\r\n")
        #expect(network.ask(0, "CONFIG", "SET", "save", points) == "+OK\r\n")
        network.ask(0, pipeline: (0..<changes).map { ["SET", "key:\($0)", "value"] })
        let isUnsaved = {
            network.ask(0, "INFO", "persistence").contains("rdb_changes_since_last_save:\(changes)\r\n")
        }
        network.run(millis: 3500)
        #expect(isUnsaved())
        network.run(millis: 20_000)
        #expect(isUnsaved() != saves)
    }
}
