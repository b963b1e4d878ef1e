#if !STANDALONE
    import Reactor
    import Wire

    @testable import ClusterProtocol
    @testable import ClusterAdmin
#endif

/// The life of a cluster in three zones, laid out by the planner of `coronet cluster`. Each step throws unless the nodes end up
/// agreeing on one owner for every slot.
final class ScaleScenario {
    /// Simulated milliseconds from a failure until every node knows of it, and until every node serves again.
    struct Outage {
        let primaries: Int
        let detected: Int64
        let recovered: Int64
        /// Elections that nobody won.
        let wastedEpochs: Int
    }

    let simulation: BusSimulation
    let nodeTimeout: Int64
    let cores: Int
    let stripeWidth: Int
    private let size: Int
    /// Indices of nodes, the primary first.
    private let groups: [[Int]]

    init(nodes: Int, replicas: Int = 1, cores: Int = 16, nodeTimeout: Int64, seed: UInt64) {
        simulation = BusSimulation(seed: seed)
        (size, self.cores, self.nodeTimeout) = (nodes, cores, nodeTimeout)
        let primaries = nodes / (replicas + 1)
        // As the manual advises: at least four stripes per core, if there are enough slots.
        stripeWidth = [16, 8, 4, 2].first { 4 * $0 * cores * primaries <= Slot.count } ?? 1
        let sites = (0..<nodes).map { ReplicaPlacement.Site(host: Self.ip($0), zone: Self.zone($0)) }
        groups = ReplicaPlacement.groups(of: sites, count: primaries)
    }

    private static func ip(_ index: Int) -> String { "10.0.\(index / 250).\(index % 250 + 1)" }
    private static func zone(_ index: Int) -> String { "zone-\(index % 3)" }

    private func options(_ index: Int) -> ClusterOptions {
        var options = ClusterOptions()
        options.address = MemberAddress(ip: Self.ip(index), port: 6379, busPort: 16379)
        options.layout = MemberLayout(coreCount: cores, stripeWidth: stripeWidth, zone: Self.zone(index))
        options.nodeTimeout = nodeTimeout
        return options
    }

    private func capacity(at ip: String) -> SlotPlacement.Primary {
        SlotPlacement.Primary(name: "\(ip):6379", cores: cores, stripeWidth: stripeWidth)
    }

    private var plannedSlots: [[ClosedRange<Int>]] {
        SlotPlacement(groups.map { capacity(at: Self.ip($0[0])) }).slots
    }

    var primaries: [BusNode] { simulation.running.filter { $0.me.isVoter } }

    func nodes(inZone index: Int) -> [BusNode] {
        simulation.running.filter { $0.machine.options.layout.zone == Self.zone(index) }
    }

    private func startEmptyNode(_ index: Int) -> BusNode {
        simulation.start(NodesFile(newNode: NodeID(using: &simulation.random)), options: options(index))
    }

    // MARK: Steps

    /// Creates the cluster from empty nodes. Each meets only the first, and finds the others by gossip.
    func create() throws {
        let nodes = (0..<size).map(startEmptyNode)
        for node in nodes { try simulation.command(["set-config-epoch", "\(node.index + 1)"], on: node) }
        for (group, slots) in zip(groups, plannedSlots) {
            try simulation.command(
                ["addslotsrange"] + Array(slots.joined()).rangeArguments, on: nodes[group[0]])
        }
        for node in nodes.dropFirst() { try simulation.command(["meet", Self.ip(0), "6379"], on: node) }
        try converge()
        for group in groups {
            for replica in group.dropFirst() {
                try simulation.command(["replicate", "\(nodes[group[0]].me.id)"], on: nodes[replica])
            }
        }
        try converge()
    }

    /// Starts the same cluster from complete nodes.conf files, which takes far less computing.
    func startFromFiles() throws {
        let ids = (0..<size).map { _ in NodeID(using: &simulation.random) }
        let addresses = (0..<size).map { options($0).address }
        let slots = plannedSlots.map { SlotSet(slots: $0.joined()) }
        for own in 0..<size {
            var file = NodesFile()
            file.currentEpoch = UInt64(size)
            for (group, slots) in zip(groups, slots) {
                for index in group {
                    let member = Member(id: ids[index], flags: .primary, address: addresses[index])
                    member.configEpoch = UInt64(index + 1)
                    if index == group[0] {
                        member.slots = slots
                    } else {
                        (member.flags, member.primaryID) = (.replica, ids[group[0]])
                    }
                    if index == own { member.flags.insert(.myself) }
                    file.members.insert(member, at: index == own ? 0 : file.members.count)
                }
            }
            simulation.start(file, options: options(own))
        }
        try converge()
    }

