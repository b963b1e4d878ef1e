import Testing
import Wire

@testable import ClusterAdmin

@Suite struct PrimarySpreadTests {
    /// Each word is a shard, and each letter the zone of a member on a host of its own.
    private func choose(_ layout: String) -> [Int] {
        PrimarySpread.choose(
            layout.split(separator: " ").enumerated().map { shard, zones in
                zones.enumerated().map { ReplicaPlacement.Site(host: "\(shard).\($0)", zone: String($1)) }
            })
    }

    @Test(arguments: [
        ("ab bc ca", [0, 0, 0]), ("ba bc ca", [1, 0, 0]), ("ab ab bc", [1, 0, 1]), ("aa aa aa", [0, 0, 0]),
        ("ab ab ba", [0, 0, 0]), ("abc abc abc", [1, 2, 0]),
    ])
    func onlyHandOversThatHelpAreChosen(layout: String, expected: [Int]) {
        #expect(choose(layout) == expected)
    }

    @Test func withoutZonesHostsCount() {
        let shards = [["x", "y"], ["x", "y"]].map { $0.map { ReplicaPlacement.Site(host: $0) } }
        #expect(PrimarySpread.choose(shards) == [1, 0])
    }
}

@Suite struct RestartCommandTests {
    private func text(_ template: String, host: String = "10.0.0.1", hostname: String = "") throws -> String {
        let line = "id 10.0.0.1:7000@17000,\(hostname) myself - 0 0 0 connected"
        return try RestartCommand(template).text(
            for: ClusterView(parsing: line).myself, at: NodeAddress(host: host, port: 7000))
    }

    @Test func placeholdersAreReplaced() throws {
        #expect(
            try text(
                "x {host} '{hostname}' {port} {id} ${HOME} {host}", host: "fe80::1%eth0", hostname: "a-1.b")
                == "x fe80::1%eth0 'a-1.b' 7000 id ${HOME} fe80::1%eth0")
    }

    @Test(arguments: [
        "a;b", "$(a)", "`a`", "a'b", "a\"b", "a|b", "a&", "a>b", "*", "~", "-oa", "{port}", "a\\", "é", "a=b",
        "#",
    ])
    func shellSyntaxIsRefused(name: String) {
        #expect(throws: AdminError.self) { try text("ssh {host}", host: name) }
        #expect(throws: AdminError.self) { try text("ssh {hostname}", hostname: name) }
    }
}

@Suite struct UserComparisonTests {
    @Test(arguments: [
        ("on #1", ["on #1", "on #1"], false), ("on nopass", ["on #1"], false), ("on #1", ["on nopass"], true),
        ("off #1", ["on #1"], true), ("on #2", ["on #1 #2"], true), ("on #2", ["on #1 #2", "on #2"], false),
        ("off", ["off #1"], false), ("off", ["on #1", "off"], false),
        ("on #1", ["on nopass", "on #1"], false),
    ])
    func aLoginThatWorksEverywhereElseMustWork(own: String, others: [String], isLockedOut: Bool) {
        func users(_ rules: String) -> [String: MemberProfile.User] {
            ["app": MemberProfile.User(words: rules.split(separator: " "))]
        }
        #expect(ChangePlan.lockedOut(of: users(own), comingFrom: others.map(users)).isEmpty != isLockedOut)
    }
}
