import Reactor
import SimulatedIO
import Wire

@testable import Configuration
@testable import Node

/// Several whole nodes on one thread, with a network between them that delays, partitions and loses them, all from one seed.
///
/// Node i listens at `host(i)`, on port 6379 and, in cluster mode, 16379. A simulated socket has no address, so a node that
/// must tell its own is given it by an announce directive.
final class SimulatedNetwork {
    /// One direction of a connection.
    private final class Stream {
        let from: Int
        let to: Int
        let source: SimulatedPeer
        let sink: SimulatedPeer
        /// Empty bytes end the stream.
        var inFlight: [(due: Int, bytes: [UInt8])] = []
        var hasEnded = false

        init(from: Int, _ source: SimulatedPeer, to: Int, _ sink: SimulatedPeer) {
            (self.from, self.source, self.to, self.sink) = (from, source, to, sink)
        }
    }

    private struct Host {
        let cores: Int
        let directives: [String: String]
        let disk = SimulatedDisk()
        var node: NodeHarness?
        var dialsSeen: [Int] = []
        var isFrozen = false
        /// Hosts reach each other if this is equal.
        var side = 0
    }

    /// Time moves in multiples of this.
    var stepMillis = 5

    var random: SimulatedRandom
    /// Bytes take up to so long.
    var delayMillisMax = 0
    /// Nodes that start from now on receive all that has been sent at once.
    var receivesWhole = false
    /// Called after every step, to check invariants.
    var afterStep: () -> Void = {}
    private(set) var millis = 0
    private var hosts: [Host] = []
    private var streams: [Stream] = []

    init(seed: UInt64) { random = SimulatedRandom(seed: seed) }

    static func host(_ index: Int) -> String { "10.0.0.\(index + 1)" }

    var indices: Range<Int> { hosts.indices }

    /// Nil while the node is down.
    subscript(index: Int) -> NodeHarness? { hosts[index].node }

    /// Starts another node and returns its index.
    @discardableResult
    func add(cores: Int, _ directives: [String: String] = [:]) throws -> Int {
        hosts.append(Host(cores: cores, directives: directives))
        try restart(hosts.count - 1)
        return hosts.count - 1
    }

    // MARK: Faults

    /// Kills a node. Its peers see their connections reset; with `losesPower`, its disk loses what was not synced.
    func crash(_ index: Int, losesPower: Bool = false) {
        cutConnections(of: index)
        (hosts[index].node, hosts[index].isFrozen) = (nil, false)
        if losesPower { hosts[index].disk.crash(&random) }
    }

    /// Starts a node that is down, with its nodes.conf and, under `appendonly yes`, its AOF.
    func restart(_ index: Int) throws {
        var store = SettingsStore()
        store.assume("save", "")
        store.assume("protected-mode", "no")
        store.assume("cluster-announce-ip", Self.host(index))
        store.assume("replica-announce-ip", Self.host(index))
        for (name, value) in hosts[index].directives { store.assume(name, value) }
        let node = try NodeHarness(
            seed: random.next(), cores: hosts[index].cores, corePorts: store.flag("core-ports"),
            bufferSize: receivesWhole ? 1 << 16 : 8192, cutsStreams: !receivesWhole,
            disk: hosts[index].disk, store: store)
        node.world.advance(byMillis: millis)
        if store.flag("appendonly") { node.startLog() } else { node.start() }
        (hosts[index].node, hosts[index].dialsSeen) = (node, Array(repeating: 0, count: hosts[index].cores))
    }

    /// Resets the node's connections to other nodes, losing the bytes in flight.
    func cutConnections(of index: Int) {
        for stream in streams where stream.from == index || stream.to == index { stream.sink.reset() }
        streams.removeAll { $0.from == index || $0.to == index }
    }

    /// As SIGSTOP and SIGCONT.
    func setFrozen(_ index: Int, _ isFrozen: Bool) { hosts[index].isFrozen = isFrozen }

    /// Cuts these nodes off from the others. As with TCP, bytes wait and arrive after `heal`. Clients reach every node.
    func partition(_ group: [Int]) {
        let side = (hosts.map(\.side).max() ?? 0) + 1
        for index in group { hosts[index].side = side }
    }

    func heal() { for index in indices { hosts[index].side = 0 } }

    // MARK: Running

    func run(millis duration: Int) { run(atMost: duration) { false } }

