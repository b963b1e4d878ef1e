// perf/cluster-scale compiles this folder into one optimized program with the sources that it tests.
#if !STANDALONE
    import Reactor
    import Wire

    @testable import ClusterProtocol
#endif

/// One process of a `BusSimulation`: a real cluster machine, with no keys and no sockets.
final class BusNode {
    enum State {
        case running
        /// Its connections are closed, and new ones refused.
        case killed
        /// Nothing comes back from its host.
        case silent
    }

    let index: Int
    let machine: ClusterMachine
    var state = State.running
    var stoppedAt: Int64 = 0
    /// The other end of each open link, by the link's number.
    var ends: [(node: Int32, link: Int32)?] = []
    /// Frames that wait for nodes.conf.
    var held: [(link: LinkID, frame: [UInt8], version: Int)] = []
    var savedVersion = 0
    var isSaving = false
    /// The process that it replicates, and from when on it has a copy.
    var source: (node: Int, syncedAt: Int64)?
    /// The connection of a running slot migration.
    var export: (target: Int, client: UInt64)?
    /// The slots in which it accepts writes, as of `viewVersion`.
    var served = SlotSet.empty
    var viewVersion = -1

    init(index: Int, machine: ClusterMachine) { (self.index, self.machine) = (index, machine) }

    var me: Member { machine.myself }
    var ip: String { machine.options.address.ip }

    subscript(link: LinkID) -> (node: Int32, link: Int32)? {
        get { link.rawValue < ends.count ? ends[link.rawValue] : nil }
        set {
            while ends.count <= link.rawValue { ends.append(nil) }
            ends[link.rawValue] = newValue
        }
    }
}

struct SimulationFailure: Error, CustomStringConvertible {
    let description: String
}

/// Cluster machines that exchange encoded frames in simulated time. The same seed gives the same run.
///
/// A frame takes 1 or 2 ms, and saving nodes.conf 2 to 5 ms. Computing takes no simulated time, and bandwidth has no limit.
/// After every event it checks that no two nodes accept writes for one slot.
final class BusSimulation {
    private enum Event {
        case tick
        case frame(LinkID, [UInt8])
        case closed(LinkID)
        case call((BusNode) throws -> Void)
    }

    private(set) var now: Int64 = 0
    private(set) var nodes: [BusNode] = []
    private(set) var messages = 0
    private(set) var bytes = 0
    var random: SimulatedRandom
    var clientsMade: UInt64 = 0

    /// The node whose CPU time is measured. It also renders its routes and nodes.conf, as a real node does.
    var probe: (node: Int, clock: () -> UInt64)?
    var probeNanos: (total: UInt64, longest: UInt64) = (0, 0)

    /// Sets `machine.replication` before each event, in place of a stream that never lags.
    var replicate: ((BusNode) -> Void)?
    /// Whether the network between two addresses loses everything.
    var isCut: (String, String) -> Bool = { _, _ in false }

    /// Whether the first address can open a link to the second. Links that the second opens carry both directions.
    var canDial: (String, String) -> Bool = { _, _ in true }
    /// A primary that still works when it is replaced serves until it hears of that.
    var allowsTwoOwners = false

    private var byIP: [String: BusNode] = [:]
    /// The events of the next milliseconds, as a ring.
    private var calendar = [[(node: Int, event: Event)]](repeating: [], count: 128)

    init(seed: UInt64) { random = SimulatedRandom(seed: seed) }

    var running: [BusNode] { nodes.filter { $0.state == .running } }

    func node(at ip: String) -> BusNode? { byIP[ip] }

    /// Starts a process. It takes the place of an earlier one at its address.
    /// - Parameter isLoading: the caller ends that, by `ClusterMachine.start`.
    @discardableResult
    func start(_ file: NodesFile, options: ClusterOptions, isLoading: Bool = false) -> BusNode {
        let machine = ClusterMachine(file, options: options, random: SimulatedRandom(seed: random.next()))
        let node = BusNode(index: nodes.count, machine: machine)
        nodes.append(node)
        byIP.updateValue(node, forKey: options.address.ip)?.state = .killed
        machine.now = now
        if !isLoading { machine.start(occupied: machine.myself.slots, isDurable: true) }
        schedule(.tick, on: node.index, after: 1 + random.below(100))
        return node
    }

    func stop(_ node: BusNode, as state: BusNode.State) {
        (node.state, node.stoppedAt, node.served) = (state, now, .empty)
        guard state == .killed else { return }
        for link in node.ends.indices { close(LinkID(rawValue: link), of: node) }
    }