    /// Adds a primary in zone 1, and migrates the slots that the planner gives it. Returns how many changed their owner.
    func join() throws -> Int {
        let (before, old) = (owners, primaries)
        let new = startEmptyNode(3 * size + 1)
        try simulation.command(["meet", old[0].me.address.ip, "6379"], on: new)
        try converge()
        let all = old + [new]
        let moves = SlotMove.byShare(
            owners: before, ids: all.map { "\($0.me.id)" },
            primaries: all.map { capacity(at: $0.me.address.ip) })
        for move in moves {
            guard let source = old.first(where: { "\($0.me.id)" == move.source }),
                move.target == "\(new.me.id)"
            else { throw SimulationFailure(description: "the plan moves slots between two old nodes") }
            let words = ["migrateslots", "slotsrange"] + move.slots.rangeArguments + ["node", move.target]
            try simulation.command(words, on: source)
            try simulation.run(until: "the migration ends", on: [source, new]) {
                $0.machine.migrations.isIdle
            }
            if let failure = source.machine.migrations.history.first?.failure {
                throw SimulationFailure(description: "a migration failed: \(failure)")
            }
        }
        try converge()
        return zip(before, owners).count { $0 != $1 }
    }

    /// Stops nodes at the same instant, and waits until their replicas have replaced the primaries among them.
    func lose(_ victims: [BusNode], as state: BusNode.State) throws -> Outage {
        let (began, epoch, count) = (simulation.now, highestEpoch, primaries.count)
        let lost = victims.filter { $0.me.isVoter }.map(\.me.id)
        for victim in victims { simulation.stop(victim, as: state) }
        let survivors = simulation.running
        try simulation.run(until: "it knows of the failures", on: survivors) { node in
            lost.allSatisfy { node.machine.byID[$0]?.hasFailed == true }
        }
        let detected = simulation.now - began
        try simulation.run(until: "it serves again", on: survivors) { $0.machine.isUp }
        let recovered = simulation.now - began
        try converge()
        guard primaries.count == count else {
            throw SimulationFailure(description: "\(primaries.count) primaries are left of \(count)")
        }
        return Outage(
            primaries: lost.count, detected: detected, recovered: recovered,
            wastedEpochs: Int(highestEpoch - epoch) - lost.count)
    }

    /// Starts stopped nodes again from their nodes.conf. None of them may win slots back.
    func restart(_ stopped: [BusNode]) throws {
        let before = owners
        let started = try stopped.map {
            simulation.start(try NodesFile(parsing: $0.machine.fileText), options: $0.machine.options)
        }
        try simulation.run(until: "it is a replica", on: started) { $0.me.isReplica }
        try converge()
        guard owners == before else { throw SimulationFailure(description: "a restart moved slots") }
    }

    // MARK: Checks

    private var highestEpoch: UInt64 { simulation.running.map(\.machine.config.currentEpoch).max() ?? 0 }

    /// The ID of the running node that claims each slot.
    var owners: [String?] {
        var owners = [String?](repeating: nil, count: Slot.count)
        for node in primaries {
            let name = "\(node.me.id)"
            for slot in node.me.slots.ranges.joined() { owners[slot] = name }
        }
        return owners
    }

    /// The slots of the fullest primary and of the fullest core, relative to the mean.
    var imbalance: (node: Double, core: Double) {
        let primaries = primaries
        var (node, core) = (0, 0)
        for primary in primaries {
            var loads = [Int](repeating: 0, count: cores)
            for slot in primary.me.slots.ranges.joined() {
                loads[primary.machine.options.layout.core(of: slot)] += 1
            }
            (node, core) = (max(node, primary.me.slots.count), max(core, loads.max() ?? 0))
        }
        let mean = Double(Slot.count) / Double(primaries.count)
        return (Double(node) / mean, Double(core * cores) / mean)
    }

    /// Waits until every node is up, has synchronized, and sees each running node as that node sees itself and all others as failed.
    func converge() throws {
        let running = simulation.running
        try simulation.run(until: "it agrees with the others", on: running) { node in
            let machine = node.machine
            return machine.isUp && !machine.awaitsSync
                && machine.members.count { !$0.hasFailed } == running.count
                && running.allSatisfy { other in
                    guard let seen = machine.byID[other.me.id] else { return false }
                    return (other === node || seen.isConnected && seen.heardAt != nil)
                        && !seen.flags.isUnreachable
                        && seen.primaryID == other.me.primaryID && seen.slots == other.me.slots
                }
        }
        // No slot is served twice, so all are served if the counts add up.
        let served = running.reduce(0) { $0 + $1.served.count }
        guard served == Slot.count else {
            throw SimulationFailure(description: "only \(served) slots are served")
        }
    }
}