    /// Runs until the condition holds; false if it does not in time.
    @discardableResult
    func run(atMost duration: Int, until condition: () -> Bool) -> Bool {
        let end = millis + duration
        while true {
            step()
            if condition() { return true }
            guard millis < end else { return false }
            let pause =
                (max(1, min(end - millis, idleMillis)) + stepMillis - 1) / stepMillis
                * stepMillis
            millis += pause
            for host in hosts { host.node?.world.advance(byMillis: pause) }
        }
    }

    private func isOpen(_ stream: Stream) -> Bool { hosts[stream.from].side == hosts[stream.to].side }

    private var idleMillis: Int {
        var idle = 100
        for host in hosts where !host.isFrozen { idle = min(idle, host.node?.idleMillis ?? idle) }
        for stream in streams where !stream.inFlight.isEmpty && isOpen(stream) {
            idle = min(idle, stream.inFlight[0].due - millis)
        }
        return idle
    }

    private func step() {
        for stream in streams where !stream.inFlight.isEmpty && isOpen(stream) {
            while let piece = stream.inFlight.first, piece.due <= millis {
                stream.inFlight.removeFirst()
                if piece.bytes.isEmpty { stream.sink.finish() } else { stream.sink.send(piece.bytes) }
            }
        }
        for index in indices where !hosts[index].isFrozen {
            guard let node = hosts[index].node else { continue }
            var turns = 0
            while turns < 500, node.step() {
                turns += 1
                connectDialled(by: index, node)
            }
        }
        for stream in streams where !stream.hasEnded {
            if !stream.source.arrived.isEmpty { enqueue(stream.source.read(), on: stream) }
            guard stream.source.sawEnd else { continue }
            enqueue([], on: stream)
            stream.hasEnded = true
        }
        streams.removeAll { $0.hasEnded && $0.inFlight.isEmpty }
        afterStep()
    }

    private func enqueue(_ bytes: [UInt8], on stream: Stream) {
        stream.inFlight.append((millis + random.below(delayMillisMax + 1), bytes))
    }

    private func connectDialled(by index: Int, _ node: NodeHarness) {
        for core in 0..<hosts[index].cores {
            while hosts[index].dialsSeen[core] < node.world.dialled(core: core).count {
                let (address, near) = node.world.dialled(core: core)[hosts[index].dialsSeen[core]]
                hosts[index].dialsSeen[core] += 1
                let parts = address.description.split(separator: ":")
                guard let target = indices.first(where: { Self.host($0) == parts[0] }),
                    let other = self[target],
                    hosts[target].side == hosts[index].side, parts[1] == "6379" || parts[1] == "16379"
                else {
                    near.reset()
                    continue
                }
                let far =
                    parts[1] == "6379"
                    ? other.connect(core: random.below(hosts[target].cores))
                    : other.connect(core: 0, door: .bus)
                streams += [
                    Stream(from: index, near, to: target, far), Stream(from: target, far, to: index, near),
                ]
            }
        }
    }

    // MARK: Clients

    /// A new connection to a random core of a node; nil if the node is down.
    func client(of index: Int) -> SimulatedClient? {
        self[index].map { SimulatedClient($0.connect(core: random.below(hosts[index].cores))) }
    }

    /// Sends requests on a new connection and runs until they are answered. Fewer replies come back if time runs out.
    @discardableResult
    func ask(_ index: Int, pipeline requests: [[String]], atMost duration: Int = 5000) -> [String] {
        guard let client = client(of: index) else { return [] }
        defer { client.peer.reset() }
        for request in requests { client.send(request) }
        run(atMost: duration) { client.replies.count >= requests.count }
        return client.replies
    }

    /// One reply in RESP; empty if there is none.
    @discardableResult
    func ask(_ index: Int, _ request: String...) -> String { ask(index, pipeline: [request]).first ?? "" }
}

/// A client connection that does not block the simulation.
final class SimulatedClient {
    let peer: SimulatedPeer
    private var unparsed = ByteBuffer()
    private var parsed: [String] = []

    init(_ peer: SimulatedPeer) { self.peer = peer }

    func send(_ request: [String]) { peer.send(RequestText.bytes(request)) }

    /// All complete replies so far, in RESP.
    var replies: [String] {
        guard !peer.arrived.isEmpty else { return parsed }
        var bytes = ByteBuffer()
        swap(&bytes, &unparsed)
        bytes.append(peer.read())
        var parser = ReplyParser()
        while case .reply(_, let length) = parser.next(bytes.bytes) {
            parsed.append(bytes.bytes.extracting(0..<length).text)
            bytes.removePrefix(length)
        }
        swap(&bytes, &unparsed)
        return parsed
    }
}
