import Wire

extension ChangePlan {
    package func lines() throws -> [String] {
        var lines = ["Plan:"]
        for (index, step) in steps.enumerated() {
            lines.append("  \(index + 1). \(title(of: step))")
            guard case .move(let moves) = step else { continue }
            let rows = try moves.map { move -> [String] in
                let (source, target) = (try node(move.source), try node(move.target))
                let method = SlotMover.isAtomic(move, source, target) ? "atomic" : "key by key"
                return [
                    "\(source.address)", "\(target.address)", "\(move.slots.count)",
                    "~\(source.estimatedKeys(inSlots: move.slots.count))",
                    survey.unfinished.contains(move) ? "\(method), already begun" : method,
                ]
            }
            lines += tableLines([["FROM", "TO", "SLOTS", "KEYS", "METHOD"]] + rows).map { "       " + $0 }
        }
        return lines + warnings.map { "Warning: \($0)." }
    }

    private func title(of step: Step) -> String {
        switch step {
        case .join(let node): return "Join \(node.address) to the cluster"
        case .move(let moves):
            let count = moves.reduce(0) { $0 + $1.slots.count }
            return "Move \(counted(count, "slot")) (\((count * 100 + Slot.count / 2) / Slot.count)% of all)"
        case .replicate(let node, let primary): return "Make \(node.address) a replica of \(primary.address)"
        case .adopt(let node, let dead):
            return "Assign \(counted(dead.slotCount, "slot")) of \(dead.address) to \(node.address)"
        case .forget(let member):
            return "Remove \(member.address) (\(member.id.prefix(8))) from every member's node list"
        case .reset(let node): return "Reset \(node.address) to an empty node"
        case .handOver(let primary, let replica):
            return "Hand over from \(primary.address) to \(replica.address)"
        }
    }

    /// - Parameters:
    ///   - bytesPerSecond: 0 for no limit.
    ///   - timeoutSeconds: for each wait, other than for a running migration.
    ///   - progress: receives a line often while slots move, and whether it is the last.
    ///   - onInterrupt: receives what would go on in the nodes if this process ended now.
    package func apply(
        bytesPerSecond: Int, timeoutSeconds: Int, say: (String) -> Void,
        progress: @escaping (String, Bool) -> Void, onInterrupt: @escaping (String) -> Void = { _ in }
    ) throws {
        var members = nodes
        for step in steps {
            onInterrupt("This step may be incomplete, and no later one has begun: \(title(of: step)).")
            say(title(of: step) + "...")
            switch step {
            case .join(let new):
                try copyFunctions(to: new)
                try client.persist(for: "\(new.address) to join", seconds: timeoutSeconds) {
                    try introduce(new)
                }
            case .move(let moves):
                try waitForAgreement(among: members, isUp: true, seconds: timeoutSeconds)
                let evicted = Result { try evictedKeys(on: moves) }
                try SlotMover(
                    self, bytesPerSecond: bytesPerSecond, timeoutSeconds: timeoutSeconds, report: progress
                ).run(moves, onInterrupt: onInterrupt)
                if let warning = evictionWarning(for: moves, since: evicted) { say(warning) }
                try waitForAgreement(among: members, seconds: timeoutSeconds)
            case .replicate(let node, let primary):
                try client.persist(for: "\(node.address) to sync", seconds: timeoutSeconds) {
                    let state = try client.state(of: node.address)
                    // The shard may have failed over since the plan was made.
                    let head = state.view[primary.id]?.primaryID ?? primary.id
                    if state.view.myself.primaryID == head || head == node.id {
                        return state.isLinkUp || head == node.id ? nil : "its link to the primary is not up"
                    }
                    try client.run(["CLUSTER", "REPLICATE", head], on: node.address)
                    return "it is not a replica yet"
                }
            case .adopt(let node, let dead):
                try forget(dead.id, on: node)
                try client.run(["CLUSTER", "BUMPEPOCH"], on: node.address)
                let missing = Set(dead.slots.joined()).subtracting(node.member.slots.joined()).sorted()
                if !missing.isEmpty {
                    try client.run(["CLUSTER", "ADDSLOTSRANGE"] + missing.rangeArguments, on: node.address)
                }
            case .forget(let member):
                if let node = members.first(where: { $0.id == member.id }) {
                    try leaveShard(node, seconds: timeoutSeconds, say: say)
                }
                members.removeAll { $0.id == member.id }
                // The member that was asked comes last, so that a second run still finds the node there.
                let asked = survey.status.view.myself.id
                for node in members.filter({ $0.id != asked }) + members.filter({ $0.id == asked }) {
                    try client.retry(for: "\(node.address) to forget it", seconds: timeoutSeconds) {
                        try forget(member.id, on: node)
                    }
                }
            case .reset(let node):
                // A primary refuses until it has deleted the keys that it has handed over.
                try client.retry(for: "\(node.address) to reset", seconds: timeoutSeconds) {
                    try reset(node)
                }
            case .handOver(let primary, let replica):
                let reason = try client.handOver(
                    shardOf: primary, to: replica, among: members, seconds: timeoutSeconds)
                if let reason { say("Left out: \(reason).") }
                try waitForAgreement(among: members, seconds: timeoutSeconds)
            }
        }
        try waitForAgreement(among: members, seconds: timeoutSeconds)
        for line in members.first.map({ client.warningLines(asking: $0.address) }) ?? [] { say(line) }
        say("Done.")
    }

