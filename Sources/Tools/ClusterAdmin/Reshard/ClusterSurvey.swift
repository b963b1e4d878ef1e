import Wire

/// The members of a cluster and the migrations in progress, as the basis of a plan.
struct ClusterSurvey {
    let status: ClusterStatus
    /// The members that answer.
    let nodes: [Candidate]
    /// Atomic migrations that are running, and slots that SETSLOT has left open.
    private(set) var unfinished: [SlotMove] = []

    init(asking node: NodeAddress, client: AdminClient) throws {
        status = try ClusterStatus(asking: node, client: client)
        nodes = try status.entries.compactMap { entry in
            try entry.state.map {
                try Candidate(address: entry.member.address, ip: entry.member.address.host, state: $0)
            }
        }
        var open: [Int: SlotMove] = [:]
        for primary in primaries {
            for job in try client.exports(of: primary.address) ?? [] where job.isRunning {
                unfinished.append(SlotMove(source: primary.id, target: job.target, slots: job.slots))
            }
            for var move in primary.state.view.myself.openSlots {
                // After a failover, Redis's mark still names the former primary.
                move.source = primary.state.view[move.source]?.primaryID ?? move.source
                move.target = primary.state.view[move.target]?.primaryID ?? move.target
                open[move.slots[0]] = move
            }
        }
        unfinished = open.sorted { $0.key < $1.key }.map(\.value) + unfinished
    }

    var primaries: [Candidate] { nodes.filter { $0.member.primaryID == nil } }

    /// Each slot's owner once the unfinished moves are complete.
    var owners: [String?] {
        var owners = [String?](repeating: nil, count: Slot.count)
        for node in primaries.sorted(by: { $0.member.configEpoch < $1.member.configEpoch }) {
            for slot in node.member.slots.joined() { owners[slot] = node.id }
        }
        for move in unfinished {
            for slot in move.slots { owners[slot] = move.target }
        }
        return owners
    }

    func replicas(of id: String) -> [Candidate] { nodes.filter { $0.member.primaryID == id } }

    /// By address, or by at least 8 characters of the ID.
    func entry(named name: String) -> ClusterStatus.Entry? {
        status.entries.first {
            $0.member.address.description == name || name.count >= 8 && $0.member.id.hasPrefix(name)
        }
    }

    func requireAllOwners() throws {
        if let down = status.entries.first(where: { $0.state == nil && !$0.member.slots.isEmpty }) {
            throw AdminError("\(down.member.address) does not answer; slots move only while all owners do")
        }
        if let slot = owners.firstIndex(of: nil) {
            throw AdminError("no node owns slot \(slot); assign it with CLUSTER ADDSLOTS")
        }
    }

    /// The primary with the fewest replicas; among those, one with slots, on another host and in another zone.
    /// - Parameter planned: the IDs of primaries that are about to get a replica.
    /// - Parameter needsSlots: a primary without slots is chosen only if there is no other.
    func primary(
        for replica: Candidate, besides excluded: String? = nil, planned: [String] = [],
        needsSlots: Bool = true
    ) throws -> Candidate {
        func rank(_ node: Candidate) -> (Int, Int, Int, Int) {
            let count = replicas(of: node.id).count + planned.count { $0 == node.id }
            return (
                count, node.member.slots.isEmpty ? 1 : 0,
                node.announced.host == replica.announced.host ? 1 : 0,
                node.state.zone == replica.state.zone ? 1 : 0
            )
        }
        let others = primaries.filter { $0.id != excluded && $0.id != replica.id }
        let serving = others.filter { !needsSlots || !$0.member.slots.isEmpty }
        guard let best = (serving.isEmpty ? others : serving).min(by: { rank($0) < rank($1) }) else {
            throw AdminError("there is no primary for \(replica.address) to replicate")
        }
        return best
    }
}

extension Candidate {
    var member: ClusterView.Member { state.view.myself }

    var bytesPerKey: Double {
        Double(state.number("used_memory_dataset") ?? state.number("used_memory") ?? 0)
            / Double(max(1, state.keyCount))
    }

    /// Assumes that keys are spread evenly over the node's slots.
    func estimatedKeys(inSlots count: Int) -> Int {
        min(state.keyCount, 1 << 40) * count / max(1, member.slotCount)
    }
}

/// An entry of CLUSTER GETSLOTMIGRATIONS.
struct ExportStatus {
    let fields: [String: String]

    var target: String { fields["target_node"] ?? "" }
    var isRunning: Bool { !["success", "failed", "cancelled"].contains(fields["state"] ?? "") }

    var slots: [Int] {
        (fields["slot_ranges"] ?? "").split(separator: " ").flatMap { word -> [Int] in
            let ends = word.split(separator: "-").compactMap { Int($0) }
            return ends.count == 2 && ends[0] <= ends[1] && ends[1] < Slot.count
                ? Array(ends[0]...ends[1]) : []
        }
    }
}

extension AdminClient {
    /// The node's outgoing migrations, newest first. Nil if it has no atomic migration.
    func exports(of node: NodeAddress) throws -> [ExportStatus]? {
        guard case .array(let jobs) = try request(["CLUSTER", "GETSLOTMIGRATIONS"], on: node) else {
            return nil
        }
        return jobs.compactMap { job in
            guard case .array(let items) = job else { return nil }
            var fields: [String: String] = [:]
            for index in stride(from: 1, to: items.count, by: 2) {
                fields[items[index - 1].text] = items[index].text
            }
            return fields["operation"] == "EXPORT" ? ExportStatus(fields: fields) : nil
        }
    }

    func keyCounts(in slots: [Int], on node: NodeAddress) throws -> [Int] {
        try slots.batches(of: 512).flatMap { batch in
            try pipeline(
                batch.map { ["CLUSTER", "COUNTKEYSINSLOT", "\($0)"].map { Array($0.utf8) } }, on: node
            ).map { reply -> Int in
                guard let count = UInt32(reply.text) else {
                    throw AdminError("\(node): CLUSTER COUNTKEYSINSLOT failed: \(reply.text)")
                }
                return Int(count)
            }
        }
    }
}

extension Reply {
    /// Of a string, an error or an integer; empty otherwise.
    package var text: String {
        switch self {
        case .bulk(let bytes), .status(let bytes), .error(let bytes): String(decoding: bytes, as: UTF8.self)
        case .integer(let number): String(number)
        default: ""
        }
    }
}