    /// Resets the links that could not be opened now.
    func resetUndialableLinks() {
        for node in running {
            for member in node.machine.peers where !canDial(node.ip, member.address.ip) {
                guard let link = member.outbound else { continue }
                close(link, of: node)
                schedule(.closed(link), on: node.index, after: 1)
            }
        }
    }

    func run(millis: Int64) throws {
        for _ in 0..<millis {
            now += 1
            var due: [(node: Int, event: Event)] = []
            swap(&due, &calendar[Int(now) % calendar.count])
            for (index, event) in due where nodes[index].state == .running {
                try handle(event, on: nodes[index])
            }
        }
    }

    /// Runs until each of `nodes` has met the condition.
    func run(until goal: String, on nodes: [BusNode], _ condition: (BusNode) throws -> Bool) throws {
        let deadline = now + 180_000
        for node in nodes {
            while try !condition(node) {
                guard now < deadline else {
                    throw SimulationFailure(description: "node \(node.index) never got this far: \(goal)")
                }
                try run(millis: 10)
            }
        }
    }

    /// Runs `body` as an event of a node, after the time that a message from `sender` takes.
    func call(_ node: BusNode, from sender: BusNode, _ body: @escaping (BusNode) throws -> Void) {
        schedule(.call(body), on: node.index, after: latency(sender.index, node.index))
    }

    /// Runs a CLUSTER subcommand now. Throws if it is refused.
    func command(_ words: [String], on node: BusNode) throws {
        var reply = ""
        try handle(.call { reply = Self.execute(words, on: $0, client: 0) }, on: node)
        if reply.hasPrefix("ERR") { throw SimulationFailure(description: "\(words[0]): \(reply)") }
    }

    /// Returns the text of a status or an error.
    static func execute(_ words: [String], on node: BusNode, client: UInt64) -> String {
        var command = ClusterCommand(name: words[0].lowercased(), arguments: Array(words.dropFirst()))
        command.client = client
        var reply = ReplyWriter(version: .v2)
        node.machine.execute(command, reply: &reply)
        return String(decoding: reply.buffer.bytes.copied().dropFirst().dropLast(2), as: UTF8.self)
    }

    // MARK: Events

    private func latency(_ one: Int, _ other: Int) -> Int { 1 + (one ^ other) & 1 }

    private func schedule(_ event: Event, on node: Int, after millis: Int) {
        calendar[(Int(now) + millis) % calendar.count].append((node, event))
    }

    private func handle(_ event: Event, on node: BusNode) throws {
        let machine = node.machine
        machine.now = now
        updateReplication(of: node)
        let began = probe?.node == node.index ? probe?.clock() : nil
        switch event {
        case .tick:
            if machine.hasStarted { machine.tick() }
            schedule(.tick, on: node.index, after: Int(ClusterMachine.tickMillis))
        case .frame(let link, let frame):
            guard let message = try BusMessage.parse(frame.span.raw)?.message else {
                throw SimulationFailure(description: "a frame is incomplete or of an unknown type")
            }
            machine.receive(message, on: link)
        case .closed(let link):
            node[link] = nil
            machine.disconnected(link)
        case .call(let body): try body(node)
        }
        let actions = machine.takeActions()
        let isSaveDue = !node.isSaving && node.savedVersion < machine.fileVersion
        if let began, let clock = probe?.clock {
            _ = machine.leaseEnd
            if node.viewVersion != machine.viewVersion { _ = machine.routingTable() }
            if isSaveDue { _ = machine.fileText }
            let nanos = clock() - began
            probeNanos = (probeNanos.total + nanos, max(probeNanos.longest, nanos))
        }
        for action in actions { carryOut(action, of: node) }
        continueMigration(of: node)
        if isSaveDue { save(node) }
        releaseFrames(of: node)
        if node.viewVersion != machine.viewVersion { try checkOwnership(of: node) }
    }

    private func updateReplication(of node: BusNode) {
        if let replicate { return replicate(node) }
        guard let source = node.source, now >= source.syncedAt else { return }
        let primary = nodes[source.node]
        let isUp = primary.state == .running
        guard isUp || node.machine.replication.millisSinceContact != nil else { return }
        node.machine.replication = ReplicationStatus(
            offset: 1000, isLinkUp: isUp, millisSinceContact: isUp ? 0 : now - primary.stoppedAt)
    }