    /// Before a node is removed. A failover may have made it a primary since the plan was made.
    private func leaveShard(_ node: Candidate, seconds: Int, say: (String) -> Void) throws {
        var ownsSlots = false
        try client.retry(for: "\(node.address) to answer", seconds: seconds) {
            ownsSlots = try !client.view(from: node.address).myself.slots.isEmpty
        }
        guard ownsSlots else { return }
        guard try client.vacate(node, seconds: seconds, say: say) else {
            throw AdminError("\(node.address) has got slots since the plan was made; run the command again")
        }
        try waitForAgreement(among: nodes, seconds: seconds)
    }

    /// A node that does not answer is no reason to stop: the slots have moved.
    private func evictionWarning(for moves: [SlotMove], since before: Result<Int, any Error>) -> String? {
        do {
            let count = try evictedKeys(on: moves) - before.get()
            guard count > 0 else { return nil }
            return
                "Warning: the nodes that got slots have evicted \(counted(count, "key")) meanwhile; raise maxmemory to keep all."
        } catch {
            return "Warning: cannot tell whether the nodes that got slots have evicted keys: \(error)"
        }
    }

    /// By the targets of some moves, so far.
    private func evictedKeys(on moves: [SlotMove]) throws -> Int {
        let targets = Set(moves.map(\.target))
        return try nodes.filter { targets.contains($0.id) }.reduce(0) { sum, node in
            let fields = NodeState.fields(of: try client.run(["INFO", "stats"], on: node.address))
            return sum &+ (NodeState.count(fields["evicted_keys"]) ?? 0)
        }
    }

    /// With REDIRECT, which not every server knows, the node still answers MOVED to clients with an old slot map.
    private func reset(_ node: Candidate) throws {
        let command = ["CLUSTER", "RESET", "HARD"]
        let reply = try client.request(command + ["REDIRECT"], on: node.address).text
        if reply == "OK" { return }
        guard reply.contains("syntax") || reply.contains("wrong number of arguments") else {
            throw AdminError("\(node.address): CLUSTER RESET failed: \(reply)")
        }
        try client.run(command, on: node.address)
    }

    /// Function libraries belong to no slot, so no migration brings them.
    private func copyFunctions(to new: Candidate) throws {
        guard let source = nodes.first(where: { $0.id != new.id && $0.member.slotCount > 0 }) else { return }
        let dump = try client.request(["FUNCTION", "DUMP"], on: source.address)
        if case .error(let text) = dump, !text.starts(with: "ERR unknown".utf8) {
            throw AdminError(
                "\(source.address): FUNCTION DUMP failed: \(String(decoding: text, as: UTF8.self))")
        }
        // Without libraries the payload is only its version and checksum.
        guard case .bulk(let payload) = dump, payload.count > 10 else { return }
        let restore = [Array("FUNCTION".utf8), Array("RESTORE".utf8), payload, Array("REPLACE".utf8)]
        if case .error(let text)? = try client.pipeline([restore], on: new.address).first {
            throw AdminError(
                "\(new.address): FUNCTION RESTORE failed: \(String(decoding: text, as: UTF8.self))")
        }
    }

    private func introduce(_ new: Candidate) throws -> String? {
        var obstacle: String?
        let known = try client.view(from: new.address)
        for peer in nodes where peer.id != new.id {
            guard try known[peer.id] == nil || client.view(from: peer.address)[new.id] == nil else {
                continue
            }
            let (from, to) = known[peer.id] == nil ? (new, peer) : (peer, new)
            try client.run(try to.meetCommand(), on: from.address)
            obstacle = "\(from.address) has not reached the cluster bus of \(to.address)"
        }
        return obstacle
    }

    private func forget(_ id: String, on node: Candidate) throws {
        if try client.view(from: node.address)[id] != nil {
            try client.run(["CLUSTER", "FORGET", id], on: node.address)
        }
    }

    /// Until each of the nodes sees the others' roles and slots as they do themselves.
    private func waitForAgreement(among members: [Candidate], isUp: Bool = false, seconds: Int) throws {
        try client.persist(for: "the nodes to agree", seconds: seconds) {
            let views = try members.map { try client.view(from: $0.address) }
            for (node, view) in zip(members, views) {
                for actual in views.map(\.myself)
                where view[actual.id]?.slots != actual.slots || view[actual.id]?.primaryID != actual.primaryID
                {
                    return "\(node.address) has an outdated view of \(actual.address)"
                }
                if isUp, try !client.state(of: node.address).isClusterUp {
                    return "\(node.address) reports the cluster as down"
                }
            }
            return nil
        }
    }
}

extension AdminClient {
    /// Like `wait`, with errors as obstacles: a node refuses most commands while it loads a full sync.
    func persist(for goal: String, seconds: Int, obstacle: () throws -> String?) throws {
        try wait(for: goal, seconds: seconds) {
            do { return try obstacle() } catch { return "\(error)" }
        }
    }

    func retry(for goal: String, seconds: Int, _ action: () throws -> Void) throws {
        try persist(for: goal, seconds: seconds) {
            try action()
            return nil
        }
    }
}
