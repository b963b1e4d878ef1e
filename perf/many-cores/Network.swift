import Node
import PerfSupport
import Reactor
import Service
import SimulatedIO
import Wire

/// A simulated cluster of nodes of one size. Node 0 serves all slots, node 1 is its replica, and further nodes have no slots.
final class Network {
    private(set) var nodes: [Simulation] = []
    private var links: [(near: SimulatedPeer, far: SimulatedPeer)] = []
    /// By node and core: its connections to other nodes that are in `links`.
    private var dialsSeen: [[Int]]
    private var dice = Dice(seed: 2)

    /// - Parameter connections: clients of each core of node 0.
    init(nodes count: Int, cores: Int, connections: Int, directives: [String: String]) throws {
        dialsSeen = Array(repeating: Array(repeating: 0, count: cores), count: count)
        for number in 0..<count {
            let own = [
                "cluster-enabled": "yes", "cluster-announce-ip": Self.host(number), "protected-mode": "no",
                "replica-announce-ip": Self.host(number), "repl-diskless-sync-delay": "0",
                "cluster-allow-replica-migration": "no",
            ]
            let node = try Simulation(
                cores: cores, connections: number == 0 ? connections : 0,
                directives: directives.merging(own) { $1 }, number: number)
            node.network = self
            nodes.append(node)
        }
        require(0, "CLUSTER ADDSLOTSRANGE 0 16383")
        for number in 1..<count { require(number, "CLUSTER MEET \(Self.host(0)) 6379") }
        let primary = id(of: 0)
        wait(for: 1, "CLUSTER REPLICATE \(primary)", toSay: "+OK")
        wait(for: 1, "INFO replication", toSay: "master_link_status:up")
        for number in 0..<count { wait(for: number, "CLUSTER INFO", toSay: "cluster_state:ok") }
        run(millis: 1000)
    }

    private static func host(_ number: Int) -> String { "10.0.0.\(number + 1)" }

    func id(of node: Int) -> String { String(ask(node, "CLUSTER MYID").split(separator: "\r\n")[1]) }

    /// Messages between the cores of each node, summed.
    var messages: Int { nodes.reduce(0) { $0 + $1.node.sum(\.messagesSent) } }

    /// The reply to an inline command on a new connection.
    func ask(_ node: Int, _ command: String) -> String {
        let client = nodes[node].world.connect(core: 0)
        defer { client.reset() }
        client.send(command + "\r\n")
        for _ in 0..<10_000 where client.arrived.isEmpty { step(nanos: Simulation.roundNanos) }
        return String(decoding: client.read(), as: UTF8.self)
    }

    func require(_ node: Int, _ command: String) {
        let reply = ask(node, command)
        if reply.isEmpty || reply.hasPrefix("-") { fail("\(command): \(reply)") }
    }

    /// Repeats a command until its reply contains the text.
    func wait(for node: Int, _ command: String, toSay text: String) {
        for _ in 0..<200 {
            if ask(node, command).firstRange(of: text) != nil { return }
            run(millis: 100)
        }
        fail("\(command) never says \(text): \(ask(node, command))")
    }

    func run(millis: Int) { for _ in 0..<millis / 20 { step(nanos: 20_000_000) } }

    /// Runs the nodes until none has work and no bytes are under way. Then time passes.
    func step(nanos: UInt64) {
        repeat {
            // The core that runs first finds the work that any core may do.
            for node in nodes { node.settle(from: dice.below(node.cores)) }
        } while carryBytes()
        for node in nodes { node.world.advance(to: node.world.now.advanced(byNanoseconds: nanos)) }
    }

    /// Returns whether anything has moved.
    private func carryBytes() -> Bool {
        var hasMoved = connectDialled()
        for (near, far) in links {
            for (source, sink) in [(near, far), (far, near)] where !sink.isFinished && !sink.isReset {
                guard !source.arrived.isEmpty || source.sawEnd else { continue }
                sink.send(source.read())
                if source.sawEnd { sink.finish() }
                hasMoved = true
            }
        }
        return hasMoved
    }

    private func connectDialled() -> Bool {
        let before = links.count
        for (number, node) in nodes.enumerated() {
            for core in 0..<node.cores {
                for (address, near) in node.world.dialled(core: core).dropFirst(dialsSeen[number][core]) {
                    dialsSeen[number][core] += 1
                    let parts = address.description.split(separator: ":")
                    guard let target = nodes.indices.first(where: { Self.host($0) == parts[0] }) else {
                        fail("a node connects to \(address)")
                    }
                    let (world, bus) = (nodes[target].world, ListenerIndex.bus.listener(address: 0))
                    links.append(
                        (
                            near,
                            parts[1] == "6379"
                                ? world.connect(core: core) : world.connect(core: 0, listener: bus)
                        ))
                }
            }
        }
        return links.count > before
    }
}
