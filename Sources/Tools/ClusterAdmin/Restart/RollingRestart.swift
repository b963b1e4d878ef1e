import Glibc
import Reactor
import Wire

/// `coronet cluster restart`: restarts one node at a time, and only while the cluster is healthy and that node serves no slot.
///
/// Replicas come first, so that in an upgrade slots only ever pass to the new version. The tool does the hand-overs itself,
/// with CLUSTER FAILOVER, so the nodes may be of any version. Making a plan changes nothing, and each step is decided anew from the
/// cluster as it is then.
package struct RollingRestart {
    private enum Step {
        /// - Parameter ownsSlots: it has no replica, and the operator has accepted the outage.
        case restart(Candidate, command: String, ownsSlots: Bool)
        /// - Parameter shard: its primary when the plan was made.
        case handOver(from: Candidate, to: Candidate, shard: Candidate)
    }

    /// Time for clients to be redirected by a former primary before it stops.
    private static let redirectMicros: UInt32 = 1_000_000

    private let client: AdminClient
    private let member: NodeAddress
    private let nodes: [Candidate]
    private var steps: [Step] = []
    private var warnings: [String] = []
    /// The Unix time to give as `since` in order to continue this run.
    package let sinceSeconds: Int64

    /// - Parameters:
    ///   - since: a Unix time; nodes that have started after it are left alone.
    ///   - isForced: goes on although a primary has no replica, or members differ in users.
    package init(
        asking member: NodeAddress, command: RestartCommand, since: Int64?, isForced: Bool,
        client: AdminClient
    ) throws {
        let now = SystemClock.wallNanos / 1_000_000_000
        let survey = try ClusterSurvey(asking: member, client: client)
        (self.client, self.member, nodes, sinceSeconds) = (client, member, survey.nodes, since ?? now)
        if let problem = survey.status.problems.first
            ?? (survey.unfinished.isEmpty ? nil : "slots are moving")
        {
            throw AdminError("the cluster must be healthy before a restart: \(problem)")
        }
        let commands = try Self.commands(command, for: nodes)
        func isDue(_ node: Candidate) -> Bool {
            guard let since, let uptime = node.state.number("uptime_in_seconds") else { return true }
            // Both times are rounded down. In doubt, a node is restarted.
            return now - Int64(uptime) - 1 <= since
        }
        func restart(_ node: Candidate, ownsSlots: Bool = false) -> Step {
            .restart(node, command: commands[node.id] ?? "", ownsSlots: ownsSlots)
        }
        steps = nodes.filter { $0.member.slots.isEmpty && isDue($0) }.map { restart($0) }
        let better = survey.betterPrimaries
        for primary in survey.primaries where !primary.member.slots.isEmpty {
            let replicas = survey.replicas(of: primary.id)
            try warnOfRefusedWrites(primary, replicaCount: replicas.count)
            if let successor = better[primary.id] {
                steps.append(.handOver(from: primary, to: successor, shard: primary))
                if isDue(primary) { steps.append(restart(primary)) }
            } else if !isDue(primary) {
                continue
            } else if let standIn = replicas.first(where: \.mayTakeOver) ?? replicas.first {
                steps += [
                    .handOver(from: primary, to: standIn, shard: primary), restart(primary),
                    .handOver(from: standIn, to: primary, shard: primary),
                ]
            } else {
                try refuse(
                    "\(primary.address) has no replica, so its slots would be down during its restart, and lose what it has not saved",
                    unless: isForced)
                steps.append(restart(primary, ownsSlots: true))
            }
        }
        let profiles = try nodes.map {
            MemberProfile(address: $0.address, state: $0.state, users: try client.users(of: $0.address))
        }
        for difference in MemberProfile.userDifferences(among: profiles) {
            try refuse("\(difference), so a hand-over could lock out clients", unless: isForced)
        }
    }

    private static func commands(_ command: RestartCommand, for nodes: [Candidate]) throws -> [String: String]
    {
        var (commands, seen) = ([String: String](), [String: NodeAddress]())
        for node in nodes {
            let text = try command.text(for: node.member, at: node.address)
            if let other = seen.updateValue(node.address, forKey: text) {
                throw AdminError(
                    "the command is the same for \(other) and \(node.address); tell them apart with {host}, {port}, {hostname} or {id}"
                )
            }
            commands[node.id] = text
        }
        return commands
    }

    private mutating func refuse(_ reason: String, unless isForced: Bool) throws {
        guard isForced else { throw AdminError("\(reason); --force goes on anyway") }
        warnings.append(reason)
    }

    private mutating func warnOfRefusedWrites(_ primary: Candidate, replicaCount: Int) throws {
        let settings = try client.settings(["min-replicas-to-write", "sync-replicas"], of: primary.address)
        for (name, value) in (settings ?? [:]).sorted(by: { $0.key < $1.key })
        where Int(value) ?? 0 >= max(1, replicaCount) {
            warnings.append(
                "\(primary.address) has \(counted(replicaCount, "replica")) and \(name) \(value), so writes to its slots fail while a node of its shard restarts"
            )
        }
    }

    package var isEmpty: Bool { steps.isEmpty }

    package var lines: [String] {
        ["Plan:"] + steps.enumerated().map { "  \($0 + 1). \(title(of: $1))" }
            + warnings.map { "Warning: \($0)." }
    }

    private func title(of step: Step) -> String {
        switch step {
        case .restart(let node, let command, _): "Restart \(node.address): \(command)"
        case .handOver(let primary, let replica, _): "Hand over from \(primary.address) to \(replica.address)"
        }
    }

    // MARK: Carrying it out

    /// - Parameter timeoutSeconds: for each command and each wait.
    package func apply(timeoutSeconds: Int, say: (String) -> Void) throws {
        var runIDs = Dictionary(nodes.map { ($0.id, $0.state.runID) }) { first, _ in first }
        try waitUntilHealthy(runIDs, seconds: timeoutSeconds)
        for (index, step) in steps.enumerated() {
            say("[\(index + 1)/\(steps.count)] \(title(of: step))")
            switch step {
            case .handOver(_, let replica, let shard):
                let reason = try client.handOver(
                    shardOf: shard, to: replica, among: nodes, seconds: timeoutSeconds)
                if let reason { say("Left out: \(reason).") }
                try waitUntilHealthy(runIDs, seconds: timeoutSeconds)
                if case .restart? = steps[(index + 1)...].first { usleep(Self.redirectMicros) }
            case .restart(let node, let command, let ownsSlots):
                if try !client.view(from: node.address).myself.slots.isEmpty {
                    if try client.vacate(node, seconds: timeoutSeconds, say: say) {
                        try waitUntilHealthy(runIDs, seconds: timeoutSeconds)
                        usleep(Self.redirectMicros)
                    } else if !ownsSlots {
                        throw AdminError("\(node.address) has become a primary without a replica")
                    }
                }
                try restart(node, by: command, &runIDs, seconds: timeoutSeconds)
            }
        }
        for line in client.warningLines(asking: member) { say(line) }
        say("Done.")
    }

    private func restart(
        _ node: Candidate, by command: String, _ runIDs: inout [String: String], seconds: Int
    ) throws {
        let users = try client.users(of: node.address)
        try RestartCommand.run(command, timeoutSeconds: seconds)
        let before = runIDs.removeValue(forKey: node.id)
        var after: NodeState?
        try client.wait(for: "\(node.address) to come back", seconds: seconds) {
            do { after = try client.state(of: node.address) } catch { return "\(error)" }
            guard after?.runID == before else { return nil }
            // Perhaps the command was meant for another node.
            _ = try obstacle(runIDs)
            return "it has not restarted; does the command restart this node?"
        }
        guard let after, after.view.myself.id == node.id else {
            throw AdminError("\(node.address) has come back with another node ID: it has lost its nodes.conf")
        }
        runIDs[node.id] = after.runID
        try waitUntilHealthy(runIDs, seconds: seconds)
        if let id = try client.view(from: node.address).myself.primaryID,
            let primary = nodes.first(where: { $0.id == id })
        {
            try client.catchUp(node.address, with: primary.address, seconds: seconds)
        }
        guard let users, let kept = try client.users(of: node.address) else { return }
        if let lost = users.keys.sorted().first(where: { kept[$0] == nil && users[$0]?.isEnabled == true }) {
            throw AdminError(
                "\(node.address) has come back without user \(TopTable.printable(lost.utf8)); add it, and save the users of every node with ACL SAVE or CONFIG REWRITE"
            )
        }
    }

    /// Until all nodes answer and agree, and every replica is in sync.
    private func waitUntilHealthy(_ runIDs: [String: String], seconds: Int) throws {
        try client.wait(for: "the cluster to be healthy", seconds: seconds) { try obstacle(runIDs) }
    }

    /// Throws if one of these nodes has restarted.
    private func obstacle(_ runIDs: [String: String]) throws -> String? {
        let status: ClusterStatus
        do { status = try ClusterStatus(asking: member, client: client) } catch { return "\(error)" }
        for entry in status.entries {
            if let now = entry.state?.runID, now != runIDs[entry.member.id] ?? now {
                throw AdminError("\(entry.member.address) has restarted out of turn")
            }
        }
        return status.problems.first
    }
}
