import ArgumentParser
import ClusterAdmin
import Wire

struct ClusterUserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user", abstract: "Set or delete an ACL user on all nodes.",
        discussion: """
            Each node saves the change in its ACL file, or else with CONFIG REWRITE. Exits with 1 if a node has not made or saved it, \
            or if the nodes' users differ afterwards.
            """,
        subcommands: [ClusterUserSetCommand.self, ClusterUserDeleteCommand.self])
}

/// What `set` and `delete` have in common.
struct ClusterUserOptions: ParsableArguments {
    @Argument(help: "Any node of the cluster, as HOST:PORT.", transform: { try NodeAddress(parsing: $0) })
    var node: NodeAddress

    @Argument(help: "The user to change.")
    var name: String

    @Flag(help: "Change the nodes that answer although others do not.")
    var skipUnreachable = false

    @OptionGroup var login: ClusterLogin

    /// - Parameter change: Returns its problems.
    func perform(_ change: (ClusterUsers) throws -> [String]) {
        ClusterCommand.perform {
            let users = try ClusterUsers(asking: node, client: login.client)
            guard users.failures.isEmpty || skipUnreachable else {
                Terminal.fail(
                    (users.failures + ["Nothing was changed. --skip-unreachable changes the other nodes."])
                        .joined(separator: "\n"))
            }
            for failure in users.failures { Terminal.say("Warning: skipping \(failure)") }
            Terminal.sayOnInterrupt("Interrupted. Some nodes may have the change; run the command again.")
            var problems = try change(users)
            do { problems += try users.differences() } catch {
                problems.append("users were not compared: \(error)")
            }
            if !problems.isEmpty { Terminal.fail(problems.joined(separator: "\n")) }
        }
    }
}

struct ClusterUserSetCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "set", abstract: "Create or change a user on all nodes.",
        discussion:
            "The rules are added to the user, as by ACL SETUSER. Begin with reset to make it the same everywhere."
    )

    @OptionGroup var options: ClusterUserOptions

    @Argument(
        parsing: .postTerminator,
        help:
            "Rules, after two hyphens: -- on '>-' '~app:*' +@read. For >- and <-, the password is a line of standard input."
    )
    var rules: [String] = []

    func validate() throws {
        if rules.isEmpty { throw ValidationError("Give the rules after two hyphens.") }
    }

    func run() {
        let rules = rules.map { rule in
            guard rule == ">-" || rule == "<-" else { return rule }
            guard let line = readLine(), !line.isEmpty else {
                Terminal.fail("standard input has no password")
            }
            return rule.prefix(1) + line
        }
        options.perform { $0.set(options.name, rules: rules, say: Terminal.say) }
    }
}

struct ClusterUserDeleteCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete", abstract: "Delete a user on all nodes, which disconnects its clients.")

    @OptionGroup var options: ClusterUserOptions

    func run() { options.perform { try $0.delete(options.name, say: Terminal.say) } }
}
