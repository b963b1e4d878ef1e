import Wire

/// `coronet cluster user`: ACL commands on every member, since users are not replicated.
package struct ClusterUsers {
    private let client: AdminClient
    /// Replicas first, so that a new user is known wherever a failover may lead.
    private let members: [(address: NodeAddress, state: NodeState)]
    /// Why the other members cannot be read.
    package let failures: [String]

    package init(asking member: NodeAddress, client: AdminClient) throws {
        let entries = try ClusterStatus(asking: member, client: client).entries
        self.client = client
        members = (entries.filter { !$0.isPrimary } + entries.filter(\.isPrimary)).compactMap { entry in
            entry.state.map { (entry.member.address, $0) }
        }
        failures = entries.compactMap { $0.failure.map { "\($0)" } }
    }

    /// One sentence for each user that is not the same on all members that answer.
    package func differences() throws -> [String] {
        MemberProfile.userDifferences(
            among: try members.map { address, state in
                guard let users = try client.users(of: address) else {
                    throw AdminError("\(address) refuses ACL LIST")
                }
                return MemberProfile(address: address, state: state, users: users)
            })
    }

    /// Applies the rules of ACL SETUSER. Returns what has gone wrong.
    package func set(_ name: String, rules: [String], say: (String) -> Void) -> [String] {
        change(["ACL", "SETUSER", name] + rules, "Set user \(TopTable.printable(name.utf8))", say)
    }

    package func delete(_ name: String, say: (String) -> Void) throws -> [String] {
        // The node would close the connection before it could be told to save.
        guard name != client.login.user else { throw AdminError("log in as another user to delete this one") }
        return change(["ACL", "DELUSER", name], "Deleted user \(TopTable.printable(name.utf8))", say)
    }

    /// A node that refuses does not stop the others, so that a revocation goes as far as it can.
    private func change(_ command: [String], _ title: String, _ say: (String) -> Void) -> [String] {
        var (changed, saved, problems) = (0, 0, [String]())
        for (node, _) in members {
            do {
                if case .error(let text) = try client.request(command, on: node) {
                    throw AdminError(
                        "\(node): \(Self.hidingPassword(in: String(decoding: text, as: UTF8.self)))")
                }
                changed += 1
            } catch {
                problems.append("\(error)")
                continue
            }
            do {
                try save(on: node)
                saved += 1
            } catch {
                problems.append("\(error); a restart undoes the change there")
            }
        }
        guard changed > 0 else { return problems + ["No node has made the change."] }
        say("\(title) on \(counted(changed, "node")), and saved that on \(saved).")
        return problems
    }

    /// A node quotes the rule that it refuses, and gives its reason after the last quotation mark.
    private static func hidingPassword(in error: String) -> String {
        guard let first = error.firstIndex(of: "'"), let last = error.lastIndex(of: "'"),
            let sign = error[first...].dropFirst().first, "<>#!".contains(sign)
        else { return error }
        return "\(error[...first])\(sign)...\(first == last ? "" : error[last...])"
    }

    private func save(on node: NodeAddress) throws {
        guard let file = try client.settings(["aclfile"], of: node)?["aclfile"] else {
            throw AdminError("\(node) refuses CONFIG GET")
        }
        try client.run(file.isEmpty ? ["CONFIG", "REWRITE"] : ["ACL", "SAVE"], on: node)
    }
}