    private func checkOwnership(of node: BusNode) throws {
        let machine = node.machine
        let served = machine.isUp ? node.me.slots.subtracting(machine.migrations.blockedSlots) : .empty
        node.viewVersion = machine.viewVersion
        guard served != node.served else { return }
        node.served = served
        if !allowsTwoOwners,
            let other = nodes.first(where: { $0 !== node && !$0.served.isDisjoint(with: served) })
        {
            throw SimulationFailure(description: "nodes \(node.index) and \(other.index) serve the same slot")
        }
    }

    // MARK: Actions

    private func carryOut(_ action: ClusterAction, of node: BusNode) {
        switch action {
        case .connect(let link, let host, _): connect(link, of: node, to: host)
        case .send(let link, let frame, let version): node.held.append((link, frame, version))
        case .close(let link): close(link, of: node)
        case .follow(let host, _): node.source = byIP[host].map { ($0.index, now + 200) }
        case .becomePrimary: node.source = nil
        case .pauseWrites, .resumeWrites, .departed, .deleteKeys, .deliver, .notice, .warning: break
        }
    }

    private func connect(_ link: LinkID, of node: BusNode, to host: String) {
        guard let peer = byIP[host], peer.state != .silent, !isCut(node.me.address.ip, host),
            canDial(node.me.address.ip, host)
        else { return }
        guard peer.state == .running else { return schedule(.closed(link), on: node.index, after: 2) }
        call(peer, from: node) { [unowned self] peer in
            let accepted = peer.machine.accepted(peerIP: node.me.address.ip, localIP: host)
            peer[accepted] = (Int32(node.index), Int32(link.rawValue))
            call(node, from: peer) { [unowned self] node in
                node[link] = (Int32(peer.index), Int32(accepted.rawValue))
                if node.machine.links[link] == nil { return close(link, of: node) }
                node.machine.connected(link)
            }
        }
    }

    private func close(_ link: LinkID, of node: BusNode) {
        guard let end = node[link] else { return }
        node[link] = nil
        let peer = Int(end.node)
        schedule(.closed(LinkID(rawValue: Int(end.link))), on: peer, after: latency(node.index, peer))
    }

    private func save(_ node: BusNode) {
        node.isSaving = true
        let version = node.machine.fileVersion
        let saved = Event.call { node in
            (node.savedVersion, node.isSaving) = (version, false)
            node.machine.migrations.node.savedVersion = version
        }
        schedule(saved, on: node.index, after: 2 + random.below(4))
    }

    private func releaseFrames(of node: BusNode) {
        var count = 0
        while count < node.held.count, node.held[count].version <= node.savedVersion {
            let (link, frame, _) = node.held[count]
            count += 1
            guard let end = node[link] else { continue }
            messages += 1
            bytes += frame.count
            let peer = nodes[Int(end.node)]
            if peer.state == .killed { schedule(.closed(link), on: node.index, after: 2) }
            guard peer.state == .running, !isCut(node.me.address.ip, peer.me.address.ip) else { continue }
            let arrival = Event.frame(LinkID(rawValue: Int(end.link)), frame)
            schedule(arrival, on: peer.index, after: latency(node.index, peer.index))
        }
        if count > 0 { node.held.removeFirst(count) }
    }
}

extension BusSimulation {
    /// Plays the node's part of an atomic slot migration, with slots that hold no keys.
    fileprivate func continueMigration(of node: BusNode) {
        let migrations = node.machine.migrations
        if migrations.wantsKeys { _ = migrations.sent(keys: 0, bytes: 0, backlog: 0) }
        for action in migrations.takeActions() {
            switch action {
            case .connect(_, let host, _):
                clientsMade += 1
                node.export = byIP[host].map { ($0.index, clientsMade) }
            case .ask(let words): ask(words, for: node)
            case .disconnect:
                guard let (target, client) = node.export.take() else { break }
                call(nodes[target], from: node) { $0.machine.migrations.disconnected(client: client) }
            case .settleWrites(let job):
                call(node, from: node) { $0.machine.migrations.writesSettled(job: job) }
            case .copy, .raiseVersions: break
            }
        }
    }

    private func ask(_ words: [String], for node: BusNode) {
        guard let (target, client) = node.export else { return }
        call(nodes[target], from: node) { [unowned self] target in
            // WAIT is answered with the number of replicas that it asks for.
            let reply =
                words[0] == "CLUSTER"
                ? Self.execute(Array(words.dropFirst()), on: target, client: client) : words[1]
            call(node, from: target) { node in
                guard node.export?.client == client else { return }
                let migrations = node.machine.migrations
                if reply.hasPrefix("ERR") {
                    migrations.exportFailed(reply)
                } else {
                    migrations.received(reply)
                }
            }
        }
    }
}
